import { maxIdCharacters } from '../shared/replicated/validation/registration-schemas.ts';

/**
 * Appends a hash to an id, and shortens the id so that both fit. Each origin keeps its own hash, because another id
 * would replace an instance of an existing source.
 */
export function idWithHash(id: string, hash: string): string {
  return `${id.slice(0, maxIdCharacters - hash.length - 1)}-${hash}`;
}
