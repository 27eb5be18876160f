/** Recognises the keys with which people mean to set an environment, and that set none. Nothing is refused for them. */

import { environmentIn, environmentKey } from '../../replicated/consul/meta.ts';
import { parseEnvironment } from '../../replicated/environment-names.ts';
import { nearestName } from '../../replicated/validation/nearest-name.ts';

type Meta = Readonly<Record<string, string>>;

export const rightKeysAdvice: string = `Use the key "${environmentKey}" in Consul's Meta, and "environment" in Manifest's own metadata.`;

/** Whether a key is `manifest_environment`, in any letter case, with any separator, shortened, or with a typing mistake. */
export function resemblesEnvironmentKey(key: string): boolean {
  if (!/^manifest/i.test(key)) return false;
  const plain = key.toLowerCase().replace(/[-.]/g, '_');
  return /^manifest_?env$/.test(plain) || nearestName(plain, [environmentKey], 2) === environmentKey;
}

/** Returns a warning for each entry of a service's `Meta` that seems to name another environment than the service has. */
export function environmentKeyProblems(meta: Meta): string[] {
  const environment = environmentIn(meta);
  return Object.entries(meta).flatMap(([key, given]) => {
    const value = given.trim();
    // A template can leave the key empty on purpose, beside the key `environment`.
    if (key === environmentKey && value === '' && environment === undefined)
      return `The key "${key}" is empty, so the service has no environment, and belongs to production. Give the key a value, or remove it.`;
    if (key === environmentKey || value === '' || !resemblesEnvironmentKey(key)) return [];
    if (environment !== undefined && parseEnvironment(value) === environment) return [];
    const effect = environment ? `the service is in ${environment}` : 'the service belongs to production';
    return `The key ${JSON.stringify(key)} sets no environment, so ${effect}. ${rightKeysAdvice}`;
  });
}

/** Returns a warning for each entry of an agent's `node_meta` that seems to name the environment of its services. */
export function nodeMetaProblems(meta: Meta): string[] {
  return Object.keys(meta)
    .filter((key) => resemblesEnvironmentKey(key) && meta[key]?.trim())
    .map(
      (key) =>
        `The key ${JSON.stringify(key)} in node_meta sets no environment. Set the key "${environmentKey}" in the meta of each service.`,
    );
}
