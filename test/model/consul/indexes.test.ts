import { expect, test } from 'vitest';
import { indexOfRevision, revisionOfIndex } from '../../../src/model/consul/indexes.ts';
import { revisionAtFounding } from '../../../src/registry/founding-numbers.ts';

const today = revisionAtFounding(Date.UTC(2027, 0, 1));

test.each([0, today, today + 1, 2 ** 52 + 2 ** 41])(
  'in a cluster founded at revision %d, each revision has its own index of at most 14 digits',
  (founding) => {
    for (const revision of [founding, founding + 1, founding + 1e12]) {
      const index = indexOfRevision(revision, founding);
      expect(String(index)).toMatch(/^[1-9]\d{0,13}$/);
      expect(revisionOfIndex(index, founding)).toBe(revision);
    }
  },
);

test('a cluster that is founded a minute later has greater indexes, and recognises those of its predecessor', () => {
  const later = revisionAtFounding(Date.UTC(2027, 0, 1, 0, 1));
  const old = indexOfRevision(today + 50_000, today);
  expect(indexOfRevision(later, later)).toBeGreaterThan(old);
  expect(revisionOfIndex(old, later)).toBeLessThan(later);
});

test('an instance from a backup has the first index of the restored cluster', () => {
  expect(indexOfRevision(today - 1e13, today)).toBe(indexOfRevision(today, today));
});
