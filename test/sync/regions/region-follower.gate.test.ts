import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { SourceChange } from '../../../src/shared/replicated/sources/sources.ts';
import { withholdMs } from '../../../src/sync/holder/source-holder.ts';
import { RegionFollower, type RegionFollowerOptions } from '../../../src/sync/regions/region-follower.ts';
import { SyncRunner } from '../../../src/sync/sync-runner.ts';
import { localRegistry, pass } from '../local-registry.ts';
import { Region } from './scripted-region.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns a peer region, and a local registry whose source is a map. */
function world(...ids: readonly string[]) {
  const region = new Region();
  for (const id of ids) region.put(id);
  const { local, copies, changes, refusing, source } = localRegistry();
  const log = { info: vi.fn(), warn: vi.fn() };
  const follow = async (options: Partial<RegionFollowerOptions> = {}) => {
    const follower = new SyncRunner(local, new RegionFollower(region, { name: 'us', ...options }), { name: 'us' }, log);
    void follower.run();
    onTestFinished(() => follower.stop());
    await pass();
    return follower;
  };
  const statuses = () => Object.fromEntries([...copies].map(([id, { status }]) => [id, status]));
  return { region, local, copies, changes, refusing, source, follow, statuses };
}

test('copies the state of each instance, but neither the members nor the copies of the peer region', async () => {
  const { region, copies, follow, statuses, source } = world('a');
  region.put('drained', { draining: true, weight: 5 });
  region.put('new', { status: 'unknown', registered_at: '2', checks: [{ status: 'unknown', since: '2' }] });
  region.put('member', { name: 'manifest' });
  region.put('copy', { datacenter: 'ap' });
  await follow();
  expect(statuses()).toEqual({ 'us-a': 'up', 'us-drained': 'up', 'us-new': 'unhealthy' });
  expect(copies.get('us-drained')).toMatchObject({ draining: true, weight: 5 });
  expect([source.position, source.omitted]).toEqual([region.revision, undefined]);
});

test('copies a presumed instance as up', async () => {
  const { region, statuses, follow } = world();
  region.put('restarted', { status: 'unknown', presumed: 'up' });
  await follow();
  expect(statuses()).toEqual({ 'us-restarted': 'up' });
});

test('marks the copy of a presumed instance until its original is observed', async () => {
  const { region, copies, follow } = world();
  region.put('a', { status: 'unknown', presumed: 'up' });
  await follow();
  expect(copies.get('us-a')).toMatchObject({ status: 'up', presumed: true });
  region.put('a');
  await pass();
  expect(copies.get('us-a')).not.toHaveProperty('presumed');
});

test('puts the copy of a presumed instance as up if the member does not know the mark', async () => {
  const { region, copies, follow, local, source } = world();
  const { change } = local.sources;
  local.sources.change = async (input) => {
    const { put = [], ...rest } = input as SourceChange;
    const marked = put.filter(({ presumed }) => presumed);
    await change({ ...rest, put: put.filter((each) => !marked.includes(each)) });
    return {
      revision: 1,
      refused: marked.map(({ name, id }) => ({ name, id, error: 'validation_error', message: '' })),
    };
  };
  region.put('a', { status: 'unknown', presumed: 'up' });
  await follow();
  expect([copies.get('us-a')?.status, source.omitted]).toEqual(['up', undefined]);
});

test('copies the environment and the mark for sharing, but not what the peer says about its own callers', async () => {
  const { region, copies, follow } = world();
  const metadata = { environment: 'production', manifest_shared: true } as const;
  region.put('a', { metadata, claims: ['production', 'staging'], shared_with: 'all', caller: 'staging' });
  await follow();
  expect(copies.get('us-a')?.metadata).toEqual(metadata);
  for (const field of ['claims', 'shared_with', 'caller']) expect(copies.get('us-a')).not.toHaveProperty(field);
});

