/** Runs Patroni's setup of docs/patroni.md while members fail, and checks that there are never two PostgreSQL primaries. */

import { chmodSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { adapted, blocksIn, sectionOf } from '../recipes/pages.ts';
import { startSecuredMember } from '../recipes/secured-member.ts';
import { haproxy, startLocalProxy } from './local-proxy.ts';
import { acceptsWrites, type PatroniNode, patroni, postgresDirectory, startPatroni } from './patroni.ts';
import { isMissing, timeoutMs } from './program.ts';
import { startRegistry } from './registry.ts';

const isSkipped = isMissing(
  [patroni, postgresDirectory, haproxy],
  'Run: apt-get install haproxy patroni python3-consul postgresql-15',
);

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

test.skipIf(isSkipped).for(['the proxy', 'one member'])(
  'Patroni uses a secured cluster through %s as docs/patroni.md describes, and stays the primary while its token is replaced',
  { timeout: 600_000 },
  async (way) => {
    const { url, directory, caFile, shell } = await startSecuredMember();
    // Patroni runs as another user, who must be able to read the CA.
    chmodSync(directory, 0o755);
    const setup = sectionOf('patroni.md', 'Set it up');
    const [createToken = ''] = blocksIn(setup, 'sh');
    const proxy = await startLocalProxy([url, url, url], caFile);
    const shown =
      way === 'the proxy'
        ? adapted(blocksIn(setup, 'yaml').join(''), { '127.0.0.1:8500': new URL(proxy.url).host })
        : adapted(blocksIn(sectionOf('patroni.md', 'Without an agent'), 'yaml').join(''), {
            '10.0.0.1:8500': new URL(url).host,
            '/etc/patroni/ca.pem': caFile,
          });
    const settingsWith = (token: string) => parse(adapted(shown, { TOKEN: token }));
    const node = await startPatroni('one', 0, url, settingsWith(await shell(createToken)));
    await becomes(node, 'primary');

    const token = await shell(adapted(createToken, { 'patroni-db': 'patroni-db-2' }));
    const read = async (path: string) =>
      (await call(proxy.url, 'GET', path, undefined, { headers: { 'x-consul-token': token } })).body;
    node.reload(settingsWith(token));
    const isUsed = async () => /^patroni-db-2 .*Z$/m.test(await shell('chora-manifest token list')) || undefined;
    await waitFor(isUsed, { timeoutMs, everyMs: 1_000, what: 'Patroni to use the new token' });
    const lock = await read('/v1/kv/service/db/leader');
    await shell('chora-manifest token delete patroni-db');

    // Patroni records this time in each round in which it has reached the registry.
    const deletedAt = Date.now() / 1_000;
    const hasContinued = async () =>
      (await call(node.url, 'GET', '/patroni')).body.dcs_last_seen > deletedAt + 20 || undefined;
    await waitFor(hasContinued, { timeoutMs, everyMs: 500, what: 'Patroni to work for longer than its retry_timeout' });
    expect([await acceptsWrites(node), await read('/v1/kv/service/db/leader')]).toEqual([true, lock]);
    expect(await read('/v1/health/service/db?passing&tag=primary')).toMatchObject([
      { Service: { Port: node.postgresPort } },
    ]);
  },
);
