import { hashOf } from '../../replicated/consul/node-instance-key.ts';
import { maxNameCharacters } from '../../replicated/validation/registration-schemas.ts';

/** The name under which native clients find a service of Consul. Different names, such as `a_b` and `a.b`, can map to the same one. */
export function nativeName(name: string): string {
  const lower = name.toLowerCase();
  const cleaned = lower.replace(/[^a-z0-9-]/g, '-');
  return cleaned.length <= maxNameCharacters ? cleaned : `${cleaned.slice(0, maxNameCharacters - 13)}-${hashOf(lower)}`;
}

/**
 * `nativeName` keeps nothing of a letter outside ASCII, so whole words of equal length get the same hyphens. Such a service
 * can be listed under this name instead. It begins like the native name, so that rights and filters for a prefix still apply.
 */
export function distinctName(name: string): string | undefined {
  const lower = name.toLowerCase();
  return /\P{ASCII}/u.test(lower)
    ? `${nativeName(lower).slice(0, maxNameCharacters - 13)}-${hashOf(lower)}`
    : undefined;
}

/** Returns the names under which a service of Consul can be listed. `ListedNames` chooses among them. */
export function nativeNamesOf(name: string): readonly string[] {
  const distinct = distinctName(name);
  return distinct === undefined ? [nativeName(name)] : [nativeName(name), distinct];
}

/** The id of a service of Consul is unique only on its agent, so the native id ends with a hash of both. */
export function nativeId(agent: string, id: string): string {
  return `${id.replace(/[^a-zA-Z0-9-]/g, '-').slice(0, 100)}-${hashOf(`${agent} ${id}`)}`;
}
