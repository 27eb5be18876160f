/** An instance that `sync consul` reports gets the same DNS records as it does in Consul. */

import { expect, onTestFinished, test } from 'vitest';
import type { HealthEntry } from '../../../../src/shared/consul/imported.ts';
import { syncedInstance } from '../../../../src/sync/consul/synced-instance.ts';
import { call } from '../../../harness/rest.ts';
import { serveDns, startMember } from './dns-member.ts';

function entry(
  Service: string,
  Port: number,
  CheckID: string,
  Status: string,
  Weights = { Passing: 4, Warning: 2 },
): HealthEntry {
  return {
    Node: { Node: 'n1', Address: '10.0.0.1' },
    Service: { Kind: '', ID: `${Service}${Port}`, Service, Address: '', Port, Tags: [], Meta: {}, Weights },
    Checks: [{ CheckID, Status, ServiceID: '', Type: '' }],
  } as unknown as HealthEntry;
}

test('maintenance leaves DNS, and a warning has the weight for warnings', async () => {
  const running = await startMember();
  const dns = await serveDns(running.member);
  onTestFinished(async () => {
    await dns.close();
    await running.stop();
  });
  const { sources, registry } = running.member;
  const { lease_id } = await sources.open({ name: 'old', kind: 'consul', holder_id: '0123456789abcdef' });
  const entries = [
    entry('db', 1, '_node_maintenance', 'critical'),
    entry('web', 1, 'disk', 'passing'),
    entry('web', 2, 'disk', 'warning'),
  ];
  const put = entries.map((each) => syncedInstance(each, 'old'));
  expect((await sources.change({ name: 'old', lease_id, put, in_sync: true })).refused).toEqual([]);
  expect(await dns.find('db.service.consul', 'SRV')).toBe('NXDOMAIN');
  expect((await registry.getInstances('web', {})).value.map(({ warning }) => warning)).toEqual([undefined, true]);
  const weights = [await dns.find('web.service.consul', 'SRV')].flat().map((record) => Number(record.split(' ')[0]));
  expect(Math.max(...weights) / Math.min(...weights)).toBeCloseTo(2);
});

test('a warning with the weight 0 changes no weight that Consul has', async () => {
  const running = await startMember();
  onTestFinished(() => running.stop());
  const { sources } = running.member;
  const { lease_id } = await sources.open({ name: 'old', kind: 'consul', holder_id: '0123456789abcdef' });
  const Weights = { Passing: 10, Warning: 0 };
  const put = ['passing', 'warning'].map((status, at) =>
    syncedInstance(entry('web', 1 + at, 'disk', status, Weights), 'old'),
  );
  await sources.change({ name: 'old', lease_id, put, in_sync: true });
  const { body } = await call(running.url, 'GET', '/v1/health/service/web');
  expect(body).toMatchObject([{ Service: { Weights } }, { Service: { Weights } }]);
});
