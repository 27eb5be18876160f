/** This file has the rules for the reason of a deregistration or drain. Clients use it too, so it needs no schema. */

export const maxReasonCharacters = 200;

/** The length is counted in code points, as JSON Schema and the Python client count it. */
export function isShortReason(text: string): boolean {
  return text.length <= 2 * maxReasonCharacters && [...text].length <= maxReasonCharacters;
}

/** Makes any text a valid reason, for a caller that must not fail: it cuts the text, and replaces unpaired surrogates. */
export function asReason(text: string): string {
  const characters = [...text.slice(0, 2 * maxReasonCharacters)].slice(0, maxReasonCharacters);
  return characters.join('').replaceAll(/\p{Surrogate}/gu, '\uFFFD');
}
