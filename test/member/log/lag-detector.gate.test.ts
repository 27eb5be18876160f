import type { AddressInfo } from 'node:net';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Persistence } from '../../../src/consensus/raft/persistence.ts';
import { createRestServer } from '../../../src/server/api/rest/server.ts';
import { apisOf, serveDns } from '../../server/api/dns/dns-member.ts';
import { grpcInstance, serveXds } from '../../server/api/xds/xds-client.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster, type MemoryDisk } from '../memory-cluster.ts';
import { withholdLog } from '../withhold-log.ts';

const stale = { consistency: 'stale' } as const;
const refusal = { code: 'service_unavailable', message: expect.stringContaining('is far behind') };

/** A cluster in which `web` has one instance. The tests disturb the follower `member`. */
async function runningCluster({ waitsForDisk = false } = {}) {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  // A follower that has no memory left for unstored entries applies only the entries that it has stored.
  const runsAhead = vi.spyOn(Persistence.prototype, 'runsAhead');
  if (waitsForDisk) runsAhead.mockReturnValue(false);
  onTestFinished(() => runsAhead.mockRestore());
  const during = <T>(work: Promise<T>) => clock.during(work, 'a call', 3_600_000);
  const pass = (durationMs: number) => clock.pass(durationMs, 10);
  await cluster.start();
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const leader = cluster.leading ?? '';
  const [id = '', third = ''] = ids.filter((each) => each !== leader);
  const member = cluster.member(id);
  const disk = cluster.disks.get(id) as MemoryDisk;
  const register = (port: number) => during(cluster.member(leader).registry.register(grpcInstance('web', port)));
  let repair = (): void => {};
  onTestFinished(() => {
    repair();
    return during(cluster.stop());
  });
  await register(1);
  await pass(2_000);
  return {
    ...{ clock, cluster, member, disk, leader, third, during, pass, register },
    count: () => during((async () => (await member.registry.getInstances('web', {}, stale)).value.length)()),
    stopLog() {
      repair = withholdLog(cluster, id);
      return repair;
    },
    cutFrom(other: string) {
      cluster.network.cut(id, other);
      cluster.network.cut(other, id);
    },
  };
}

test('a member that gets no entries refuses stale reads and DNS until it has caught up', async () => {
  const { member, during, pass, register, count, stopLog } = await runningCluster();
  const dns = await serveDns(member);
  onTestFinished(() => dns.close());
  const repair = stopLog();
  await register(2);
  await pass(9_000);
  expect(await count()).toBe(1);
  await pass(3_500);
  await expect(count()).rejects.toMatchObject(refusal);
  expect(await during(dns.find('web.service.consul'))).toBe('SERVFAIL');
  expect(await during(dns.find('unknown.service.consul'))).toBe('SERVFAIL');
  expect((await member.cluster.status()).findings?.map(({ code }) => code)).toContain('far-behind');
  repair();
  await pass(500);
  expect(await count()).toBe(2);
});

test('a member that is far behind ends its open xDS streams', async () => {
  const { member, during, pass, register, stopLog } = await runningCluster();
  const xds = await serveXds(member);
  onTestFinished(() => xds.close());
  const stream = xds.open().ask('assignment', ['web']);
  await during(stream.next());
  stopLog();
  await register(2);
  await pass(13_500);
  expect(await stream.end()).toMatchObject({ code: status.UNAVAILABLE });
});

test("a member that is far behind still lists the servers in Consul's API", async () => {
  const { member, during, pass, register, stopLog } = await runningCluster();
  const rest = createRestServer(apisOf(member));
  await rest.listen({ host: '127.0.0.1', port: 0 });
  onTestFinished(() => rest.close());
  stopLog();
  await register(2);
  await pass(12_500);
  const { port } = rest.server.address() as AddressInfo;
  const response = await during(fetch(`http://127.0.0.1:${port}/v1/agent/members`));
  expect(await response.json()).toMatchObject(ids.map((Name) => ({ Name })));
});

test('a member that reaches only a follower learns from it that it is far behind', async () => {
  const { leader, pass, register, count, cutFrom } = await runningCluster();
  cutFrom(leader);
  await register(2);
  await pass(12_500);
  await expect(count()).rejects.toMatchObject(refusal);
});

test('a member that is cut off keeps answering, even while it catches up afterwards', async () => {
  const { cluster, leader, third, pass, register, count, cutFrom, stopLog } = await runningCluster();
  cutFrom(leader);
  cutFrom(third);
  await register(2);
  await pass(15_000);
  expect(await count()).toBe(1);
  stopLog();
  cluster.network.heal();
  await pass(5_000);
  expect(await count()).toBe(1);
});

test('a member that is far behind answers again when the cluster stops working', async () => {
  const { cluster, leader, disk, during, pass, register, count } = await runningCluster({ waitsForDisk: true });
  onTestFinished(disk.gate().open);
  await register(2);
  await pass(12_500);
  await expect(count()).rejects.toMatchObject(refusal);
  await during(cluster.stop(leader));
  await pass(9_000);
  expect(await count()).toBe(1);
});

test('a member that is always a few seconds behind keeps answering', async () => {
  const { clock, disk, pass, register, count } = await runningCluster({ waitsForDisk: true });
  disk.beforeWrite = () => new Promise((resolve) => clock.after(3_000, resolve));
  for (let registered = 2; registered < 20; registered++) {
    await register(registered);
    await pass(1_000);
    expect(await count()).toBeLessThan(registered);
  }
});

test('a member stays far behind while its lag swings around the limit', async () => {
  const { clock, disk, pass, register, count } = await runningCluster({ waitsForDisk: true });
  disk.beforeWrite = () => new Promise((resolve) => clock.after(7_000, resolve));
  let outcomes = '';
  for (let port = 2; port < 26; port++) {
    await register(port);
    await pass(1_000);
    outcomes += await count().then(
      () => 'served ',
      () => 'refused ',
    );
  }
  expect(outcomes).toMatch(/^(served )+(refused )+$/);
});
