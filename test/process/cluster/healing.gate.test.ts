import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { roleOf } from '../../../src/shared/model/member-role.ts';
import { startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';

test('a standby replaces a voter, which returns with damaged data and serves as the standby', async () => {
  const env = { MANIFEST_REJOIN: 'true', MANIFEST_REPLACE_AFTER: '2' };
  const cluster = await startCluster({ nodes: 4, manual: true, env });
  onTestFinished(() => cluster.stop());
  const founders = cluster.members.slice(0, 3).map(({ id, peer }) => `${id}=127.0.0.1:${peer}`);
  const start = (i: number) => cluster.startMember(i, { MANIFEST_PEERS: founders.join() });
  const patience = { interval: 200 };
  const roleAt = async (asked: number, i: number) => {
    const member = (await cluster.status(asked)).members[i];
    return member && roleOf(member);
  };
  for (const i of [0, 1, 2]) start(i);
  cluster.startMember(3, { MANIFEST_JOIN: 'true', MANIFEST_ROLE: 'standby' });
  await expect.poll(() => roleAt(3, 3), patience).toBe('follower (standby)');
  // Nobody sends heartbeats.
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_200, remove_after: 2_400 };
  const registration = { name: 'billing', id: 'one', version: '1.0.0', interfaces: { CLI: 'x' }, ttl };
  await expect
    .poll(async () => (await call(cluster.url(3), 'POST', '/v1/services', registration)).status, patience)
    .toBeLessThan(300);

  await cluster.kill(2);
  await expect.poll(() => roleAt(0, 2), patience).toBe('unreachable (standby)');
  await expect.poll(async () => (await cluster.status(0)).failures_tolerated, patience).toBe(1);

  const directory = cluster.members[2]?.dataDirectory ?? '';
  writeFileSync(join(directory, 'member.json'), 'damaged');
  start(2);
  await expect
    .poll(async () => (await call(cluster.url(2), 'GET', '/v1/services/billing/one')).status, patience)
    .toBe(200);
  expect(await roleAt(2, 2)).toBe('follower (standby)');
  const remains = join(directory, readdirSync(directory).find((name) => name.startsWith('damaged-')) ?? '');
  expect(readFileSync(join(remains, 'member.json'), 'utf8')).toBe('damaged');
  expect(readdirSync(join(remains, 'log'))).toContain('00000001.log');
  await expect.poll(async () => (await cluster.status(0)).advice, patience).toBe(null);
});
