/** The candidate that `name` was most likely meant to be; `null` when none is close. */
export function nearestName(
  name: string,
  candidates: readonly string[],
  maxDistance = Math.max(1, Math.floor(name.length / 3)),
): string | null {
  let best: string | null = null;
  let bestDistance = maxDistance + 1;
  for (const candidate of candidates) {
    // The distance is at least the difference of the lengths.
    if (Math.abs(name.length - candidate.length) > maxDistance) continue;
    const distance = editDistance(name, candidate);
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

/** Levenshtein's distance: insertions, deletions and replacements of one character. */
function editDistance(a: string, b: string): number {
  return a.split('').reduce((row, character) => distancesAfter(row, character, b), firstDistances(b))[b.length] ?? 0;
}

/** Returns the distances between the empty text and each beginning of a name. */
export const firstDistances = (name: string): readonly number[] => Array.from({ length: name.length + 1 }, (_, j) => j);

/** Takes the distances between a text and each beginning of a name, and returns them for the text with one more character. */
export function distancesAfter(row: readonly number[], character: string, name: string): readonly number[] {
  const next = [(row[0] ?? 0) + 1];
  for (let j = 1; j <= name.length; j++) {
    const replaced = (row[j - 1] ?? 0) + (character === name[j - 1] ? 0 : 1);
    next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
  }
  return next;
}