test('sends one change at once, without touching the other copies', async () => {
  const { region, changes, follow } = world(...Array.from({ length: 600 }, (_, at) => `i${at}`));
  await follow();
  changes.length = 0;
  const stringify = vi.spyOn(JSON, 'stringify');
  region.put('i7', { status: 'unhealthy' });
  await pass(0);
  expect(stringify.mock.calls.length).toBeLessThan(10);
  stringify.mockRestore();
  expect(changes).toMatchObject([{ put: [{ id: 'us-i7' }], in_sync: true, position: region.revision }]);
});

test('gives long ids distinct hashes, and changes nothing after a restart', async () => {
  const { copies, changes, follow } = world(`${'x'.repeat(127)}a`, `${'x'.repeat(127)}b`);
  await (await follow()).stop();
  expect([...copies.keys()].map(({ length }) => length)).toEqual([128, 128]);
  changes.length = 0;
  await follow();
  expect(changes).toMatchObject([{ put: [], remove: [], in_sync: true }]);
});

test('waits for a peer region that is down, and sends nothing before it has the whole state', async () => {
  const { region, changes, follow, statuses } = world('a');
  Object.assign(region, { isDown: true, breaksState: true });
  await follow();
  await pass(10_000);
  region.isDown = false;
  await pass(10_000);
  expect(changes).toEqual([]);
  region.breaksState = false;
  await pass(2_100);
  expect(statuses()).toEqual({ 'us-a': 'up' });
});

test('stops renewing during a cut, and loses no change', async () => {
  const { region, changes, follow, statuses } = world('a');
  await follow();
  region.isDown = true;
  region.remove('a');
  region.put('b');
  await pass(6_000);
  changes.length = 0;
  await pass(60_000);
  expect(changes).toEqual([]);
  region.isDown = false;
  await pass(5_000);
  expect(statuses()).toEqual({ 'us-b': 'up' });
});

test('opens a dead watch again within seconds, and stays in sync while only the revision rises', async () => {
  const { region, changes, follow, statuses } = world();
  await follow();
  region.deadWatches = region.watches;
  region.put('a');
  await pass(4_100);
  expect(statuses()).toEqual({ 'us-a': 'up' });
  changes.length = 0;
  const { watches } = region;
  for (let second = 0; second < 30; second++, region.revision++) await pass(1_000);
  expect(region.watches).toBe(watches);
  expect(changes.filter(({ in_sync }) => in_sync)).toHaveLength(6);
});

test('does not undo the changes of an earlier holder that was ahead of its watch and stored no position', async () => {
  const { region, copies, changes, source, follow, statuses } = world('a');
  source.holder = 'other';
  await follow();
  await pass(4_800);
  region.deadWatches = region.watches;
  region.put('b');
  copies.set('us-b', { name: 'web', id: 'us-b', version: '1.0.0', interfaces: {} });
  source.holder = undefined;
  await pass(4_000);
  expect(changes.flatMap(({ remove }) => remove)).toEqual([]);
  expect(statuses()).toEqual({ 'us-a': 'up', 'us-b': 'up' });
});

test.each(['running', 'new'])('a %s follower keeps the copies of an emptied region for 5 minutes', async (kind) => {
  const { region, source, follow, statuses } = world('gone', 'returns', 'leaves');
  const first = await follow();
  const { position } = source;
  if (kind === 'new') await first.stop();
  region.loseData();
  if (kind === 'new') await follow();
  await pass(4_000);
  expect(statuses()).toEqual({ 'us-gone': 'unknown', 'us-returns': 'unknown', 'us-leaves': 'unknown' });
  for (const id of ['returns', 'leaves']) region.put(id);
  region.remove('leaves');
  await pass(withholdMs - 5_000);
  expect([statuses(), source.position]).toEqual([{ 'us-gone': 'unknown', 'us-returns': 'up' }, position]);
  await pass(5_000);
  expect([statuses(), source.position]).toEqual([{ 'us-returns': 'up' }, region.revision]);
});

