import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { serveDns } from '../../server/api/dns/dns-member.ts';
import { grpcInstance, serveXds } from '../../server/api/xds/xds-client.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const ttlOf = (unhealthy_after: number) => ({ heartbeat_interval: 1, unhealthy_after, remove_after: 600 });

/**
 * The leaders of `db` confirm handovers, and have an `unhealthy_after` of 20 s in production and 10 s in staging. The leader of
 * `cron` is a plain candidate. The tests ask a follower.
 */
async function runningCluster() {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const during = <T>(work: Promise<T>) => clock.during(work, 'a call', 3_600_000);
  await cluster.start();
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const id = ids.find((each) => each !== cluster.leading) ?? '';
  const member = cluster.member(id);
  const [dns, xds] = [await serveDns(member), await serveXds(member)];
  onTestFinished(async () => {
    await dns.close();
    await xds.close();
    await during(cluster.stop());
  });
  const candidate = (seconds: number) => ({ candidate: true, permanent: false, ttl: ttlOf(seconds) });
  const confirming = (seconds: number, environment: string) => ({
    ...candidate(seconds),
    confirms_handover: true,
    metadata: { environment },
  });
  const instances = [
    grpcInstance('db', 1, confirming(20, 'production')),
    grpcInstance('db', 2, confirming(10, 'staging')),
    grpcInstance('cron', 3, candidate(10)),
  ];
  for (const each of instances) await during(member.registry.register(each));
  await clock.pass(1_500, 10);
  return {
    member,
    xds,
    during,
    pass: (durationMs: number) => clock.pass(durationMs, 10),
    find: (name: string) => during(dns.find(`${name}.service.manifest`)),
    /** Cuts all members off from each other, so that no instance expires meanwhile. */
    split() {
      for (const one of ids) for (const other of ids) cluster.network.cut(one, other);
    },
    heal: () => cluster.network.heal(),
  };
}

const address = ['10.0.0.1'];

test('a member without a cluster leader keeps answering ordinary names, and the name of a plain leader', async () => {
  const { xds, during, pass, find, split } = await runningCluster();
  const stream = xds.open().ask('assignment', ['db', 'leader.cron']);
  await during(stream.next());
  split();
  await pass(25_000);
  expect([await find('db'), await find('leader.cron')]).toEqual([address, address]);
  expect((await during(stream.ask('cluster', ['db']).next())).type).toBe('cluster');
});

test('DNS names a leader until its unhealthy_after has passed without a cluster leader, and again afterwards', async () => {
  const { pass, find, split, heal } = await runningCluster();
  const names = ['leader.db', 'leader.staging.db'];
  const foundAfter = async (durationMs: number) => {
    await pass(durationMs);
    return Promise.all(names.map(find));
  };
  split();
  expect(await foundAfter(7_000)).toEqual([address, address]);
  expect(await foundAfter(3_500)).toEqual([address, 'SERVFAIL']);
  expect(await foundAfter(10_000)).toEqual(['SERVFAIL', 'SERVFAIL']);
  heal();
  expect(await foundAfter(4_000)).toEqual([address, address]);
});

test('xDS ends a stream that names such a leader, and sends a new stream only its other names', async () => {
  const { member, xds, during, pass, split } = await runningCluster();
  const first = xds.open().ask('assignment', ['leader.db']);
  expect(await during(first.nextPorts())).toEqual({ 'leader.db': [[1]] });
  split();
  await pass(17_000);
  expect((await during(first.ask('cluster', ['db']).next())).type).toBe('cluster');
  await pass(3_500);
  const ending = { code: status.UNAVAILABLE, message: expect.stringContaining('may have changed'), responses: 0 };
  expect(await during(first.end())).toEqual(ending);

  // The member has also closed the connection, so that the client tries another address.
  const again = await serveXds(member);
  onTestFinished(() => again.close());
  const second = again.open().ask('assignment', ['leader.db', 'cron']);
  expect(await during(second.nextPorts())).toEqual({ cron: [[3]] });
  expect(await during(second.end())).toEqual(ending);
});
