import { expect, test } from 'vitest';
import { emptyState } from '../../../../src/projections/roster/projected-state.ts';
import type { Metadata, Registration } from '../../../../src/shared/replicated/records.ts';
import { memoryOf, registrationFromJson } from '../../../../src/shared/replicated/stored/logged-registration.ts';
import { encodeCommand } from '../../../../src/state/registry/commands.ts';
import { heapUsed } from '../../../garbage.ts';
import { captureOf, MachineDriver, registration, stateOf } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';

const numbered = (count: number, name: string) => Array.from({ length: count }, (_, i) => `${name}-${i}`);

/** `{ "34": { "34": … } }` */
const numberedMembers = Array.from({ length: 25 }).reduce<unknown>((inner) => ({ 34: inner }), 1);

/**
 * The heap of an instance in the state together with its parsed registration, with an id of its own in each value, as
 * measured on Node.js 26.15. The last value is the factor by which the estimate may exceed it.
 */
test.each<[string, Metadata, number, number]>([
  ['a long text', { pad: 'x'.repeat(9_500) }, 26_000, 1.5],
  ['a long text that is not Latin', { pad: `€${'x'.repeat(9_500)}` }, 44_000, 1.5],
  ['empty objects', { a: Array.from({ length: 3_200 }, () => ({})) }, 216_000, 1.5],
  ['distinct tags', { tags: Array.from({ length: 1_100 }, (_, i) => i.toString(36).padStart(4, '0')) }, 262_000, 1.7],
  ['numbers as names', { a: Array.from({ length: 57 }, () => numberedMembers) }, 513_000, 1.5],
  ['ever new names', { a: Array.from({ length: 900 }, (_, i) => ({ [`k${i.toString(36)}`]: 0 })) }, 185_000, 1.5],
  ['little', { a: 1 }, 690, 1.5],
])('a record with %s is estimated close to what it takes', (_, metadata, measured, factor) => {
  const driver = new MachineDriver();
  const empty = driver.state.catalog.memoryBytes;
  driver.register('billing', 'one', metadata);
  const estimated = driver.state.catalog.memoryBytes - empty;
  expect(estimated).toBeGreaterThan(0.75 * measured);
  // A service and its first index entries are part of it.
  expect(estimated).toBeLessThan(factor * measured + 4_000);
});

test('the estimate depends on nothing but the state', () => {
  const driver = new MachineDriver();
  for (const id of numbered(20, 'i')) driver.register('billing', id, { tags: [id, 'core'] });
  const between = driver.state.catalog.memoryBytes;
  driver.register('billing', 'i-3', { tags: ['other'], note: 'long'.repeat(100) });
  driver.register('ledger', 'one', { dependencies: ['billing'] });
  expect(driver.state.catalog.memoryBytes).toBeGreaterThan(between);
  expect(stateOf(captureOf(driver.state)).catalog.memoryBytes).toBe(driver.state.catalog.memoryBytes);
  driver.register('billing', 'i-3', { tags: ['i-3', 'core'] });
  driver.deregister('ledger', 'one');
  expect(driver.state.catalog.memoryBytes).toBe(between);
  for (const id of numbered(20, 'i')) driver.deregister('billing', id);
  expect(driver.state.catalog.memoryBytes).toBe(0);
});

test('a registration takes as much from the log as before it is written there', () => {
  const sent = registration('billing', 'one', { tags: ['a'], note: { deep: [1, 2, { deeper: null }] } });
  expect(memoryOf(registrationFromJson(JSON.stringify(sent)))).toBe(memoryOf(sent));
});

const ofLength = (count: number, first: number) => Array.from({ length: count }, (_, i) => (first + i).toString(36));

/** Measures a state with 10 MB of these registrations. */
function heapPerEstimate(registrationOf: (i: number) => Registration): number {
  const before = heapUsed();
  const state = emptyState();
  for (let i = 1; state.catalog.memoryBytes < 10_000_000; i++) {
    const command = { type: 'register', registration: registrationOf(i), validateDependencies: false } as const;
    state.apply(i, encodeCommand('', command, { wallMs: 0, leaseMs: 0 }));
  }
  return (heapUsed() - before) / state.catalog.memoryBytes;
}

// A member that restores a snapshot has two states. It ran out of memory within the quota.
test.runIf(isLongRun).each<[string, (service: number) => Metadata]>([
  ['dependencies of their own', (service) => ({ dependencies: ofLength(256, 256 * service) })],
  ['dependencies that two of them share', (service) => ({ dependencies: ofLength(129, 129 * (service >> 1)) })],
  ['dependencies that many of them share', (service) => ({ dependencies: ofLength(129, 129 * (service >> 7)) })],
])('services with %s take hardly more heap than estimated', (_, metadataOf) => {
  expect(heapPerEstimate((i) => registration(`service-${i}`, 'one', metadataOf(i)))).toBeLessThan(1.2);
});

const newNames = (count: number, first: number) =>
  Object.fromEntries(ofLength(count, first).map((name) => [`k${name}`, {}]));

// Such records took more than twice their estimate.
test.runIf(isLongRun).each<[string, (instance: number) => Metadata]>([
  ['120 names', (instance) => newNames(120, 120 * instance)],
  [
    'objects with 8 names',
    (instance) => ({ a: Array.from({ length: 40 }, (_, i) => newNames(8, 8 * (40 * instance + i))) }),
  ],
])('records with %s of their own take hardly more heap than estimated', (_, metadataOf) => {
  expect(heapPerEstimate((i) => registration('billing', `i-${i}`, metadataOf(i)))).toBeLessThan(1.2);
});

test('objects whose names differ only in their commas are estimated as different shapes', () => {
  const estimate = (second: object) => memoryOf(registration('billing', 'one', { a: [{ 'a,b': 0, c: 0 }, second] }));
  expect(estimate({ a: 0, 'b,c': 0 })).toBe(estimate({ x: 0, 'y,z': 0 }));
});