test('omits invalid records, and counts them until they are valid or gone', async () => {
  const { region, source, follow, statuses } = world('a');
  region.put('deep', { metadata: JSON.parse(`${'['.repeat(20_000)}${']'.repeat(20_000)}`) });
  region.put('\u001b[2J');
  region.put('checks', { checks: 7 });
  await follow();
  region.put('b');
  await pass();
  expect([statuses(), source.omitted?.count]).toEqual([{ 'us-a': 'up', 'us-b': 'up' }, 3]);
  region.put('deep');
  for (const id of ['\u001b[2J', 'checks']) region.remove(id);
  await pass();
  expect([Object.keys(statuses()).length, source.omitted]).toEqual([3, undefined]);
});

test.each([{ maxInstances: 2 }, { maxBytes: 5_000 }])('keeps the limit %o, and fills room later', async (limit) => {
  const { region, source, follow, statuses } = world('a', 'b', 'c');
  await follow(limit);
  region.put('b', { status: 'unhealthy' });
  await pass();
  expect([statuses(), source.omitted?.count]).toEqual([{ 'us-a': 'up', 'us-b': 'unhealthy' }, 1]);
  region.remove('a');
  await pass(80_000);
  expect([statuses(), source.omitted]).toEqual([{ 'us-b': 'unhealthy', 'us-c': 'up' }, undefined]);
});

test('reports a refused put as omitted, and doubts the outdated copy', async () => {
  const { region, source, refusing, follow, statuses } = world('a');
  await follow();
  refusing.add('us-a');
  region.put('a', { version: '2.0.0' });
  await pass();
  expect([statuses(), source.omitted]).toEqual([{ 'us-a': 'unknown' }, { count: 1, example: 'web/us-a: no' }]);
  refusing.clear();
  await pass(36_000);
  expect([statuses(), source.omitted]).toEqual([{ 'us-a': 'up' }, undefined]);
});

test('tries a refused removal again', async () => {
  const { region, refusing, copies, follow } = world('a');
  await follow();
  refusing.add('us-a');
  region.remove('a');
  await pass();
  refusing.clear();
  await pass(36_000);
  expect(copies.size).toBe(0);
});

test('retries many refused puts in small parts, and sends them all once there is room', async () => {
  const ids = Array.from({ length: 700 }, (_, at) => `i${at}`);
  const { changes, refusing, copies, follow } = world(...ids);
  for (const id of ids) refusing.add(`us-${id}`);
  await follow();
  changes.length = 0;
  await pass(36_000);
  expect(changes.flatMap(({ put = [] }) => put)).toHaveLength(250);
  expect(new Set(changes.map(({ omitted }) => omitted?.count))).toEqual(new Set([700]));
  refusing.clear();
  await pass(36_000);
  expect(copies.size).toBe(700);
});

test('copies nothing from another region behind the same addresses', async () => {
  const { region, follow, statuses } = world('a');
  await follow();
  region.loseData();
  region.datacenter = 'ap';
  region.put('b');
  await pass(20_000);
  expect(statuses()).toEqual({ 'us-a': 'up' });
});

test('asks for the further environments too, unless it copies one environment', async () => {
  const { region, follow } = world('a');
  const watch = vi.spyOn(region, 'watch');
  await follow();
  expect(watch.mock.calls[0]?.[0]).toMatchObject({ include_environment: '*' });
});

test('watches one environment, and removes the copy of an instance that leaves it', async () => {
  const { region, follow, statuses } = world('a', 'b');
  const watch = vi.spyOn(region, 'watch');
  await follow({ environment: 'production' });
  expect(watch.mock.calls[0]?.[0]).toMatchObject({ environment: 'production' });
  region.put('b', { metadata: { environment: 'staging' }, matches: false });
  await pass(1_000);
  expect(statuses()).toEqual({ 'us-a': 'up' });
});
