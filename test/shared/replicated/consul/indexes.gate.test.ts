import { expect, test } from 'vitest';
import {
  firstIndexAfterBackup,
  firstIndexAtFounding,
  indexOfRevision,
  revisionOfIndex,
} from '../../../../src/shared/replicated/consul/indexes.ts';
import { revisionAtFounding } from '../../../../src/state/registry/founding-numbers.ts';

const today = revisionAtFounding(Date.UTC(2027, 0, 1));

test.each([0, today, today + 1, 2 ** 52 + 2 ** 41])(
  'in a cluster founded at revision %d, each revision has its own index of at most 14 digits',
  (founding) => {
    for (const revision of [founding, founding + 1, founding + 1e12]) {
      const index = indexOfRevision(revision, { foundingRevision: founding });
      expect(String(index)).toMatch(/^[1-9]\d{0,13}$/);
      expect(revisionOfIndex(index, { foundingRevision: founding })).toBe(revision);
    }
  },
);

test('a cluster that is founded a minute later has greater indexes, and recognises those of its predecessor', () => {
  const later = revisionAtFounding(Date.UTC(2027, 0, 1, 0, 1));
  const old = indexOfRevision(today + 50_000, { foundingRevision: today });
  expect(indexOfRevision(later, { foundingRevision: later })).toBeGreaterThan(old);
  expect(revisionOfIndex(old, { foundingRevision: later })).toBeLessThan(later);
});

test('an instance from a backup has the first index of the restored cluster', () => {
  expect(indexOfRevision(today - 1e13, { foundingRevision: today })).toBe(
    indexOfRevision(today, { foundingRevision: today }),
  );
});

const dayMs = 86_400_000;

test.each([
  [20, 1],
  [5, 30],
])('indexes fit into 32 bits after %d restores of backups with an age of %d days', (restores, days) => {
  for (let hour = 0; hour < 100; hour++) {
    let index = firstIndexAtFounding(Date.UTC(2027, 0, 1, hour));
    for (let count = 0; count < restores; count++) index = firstIndexAfterBackup(index + 1e6, days * dayMs);
    expect(index).toBeLessThan(2 ** 31);
  }
});

test.each([0, dayMs - 1, 400 * dayMs, -3_600_000, -400.5 * dayMs])(
  'a restore at the age of %d ms passes 100 changes a second, also those of a restore a minute earlier',
  (ageMs) => {
    const first = firstIndexAfterBackup(7, ageMs);
    expect(first).toBeGreaterThan(7 + Math.max(0, ageMs / 10));
    expect(firstIndexAfterBackup(7, ageMs + 60_000)).toBeGreaterThanOrEqual(first + 6_000);
  },
);

test.each([
  ['a founding', 60_000, (ms: number) => firstIndexAtFounding(Date.UTC(2027, 0, 1) + ms)],
  ['the restore of a recent backup', 60_000, (ms: number) => firstIndexAfterBackup(7, 3_600_000 + ms)],
  ['the restore of an old backup', 6_000, (ms: number) => firstIndexAfterBackup(7, 30 * dayMs + ms)],
])('%s at some time within a minute meets a given index in at most 1 of %d cases', (_, cases, firstIndexAt) => {
  const counts = new Map<number, number>();
  for (let ms = 0; ms < 60_000; ms++) counts.set(firstIndexAt(ms), (counts.get(firstIndexAt(ms)) ?? 0) + 1);
  expect(Math.max(...new Set(counts.values()))).toBeLessThanOrEqual(60_000 / cases);
});
