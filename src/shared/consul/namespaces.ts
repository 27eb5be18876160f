import { RegistryError } from '../replicated/errors.ts';

/**
 * Manifest has only the namespace and the partition `default`. If it ignored another name, the keys and services of
 * several namespaces would overwrite each other.
 * @param place the parameter, header or field that has the name
 * @throws RegistryError `validation_error`
 */
export function refuseOtherNamespace(name: unknown, place: string): void {
  if (name === undefined || (typeof name === 'string' && /^(default)?$/i.test(name))) return;
  throw new RegistryError(
    'validation_error',
    `Manifest has no namespaces or partitions other than "default". Omit ${place}, and keep services apart with environments: set Meta.environment when you register, and select it with ?tag (docs/environments.md). Keep keys apart with prefixes.`,
  );
}
