import { describe, expect, test } from 'vitest';
import { memoryBudget } from '../../../src/shared/base/runtime/memory-budget.ts';
import { maxReasonCharacters } from '../../../src/shared/replicated/causes/reasons.ts';
import { capabilitiesAt } from '../../../src/shared/replicated/feature-levels.ts';
import type { Tombstone } from '../../../src/shared/replicated/machine.ts';
import { maxIdCharacters, maxNameCharacters } from '../../../src/shared/replicated/validation/registration-schemas.ts';
import {
  defaultRegistryLimits,
  maxDepartureBytes,
  maxTombstoneBytes,
  Tombstones,
} from '../../../src/state/registry/memories.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';

const tombstone = (id: string, atLeaseMs: number): Tombstone => ({
  name: 'svc',
  id,
  leaseId: atLeaseMs,
  cause: 'expired',
  atWallMs: 0,
  atLeaseMs,
});

describe('a memory', () => {
  test('holds what a plain list of the newest would, through many thousand changes', () => {
    const limits = { ...defaultRegistryLimits, tombstoneMs: 3_000, tombstoneMax: 40 };
    const random = new SeededRandom(11);
    const tombstones = new Tombstones(limits);
    let expected: Tombstone[] = [];
    for (let leaseMs = 0; leaseMs < 20_000; leaseMs += random.integer(20)) {
      // Of many names, or of few that come again and again.
      const id = `i-${random.integer(leaseMs < 10_000 ? 20 : 200)}`;
      expected = expected.filter((each) => each.id !== id);
      if (random.integer(4) === 0) {
        tombstones.clear('svc', id);
      } else {
        tombstones.add(tombstone(id, leaseMs));
        expected.push(tombstone(id, leaseMs));
      }
      tombstones.forget(leaseMs);
      expected = expected.filter(({ atLeaseMs }) => leaseMs - atLeaseMs <= limits.tombstoneMs);
      expected = expected.slice(-limits.tombstoneMax);
      expect(tombstones.all()).toEqual(expected);
      expect(tombstones.find('svc', id)).toEqual(expected.find((each) => each.id === id));
    }
    expect(expected.length).toBeGreaterThan(0);
  });
});

test('a tombstone with the drain of a restart does not age', () => {
  const tombstones = new Tombstones(defaultRegistryLimits);
  const removal = { name: 'billing', leaseId: 1, cause: 'expired', atWallMs: 0, atLeaseMs: 0 } as const;
  const settings = { draining: true, weight: 100, holders: ['restart'] } as const;
  tombstones.add({ ...removal, id: 'restarted', drain: { settings, metadata: {} } });
  tombstones.add({ ...removal, id: 'other' });
  tombstones.forget(100 * defaultRegistryLimits.tombstoneMs);
  expect(tombstones.all()).toMatchObject([{ id: 'restarted' }]);
});

test.each([
  [12, 2_000],
  [13, 1_000],
])('at feature level %i, long names of nodes leave %i of 2,000 removals of each kind', (featureLevel, kept) => {
  const tombstones = new Tombstones(defaultRegistryLimits);
  // With these names, about 1,000 removals fit into each limit.
  const nodeOf = (limit: number) => 'n'.repeat(limit / 1_000 - 350);
  for (let i = 0; i < 2_000; i++) {
    const removal = tombstone(`i-${i}`, 0);
    tombstones.add({ ...removal, node: nodeOf(maxTombstoneBytes) });
    const departure = { name: 'svc', id: removal.id, metadata: {}, leaseId: i, lifeMs: 0, atLeaseMs: 0 };
    tombstones.addDeparture({ ...departure, node: nodeOf(maxDepartureBytes / 2 + 100_000) });
  }
  tombstones.forget(0, capabilitiesAt(featureLevel));
  for (const list of [tombstones.all(), tombstones.departures()]) {
    expect(list.length / kept).toBeCloseTo(1, 1);
    expect(list.at(-1)?.id).toBe('i-1999');
  }
});

test('tombstones with drains leave room for new instances in the smallest supported heap', () => {
  const tombstones = new Tombstones(defaultRegistryLimits);
  const name = 'x'.repeat(maxNameCharacters);
  const idOf = (i: number) => String(i).padEnd(maxIdCharacters, 'x');
  const note = '"'.repeat(maxReasonCharacters);
  const settings = { draining: true, weight: 100, note, drainedAtMs: 2e12, holders: ['operator', 'restart'] } as const;
  const drain = { settings, metadata: { environment: 'development' } } as const;
  for (let i = 0; i <= 20_000; i++) tombstones.add({ ...tombstone(idOf(i), 0), name, drain });
  tombstones.forget(0);
  expect(tombstones.bytes).toBeLessThan(memoryBudget(256 * 2 ** 20).remembered);
  expect(tombstones.find(name, idOf(20_000))?.drain).toEqual(drain);
});
