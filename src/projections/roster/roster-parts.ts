/** Divides the rosters into parts that each fit into one log entry, with which one member aligns those of the others. */

import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import type { RosterPart } from '../../shared/replicated/machine.ts';
import type { Roster } from './roster.ts';
import { linesOf } from './stored-rosters.ts';

type ByService = ReadonlyMap<string, readonly Roster[]>;

/** This many rosters and observations usually take 100 KB. */
const itemsPerPart = 250;

/** A service with more observations is omitted, because encoding them would block the member. */
const maxItemsOfService = 1_000;
const maxBytesOfPart = 512 * 1024;

export function countParts(byService: ByService): number {
  let items = 0;
  for (const rosters of byService.values()) items += Math.min(itemsPerPart, countItems(rosters));
  return Math.max(1, Math.ceil(items / itemsPerPart));
}

export function isInPart(service: string, { part, parts }: Pick<RosterPart, 'part' | 'parts'>): boolean {
  return (hashOfText(service) >>> 0) % parts === part;
}

/** Returns the test for the services that a member takes over from a part. */
export function coverageOf(part: RosterPart, isUnchanged: (service: string) => boolean): (service: string) => boolean {
  const omitted = new Set(part.omitted);
  return (service) => isInPart(service, part) && !omitted.has(service) && isUnchanged(service);
}

/** @returns `null` if even the names of the part's services do not fit */
export function encodePart(byService: ByService, part: number, parts: number): RosterPart | null {
  const encoded = { part, parts, lines: [] as string[], omitted: [] as string[] };
  let bytes = 0;
  for (const [service, rosters] of byService) {
    if (!isInPart(service, encoded)) continue;
    const isSmall = countItems(rosters) <= maxItemsOfService;
    const lines = isSmall ? rosters.flatMap(linesOf).map((line) => JSON.stringify(line)) : [];
    const length = lines.reduce((sum, line) => sum + Buffer.byteLength(line), 0);
    if (isSmall && bytes + length <= maxBytesOfPart) {
      encoded.lines.push(...lines);
      bytes += length;
    } else if (encoded.omitted.push(service) > itemsPerPart) return null;
  }
  return encoded;
}

function countItems(rosters: readonly Roster[]): number {
  return rosters.reduce(
    (sum, { vacancies, starters, notes }) => sum + 1 + vacancies.size + starters.size + notes.size,
    0,
  );
}
