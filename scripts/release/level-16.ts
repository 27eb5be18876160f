/**
 * This file writes the data that feature level 16 adds. It uses its own member, because it restores backups. The
 * capability `crossingCalls` stores nothing.
 */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { restoreBackup } from '../../src/member/backup/backup-files.ts';
import { nodeHeartbeatSeconds } from '../../src/shared/model/nodes/node-times.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { type SingleMember, withSingleMember } from './single-member.ts';
import { hostService, longTtl, nodeOf, refused, shortTtl, until, untilExpired } from './steps.ts';

const restart = { draining: true, restart: true };

/**
 * The second restore turns the whole first round of writes into the member's snapshot. Only the log has the effects of that
 * restore, and the rest of the second round.
 */
export function writeLevelSixteen(target: string): Promise<void> {
  return withSingleMember(target, async (member) => {
    await member.start(latestLevel);
    for (const prefix of ['in-snapshot', 'in-log']) {
      await writeHolders(member, prefix);
      await restore(member, target);
      await writeRollback(member, prefix);
      await writeRepeatedHolder(member, prefix);
      await writeClaims(member, prefix);
      await writeServiceMinimums(member, prefix);
      await writeChecks(member, prefix);
      await writeLateHeartbeat(member, prefix);
    }
    member.saveBackup('backup.snapshot');
  });
}

async function restore(member: SingleMember, target: string): Promise<void> {
  const backup = 'restored.snapshot';
  member.saveBackup(backup);
  await member.stop();
  rmSync(member.dataDirectory, { recursive: true });
  await restoreBackup(join(target, backup), member.dataDirectory, Date.now());
  rmSync(join(target, backup));
  await member.start(latestLevel);
}

/** Leaves behind a session with a key, a lock with a waiting claim, and a leader. All of them outlast the pause of a restore. */
async function writeHolders({ url, client }: SingleMember, prefix: string): Promise<void> {
  const name = `restored-${prefix}`;
  const { ID } = await callAsAdmin(url, 'PUT', 'session/create', { TTL: '1h' });
  await until('the end of the pause', () => callAsAdmin(url, 'PUT', `kv/${name}?acquire=${ID}`, 'held'));
  for (const owner of ['holder', 'waiter'])
    await callAsAdmin(url, 'PUT', `locks/${name}/claims/${name}-${owner}`, { owner, ttl: 3_600 });
  await client.register(registration(name, 'leader', { ttl: longTtl, candidate: true, confirms_handover: true }));
}

/** The maintenance of the newest id drains all three ids of a process. Then the oldest id registers again. */
async function writeRollback({ url }: SingleMember, prefix: string): Promise<void> {
  const Name = `rolled-back-${prefix}`;
  const start = (version: string) =>
    callAsAdmin(url, 'PUT', 'agent/service/register', { Name, ID: `${Name}-${version}`, Port: 19_499 });
  for (const version of ['v1', 'v2', 'v3']) await start(version);
  await callAsAdmin(url, 'PUT', `agent/service/maintenance/${Name}-v3?enable=true`);
  await start('v1');
}

/** An expired instance gets its operator's drain back, and takes over the same holder from the restart at its address. */
async function writeRepeatedHolder({ client }: SingleMember, prefix: string): Promise<void> {
  const name = `returned-${prefix}`;
  const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 4 };
  const { lease_id } = await client.register(registration(name, 'first', { ttl }));
  await client.setMaintenance({ name, id: 'first', draining: true });
  await untilExpired(client, name, 'first');
  await client.register(registration(name, 'second', { ttl: longTtl }));
  await client.setMaintenance({ name, id: 'second', draining: true });
  await client.setMaintenance({ name, id: 'second', ...restart, run: { id: 'first' } });
  await client.register(registration(name, 'first', { ttl: longTtl, lease_id }));
}

/** Production and a preview lose their last instances beside staging. An operator then ends production's claim on one service. */
async function writeClaims({ client }: SingleMember, prefix: string): Promise<void> {
  const [kept, ended] = [`claimed-${prefix}`, `unclaimed-${prefix}`];
  for (const name of [kept, ended]) {
    const start = (environment: string, ttl: object) =>
      client.register(registration(name, environment, { ttl, interfaces: { CLI: name }, metadata: { environment } }));
    await start('staging', longTtl);
    for (const environment of name === kept ? ['production', 'pr-16-on-staging'] : ['production']) {
      await start(environment, shortTtl);
      await untilExpired(client, name, environment);
    }
  }
  await client.expect({ name: ended, environment: 'production', count: 0 });
}

/** The service states no minimum, so only the one that a restart implies refuses the drain of its second node. */
async function writeServiceMinimums(member: SingleMember, prefix: string): Promise<void> {
  const [first, second] = [nodeOf('a', prefix), nodeOf('b', prefix)];
  for (const node of [first, second])
    await hostService(member, node, { service: { Name: `implied-${prefix}`, Port: 19_499 } });
  await member.client.setNodeMaintenance({ node: first.name, ...restart });
  await refused('too_few_instances', member.client.setNodeMaintenance({ node: second.name, ...restart }));
}

/** Leaves behind an HTTP/2 ping of the members and one of a host agent, and an explicit target beside a derived one. */
async function writeChecks(member: SingleMember, prefix: string): Promise<void> {
  // No test listens on this port.
  const target = '127.0.0.1:19499';
  const register = (kind: string, checks: readonly object[]) =>
    member.client.register(registration(`${kind}-${prefix}`, 'one', { interfaces: { TCP: target }, checks }));
  const rare = { interval: 3_600 };
  await register('explicit', [
    { type: 'tcp', ...rare },
    { type: 'tcp', target, ...rare },
  ]);
  await register('pinged', [{ type: 'h2ping', target, tls: true, ...rare }]);
  const ping = { id: 'ping', name: 'Ping', notes: '', kind: 'h2ping', status: 'passing', output: '', of_node: false };
  const service = { Name: `hosted-ping-${prefix}`, Port: 19_499 };
  await hostService(member, nodeOf('c', prefix), { service, checks: [ping] });
}

/** A node reboots, and its agent misses a heartbeat during the proof. */
async function writeLateHeartbeat({ url, client }: SingleMember, prefix: string): Promise<void> {
  const node = nodeOf('d', prefix);
  const boot = (claim: object) => callAsAdmin(url, 'PUT', 'agent/hosted', { node, service: null, checks: [], claim });
  await boot({ id: 'first' });
  await client.setNodeMaintenance({ node: node.name, ...restart, run: { id: 'reboot', hold: 600 } });
  const { name, id } = await boot({ id: 'second', previous: 'first' });
  await setTimeout((nodeHeartbeatSeconds + 4) * 1_000);
  await client.heartbeat({ name, id });
}
