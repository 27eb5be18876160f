import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { Replica } from '../../../../src/member/log/replica.ts';
import type { Member } from '../../../../src/member/member.ts';
import { MemoryCluster } from '../../memory-cluster.ts';

const key = { name: 'billing', id: 'one' };
const record = {
  ...key,
  version: '1.0.0',
  interfaces: { REST: 'http://10.0.0.1:80' },
  metadata: { environment: 'staging' },
};
const keyed = { idempotencyKey: 'retry-1', client: '10.0.0.1' };
const limited = { ...keyed, environments: ['staging', 'production'] };
const change = { name: 'k8s', lease_id: 7, put: [{ ...record, id: 'two' }], remove: [key], in_sync: true };
const step = { verb: 'set', key: 'a/b', value: Buffer.from('x'), flags: '3' } as const;

/** The ids are those that release 0.2.0 derives for the same calls. */
const writes: readonly (readonly [title: string, call: (member: Member) => Promise<unknown>, id: string])[] = [
  ['a registration', ({ registry }) => registry.register(record, keyed), 'uP9trFkzgytloE5f_lggbz'],
  [
    'a registration within environments',
    ({ registry }) => registry.register(record, limited),
    'mrzUO1S65v6dAC0OI2Y1t1',
  ],
  ['an update', ({ registry }) => registry.update({ ...key, version: '2.0.0' }, keyed), '5tQonignTklFrjXwT3Ldva'],
  [
    'a drain',
    ({ registry }) => registry.setMaintenance({ ...key, draining: true, reason: 'deploy' }, keyed),
    'ImfQegh_rBKjkEcv1t2SeN',
  ],
  ['a resignation', ({ registry }) => registry.resign({ ...key, leader_token: 7 }, keyed), 'j5x5xhkFiYJDBNV4QtrjAC'],
  [
    'a deregistration',
    ({ registry }) => registry.deregister({ ...key, reason: 'stopped' }, keyed),
    'B2CGguPUNXnYWKpCiaUL_i',
  ],
  ['a transaction of keys', ({ keys }) => keys.transact([step], keyed), '8vxFTXdYzoWlxjcOsEBUHj'],
  ['a revocation', ({ locks }) => locks.revoke({ name: 'report' }, keyed), 'eygIuPBjib-dt-J440WZv9'],
  [
    'a revocation in an environment',
    ({ locks }) => locks.revoke({ name: 'report', environment: 'staging' }, limited),
    'pamJfRz752cqhw6p55xuar',
  ],
  ['a change of a source', ({ sources }) => sources.change(change, keyed), 'ZyDgbrTAlccYoxkG7UG1wv'],
  [
    'a change of a source within environments',
    ({ sources }) => sources.change(change, limited),
    '_mApYP9_T7JBlovj3kKfZV',
  ],
  ['the deletion of a source', ({ sources }) => sources.delete({ name: 'k8s' }, limited), 'K0tzjQmzGr3nhyUo5JTTU1'],
];

const cluster = new MemoryCluster();

beforeAll(async () => {
  await cluster.startWith(['a'], 'a');
  await cluster.leader();
});
afterAll(() => cluster.stop());

test.each(writes)('%s has the same request id as in release 0.2.0', async (_title, call, id) => {
  const member = cluster.member('a');
  await member.registry.register(record);
  const write = vi.spyOn(Replica.prototype, 'write');
  onTestFinished(() => write.mockRestore());
  // The id does not depend on the state, so the lock and the source need not exist.
  await Promise.allSettled([call(member)]);
  expect(write.mock.calls.flatMap(([, , requestId]) => requestId ?? [])).toEqual([id]);
});
