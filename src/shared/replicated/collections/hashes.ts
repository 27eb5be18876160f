/** Fast hashes with 32 bits. Their results are stored and compared between members, so they must not change. */

/**
 * Returns the hash FNV-1a of a text.
 * @param ofPrefix the hash of a text that precedes `text`
 */
export function hashOfText(text: string, ofPrefix = 0x811c9dc5 | 0): number {
  let hash = ofPrefix;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash;
}

/**
 * Mixes `part` into a hash. Both steps are invertible, so two hashes that differ stay different when equal parts follow.
 */
export function mix(hash: number, part: number): number {
  const product = Math.imul(hash ^ part, 0x9e3779b1);
  return product ^ (product >>> 15);
}
