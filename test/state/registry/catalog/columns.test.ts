import { afterEach, describe, expect, test, vi } from 'vitest';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { latestLevel, levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import { type Cacheable, neverRead, ObjectCache } from '../../../../src/state/registry/catalog/object-cache.ts';
import { PackedRegistration } from '../../../../src/state/registry/catalog/packed-registration.ts';
import { RegistryState } from '../../../../src/state/registry/registry-state.ts';
import { checkInvariants } from '../../../harness/invariants.ts';
import {
  bytesOf,
  captureOf,
  decodeCapture,
  entry,
  MachineDriver,
  registration,
  stateOf,
} from '../../../harness/machine-driver.ts';

function hosted(host: string): Registration {
  const node = { name: host, address: '10.0.0.7', meta: {}, version: '1.0.0' };
  const { body, own } = toHostedRegistration({ node, service: { Name: 'db', Port: 1 }, checks: [], maintenance: null });
  return { ...body, ...own } as Registration;
}

const machine = new MachineDriver();
machine.openTerm(1, false);
machine.apply({ type: 'raise-level', featureLevel: levelFor.instanceColumns }, '');
for (const id of ['a', 'b', 'c']) machine.register('web', id, { tags: ['edge'], pod: `pod-${id}` });
for (const host of ['h1', 'h2'])
  machine.apply({ type: 'register', registration: hosted(host), validateDependencies: false });
const text = bytesOf(captureOf(machine.state)).toString();
const start = (snapshot: string) => stateOf(decodeCapture(Buffer.from(snapshot), 100, 'own'));

function damaged(search: string | RegExp, replacement: string): string {
  const changed = text.replace(search, replacement);
  expect(changed).not.toBe(text);
  return changed;
}

afterEach(() => {
  vi.restoreAllMocks();
  checkInvariants();
});

test('a start, a cold start, heartbeats and a snapshot parse no registration, and a search parses only its matches', () => {
  RegistryState.inspect = undefined;
  const parse = vi.spyOn(PackedRegistration.prototype, 'parse');
  const state = start(text);
  state.apply(state.appliedIndex + 1, entry('', { type: 'open-term', term: 2, coldStart: true }, machine));
  expect(state.catalog.counts().unknown).toBe(5);
  state.apply(state.appliedIndex + 1, entry('r', { type: 'heartbeats', leaseIds: [1, 2, 3, 4, 5] }, machine));
  expect(state.catalog.counts().up).toBe(5);
  bytesOf(captureOf(state));
  expect(parse).not.toHaveBeenCalled();
  // The first search by a key builds its index, for which it parses the three registrations that have the key.
  state.catalog.select({ metadata: { pod: 'none' } }, 10, 0);
  expect(parse).toHaveBeenCalledTimes(3);
  parse.mockClear();
  const { instances } = state.catalog.select({ tags: ['edge'], metadata: { pod: 'pod-b' } }, 10, 0);
  expect(instances).toMatchObject([{ registration: { id: 'b', interfaces: { CLI: 'web' } } }]);
  expect(parse).toHaveBeenCalledTimes(1);
});

test('the recovery of unhealthy instances parses no registration', () => {
  const failed = new MachineDriver();
  failed.openTerm(1, false);
  failed.apply({ type: 'raise-level', featureLevel: latestLevel }, '');
  // One instance is still surplus, so the first failure leaves no vacancy.
  const leaseIds = [1, 2, 3, 4];
  for (const n of leaseIds) {
    const web = { ...registration('web', `web-${n}`), interfaces: { REST: `http://10.0.0.${n}` } };
    failed.apply({ type: 'register', registration: web, validateDependencies: false });
    if (n === 3) failed.pass(60_000);
  }
  failed.pass(31_000);
  for (const leaseId of leaseIds) failed.expire(leaseId, 'unhealthy');
  RegistryState.inspect = undefined;
  const state = start(bytesOf(captureOf(failed.state)).toString());
  expect(state.rosters.of('web')[0]?.vacancies.size).toBe(3);
  const reads = [vi.spyOn(PackedRegistration.prototype, 'parse'), vi.spyOn(PackedRegistration.prototype, 'locate')];
  for (const leaseId of leaseIds.toReversed())
    state.apply(state.appliedIndex + 1, entry(`r${leaseId}`, { type: 'heartbeats', leaseIds: [leaseId] }, failed));
  expect(state.rosters.of('web')[0]?.vacancies.size).toBe(0);
  for (const read of reads) expect(read).not.toHaveBeenCalled();
});

test('the numbers of a row are little-endian doubles', () => {
  const { counts } = JSON.parse(text.split('\n')[1] ?? '');
  expect(Buffer.from(counts, 'base64').toString('hex', 0, 8)).toBe('000000000000f03f');
});

test.each<[string, string | RegExp, string]>([
  ['a short list', '"ids":["a",', '"ids":['],
  ['an id twice', '"ids":["a",', '"ids":["b",'],
  ['an unknown status', '"statuses":["up"', '"statuses":["off"'],
  ['a missing profile', /"profiles":\[(-\d+),0/, '"profiles":[$1,7'],
  ['a wrong length of a text', /(\d)\],"memoryBytes"/, '$10],"memoryBytes"'],
  ['a fraction as a lease id', '"counts":"AAAA', '"counts":"BBBB'],
  ['too few numbers', '"counts":"AAAA', '"counts":"'],
  ['a negative size', '"memoryBytes":[', '"memoryBytes":[-'],
  ['checks without states', '{"checks":[{"status"', '{"chicks":[{"status"'],
])('a start refuses columns with %s', (_, search, replacement) => {
  const snapshot = damaged(search, replacement);
  expect(() => start(snapshot)).toThrow(/damaged|twice/);
});

test.each([
  ['a text that is no JSON', '{"CLI":"web"}', '{"CLI":"web"]'],
  ['a profile that does not fit its text', '"tags":["edge"]}', '"tags":["core"]}'],
  ['another owner', '"owningNode":"h1"', '"owningNode":"h2"'],
  ['a wrong size', '"memoryBytes":[', '"memoryBytes":[1'],
  ['an incomplete result of a request', '"id":"c",', '"di":"c",'],
])('a snapshot from elsewhere is refused with %s', (_, search, replacement) => {
  const snapshot = Buffer.from(damaged(search, replacement));
  expect(() => decodeCapture(snapshot)).toThrow('damaged');
});

describe('the cache of objects', () => {
  function cacheWith(count: number) {
    const cache = new ObjectCache(1_000_000);
    const parse = () => registration('web', 'a');
    const items = Array.from(
      { length: count },
      (): Cacheable => ({ memoryBytes: 1_000, objects: undefined, readIn: neverRead, parse }),
    );
    return {
      cache,
      readAll: () => items.map((item) => cache.objectsOf(item)),
      cached: () => items.filter(({ objects }) => objects).length,
    };
  }

  test('keeps little after one scan, everything that is read again and again, and drops that within a minute', () => {
    const { cache, readAll, cached } = cacheWith(700);
    readAll();
    expect(cached()).toBeLessThan(260);
    readAll();
    cache.tick(30_000);
    readAll();
    cache.tick(30_000);
    expect(cached()).toBe(700);
    cache.tick(30_000);
    expect(cached()).toBeLessThan(260);
  });

  test('stays within its limit', () => {
    const { readAll, cached } = cacheWith(5_000);
    for (let round = 0; round < 3; round++) readAll();
    expect(cached()).toBeLessThan(1_010);
  });
});
