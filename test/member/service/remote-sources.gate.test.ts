import { afterEach, expect, test, vi } from 'vitest';
import type { MemberSettings } from '../../../src/member/context/settings.ts';
import { maxCopiesPerEntry } from '../../../src/state/registry/sources/source-table.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { changing, putOf } from '../../state/registry/sources/source-commands.ts';
import { MemoryCluster } from '../memory-cluster.ts';

let cluster: MemoryCluster;
afterEach(() => cluster.stop());

const opening = { name: 'us', kind: 'manifest', holder_id: 'a'.repeat(16), remote: true };
const instance = (id: string) => ({ name: 'billing', id, version: '1.0.0', interfaces: { CLI: 'billing' } });

/** Starts a cluster of one member in the region `eu`, with this many copies from the region `us`. */
async function started(copies: number, settings: Partial<MemberSettings> = {}) {
  cluster = new MemoryCluster({ datacenter: 'eu', maxStateBytes: 2 ** 30, ...settings });
  await cluster.startWith(['a'], 'a');
  const member = cluster.member(await cluster.leader());
  const { lease_id } = await member.sources.open(opening);
  const change = (fields: object) => member.sources.change({ name: 'us', lease_id, ...fields });
  const all = Array.from({ length: copies }, (_, at) => instance(`us-${at}`));
  while (all.length > 0) await change({ put: all.splice(0, 500), in_sync: true });
  return { member, change, record: async () => (await member.sources.list()).value[0] };
}

test('a remote source gets the default distance, and stores what its holder reports', async () => {
  const { member, change, record } = await started(1);
  const omitted = { count: 2, example: 'too\u001blarge' };
  await change({ doubt: [{ name: 'billing', id: 'us-0' }], position: 2 ** 50, omitted, in_sync: true });
  expect(await record()).toMatchObject({ distance: 100, position: 2 ** 50, omitted: { example: 'too large' } });
  const { value } = await member.registry.list({ datacenter: 'us' });
  expect(value.instances).toMatchObject([{ status: 'unknown', datacenter: 'us', distance: 100 }]);
  await change({ omitted: { count: 0, example: '' }, in_sync: true });
  expect(await record()).not.toHaveProperty('omitted');
});

test('a remote source cannot have a reserved name, and only a remote source has a distance', async () => {
  const { sources } = (await started(0)).member;
  await expect(sources.open({ ...opening, name: 'eu' })).rejects.toThrow('the datacenter of this cluster');
  for (const name of ['local', 'all', 'nearest'])
    await expect(sources.open({ ...opening, name })).rejects.toThrow('its own meaning in the filter datacenter');
  await expect(sources.open({ ...opening, remote: false, distance: 5 })).rejects.toMatchObject({ field: 'distance' });
  await expect(sources.open({ ...opening, distance: 0 })).rejects.toMatchObject({ field: 'distance' });
  await expect(sources.open({ ...opening, name: 'eu', remote: false })).resolves.toHaveProperty('lease_id');
});

test('a write to a copy gets a conflict that names the region', async () => {
  const { registry } = (await started(1)).member;
  const key = { name: 'billing', id: 'us-0' };
  const writes = [
    () => registry.heartbeat(key),
    () => registry.update({ ...key, version: '2.0.0' }),
    () => registry.setMaintenance({ ...key, draining: true }),
    () => registry.deregister(key),
  ];
  const conflict = { code: 'source_conflict', message: expect.stringContaining("a copy from the region 'us'") };
  for (const write of writes) await expect(write()).rejects.toMatchObject(conflict);
  // A local process that once had this id must register again.
  await expect(registry.heartbeat({ ...key, lease_id: 1 })).rejects.toMatchObject({ code: 'service_not_found' });
});

test('copies that expire do not count as expired leases in the metrics', async () => {
  const { member, record } = await started(1);
  await member.sources.open({ ...opening, takeover_after: 1, unknown_after: 1, remove_after: 2 });
  await vi.waitFor(async () => expect(await record()).toBeUndefined(), { timeout: patienceMs });
  expect(cluster.removed.get('a')).toBe(0);
});

test('copies count for the quota, and those that wait in the log reserve no room beyond their share', async () => {
  const { quotas } = (await started(10, { maxInstances: 20 })).member;
  expect(quotas.used.instances).toBeGreaterThanOrEqual(10);
  const puts = Array.from({ length: 100 }, (_, at) => putOf('us', `new-${at}`));
  const reserved = { instances: 2, bytes: 0 };
  expect(quotas.sizeOfChange(changing('us', 1, { puts }), reserved).instances).toBe(13 - quotas.used.instances);
});

test('a large region gets a new distance and becomes unknown, and one request deletes it', async () => {
  const { member, change } = await started(maxCopiesPerEntry + 1);
  const total = async (filter: object) => (await member.registry.list({ datacenter: 'us', ...filter })).value.total;
  await change({ close: true });
  const moved = await member.sources.open({ ...opening, distance: 5, takeover_after: 1, unknown_after: 1 });
  expect(moved).toMatchObject({ lease_id: expect.any(Number), source: { distance: 5 } });
  await vi.waitFor(async () => expect(await total({ status: 'up' })).toBe(0), { timeout: patienceMs });
  const deleted = await member.sources.delete({ name: 'us' }, { idempotencyKey: 'once' });
  expect(deleted).toEqual({ removed: maxCopiesPerEntry + 1 });
});

test('a deletion that a new holder interrupts gets no refusal, because it has removed copies', async () => {
  const { member, change } = await started(maxCopiesPerEntry + 1);
  await change({ close: true });
  const [deletion] = await Promise.allSettled([member.sources.delete({ name: 'us' }), member.sources.open(opening)]);
  expect((await member.registry.list({ datacenter: 'us' })).value.total).toBe(1);
  expect(deletion).toMatchObject({ reason: { code: 'outcome_unknown' } });
});

test('the drains of copies cause no extra backup, because their source decides them after a restore', async () => {
  const { member, change } = await started(2);
  await change({ put: ['us-0', 'us-1'].map((id) => ({ ...instance(id), draining: true })) });
  const drains = async () =>
    (await member.registry.list({ datacenter: 'us' })).value.instances.map((each) => each.draining);
  expect(await drains()).toEqual([true, true]);
  await change({ put: [instance('us-0')], remove: [{ name: 'billing', id: 'us-1' }] });
  expect(await drains()).toEqual([undefined]);
  expect(member.removals).toBe(0);
});
