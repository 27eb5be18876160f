import { createHash } from 'node:crypto';
import { maxNameCharacters } from '../validation/registration-schemas.ts';

/** The name under which native clients find a service of Consul. Different names, such as `a_b` and `a.b`, can map to the same one. */
export function nativeName(name: string): string {
  const lower = name.toLowerCase();
  const cleaned = lower.replace(/[^a-z0-9-]/g, '-');
  return cleaned.length <= maxNameCharacters ? cleaned : `${cleaned.slice(0, maxNameCharacters - 13)}-${hashOf(lower)}`;
}

/** The id of a service of Consul is unique only on its agent, so the native id ends with a hash of both. */
export function nativeId(agent: string, id: string): string {
  return `${id.replace(/[^a-zA-Z0-9-]/g, '-').slice(0, 100)}-${hashOf(`${agent} ${id}`)}`;
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12);
}
