import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { adminTokenOf } from '../../../src/api/access/secrets.ts';
import { Network } from '../../chaos/network.ts';
import { clusterSecret } from '../cluster.ts';
import { call } from '../rest.ts';
import { waitFor } from '../wait-for.ts';
import { acceptsWrites, type PatroniNode, patroni, postgresDirectory, startPatroni } from './patroni.ts';
import { isMissing, startMembers, timeoutMs } from './program.ts';

const isSkipped = isMissing([patroni, postgresDirectory], 'Run: apt-get install patroni python3-consul postgresql-15');

/** Starts three members whose connections to each other can be cut. */
async function startRegistry() {
  const cluster = await startMembers({ manual: true });
  const network = await Network.open(cluster.members, Math.random);
  onTestFinished(() => network.close());
  const all = [0, 1, 2];
  const start = (member: number) => {
    const peers = cluster.members.map(
      ({ id, peer }, to) => `${id}=127.0.0.1:${to === member ? peer : network.link(member, to).port}`,
    );
    cluster.startMember(member, { MANIFEST_PEERS: peers.join(',') });
  };
  for (const member of all) start(member);
  await cluster.ready();
  /** Each fault returns the function that ends it. */
  const faults: Record<'killed' | 'paused' | 'cut off', (member: number) => Promise<() => unknown>> = {
    killed: (member) => cluster.kill(member).then(() => () => start(member)),
    paused: (member) => cluster.kill(member, 'SIGSTOP').then(() => () => cluster.kill(member, 'SIGCONT')),
    'cut off': async (member) => {
      const others = all.filter((other) => other !== member);
      for (const link of network.linksBetween([member], others)) link.set({ kind: 'silent' });
      return () => network.heal();
    },
  };
  const makeLeader = async (member: number) => {
    await cluster.ready();
    const look = async () => {
      if ((await cluster.leader()) === member) return true;
      const headers = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
      await call(cluster.url(member), 'PUT', `/v1/cluster/leader/${cluster.members[member]?.id}`, undefined, {
        headers,
      });
      return undefined;
    };
    await waitFor(look, { timeoutMs, everyMs: 500, what: `member ${member} to lead` });
  };
  return { cluster, faults, makeLeader };
}

/** Asks both servers ten times a second until the test ends, and counts how often both accepted writes. */
function watchPrimaries(one: PatroniNode, other: PatroniNode) {
  const seen = { looks: 0, twoPrimaries: 0 };
  let isOver = false;
  const watching = (async () => {
    for (; !isOver; seen.looks++) {
      // The first server is asked again, because a handover could happen between two questions.
      if ((await acceptsWrites(one)) && (await acceptsWrites(other)) && (await acceptsWrites(one))) seen.twoPrimaries++;
      await setTimeout(100);
    }
  })();
  onTestFinished(() => {
    isOver = true;
    return watching;
  });
  return seen;
}

function becomes(node: PatroniNode, role: 'primary' | 'replica') {
  const look = async () =>
    ((await call(node.url, 'GET', `/${role}`)).status === 200 &&
      (await acceptsWrites(node)) === (role === 'primary')) ||
    undefined;
  return waitFor(look, { timeoutMs, everyMs: 250, what: `${node.name} to be the ${role}` });
}

/** Patroni does not promote a replica that is behind the old primary, so a fault must wait for the replication. */
function replicates(primary: PatroniNode) {
  const look = async () =>
    (await call(primary.url, 'GET', '/patroni')).body.replication?.[0]?.state === 'streaming' || undefined;
  return waitFor(look, { timeoutMs, everyMs: 250, what: `the replica to stream from ${primary.name}` });
}

test.skipIf(isSkipped)(
  "Patroni never has two primaries while the registry's leader is killed, paused and cut off",
  { timeout: 900_000 },
  async () => {
    const { cluster, faults, makeLeader } = await startRegistry();
    let primary = await startPatroni('one', 0, cluster.url(0));
    await becomes(primary, 'primary');
    let replica = await startPatroni('two', 1, cluster.url(1));
    const seen = watchPrimaries(primary, replica);
    await becomes(replica, 'replica');
    const lockAt = async (member: number) => (await call(cluster.url(member), 'GET', '/v1/kv/service/db/leader')).body;

    // No node uses the third member, so its failure is only an election, which the lock must survive.
    const lock = await lockAt(0);
    await makeLeader(2);
    const restart = await faults.killed(2);
    await cluster.leader();
    restart();
    await cluster.ready();
    expect(await lockAt(2)).toEqual(lock);

    // The primary uses the leader, so it loses the registry and must step down before its session ends.
    for (const [name, begin] of Object.entries(faults)) {
      await makeLeader(primary.member);
      await becomes(primary, 'primary');
      await replicates(primary);
      const end = await begin(primary.member);
      await becomes(replica, 'primary');
      expect(await acceptsWrites(primary), `the old primary after the leader was ${name}`).toBe(false);
      await end();
      [primary, replica] = [replica, primary];
      await becomes(replica, 'replica');
      expect(atob((await lockAt(2))[0].Value)).toBe(primary.name);
    }
    expect(seen.twoPrimaries).toBe(0);
    expect(seen.looks).toBeGreaterThan(100);
    const tagged = async () => (await call(cluster.url(2), 'GET', '/v1/catalog/service/db?tag=primary')).body;
    await expect.poll(tagged).toMatchObject([{ ServicePort: primary.postgresPort }]);
  },
);
