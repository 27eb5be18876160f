/** Writes a log that reaches the limits of feature level 14: those of lost locks, of environments and of a small restart. */

import { defaultMassRestartInstances } from '../../src/projections/history/history.ts';
import { maxFurtherEnvironments } from '../../src/shared/replicated/environment-refusals.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { maxSessionTextCharacters } from '../../src/shared/replicated/keys/sessions.ts';
import { LostLocks, maxLostLockBytes } from '../../src/state/registry/locks/lost-locks.ts';
import type { RegistryCapture } from '../../src/state/registry/snapshot.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { registration } from '../../test/harness/rest.ts';
import { type SingleMember, withSingleMember } from './single-member.ts';
import { editSnapshot } from './snapshot-edits.ts';
import { longTtl, refused, until } from './steps.ts';

export function writeFullMember(target: string): Promise<void> {
  return withSingleMember(target, async (member) => {
    await member.start(latestLevel, { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20' });
    await until('a snapshot', async () => {
      await callAsAdmin(member.url, 'PUT', 'kv/filler', 'x');
      return Boolean((await callAsAdmin(member.url, 'GET', 'cluster')).members[0].figures?.snapshot_index);
    });
    await member.stop();
    // Real sessions would leave a megabyte of random ids in the log.
    await editSnapshot(member.dataDirectory, withAllLostLocks);
    await member.start(latestLevel);
    await loseLock(member.url);
    await writeAllEnvironments(member);
    await writeMassRestart(member);
    member.saveBackup('backup.snapshot');
  });
}

function withAllLostLocks(capture: RegistryCapture): RegistryCapture {
  const { leaseMs: atLeaseMs, wallMs: atWallMs } = capture.header;
  const lost = new LostLocks();
  for (let n = 0; lost.size === n; n++)
    lost.add({ node: `${n}`.padEnd(maxSessionTextCharacters, 'x'), atLeaseMs, atWallMs }, maxLostLockBytes);
  return { ...capture, lostLocks: lost.all() };
}

/** This loss has no room, so the oldest one is forgotten. */
async function loseLock(url: string): Promise<void> {
  const Node = 'latest'.padEnd(60, 'x');
  await callAsAdmin(url, 'PUT', 'catalog/register', { Node, Address: '192.0.2.17' });
  const { ID } = await callAsAdmin(url, 'PUT', 'session/create', { Node, Checks: [] });
  await callAsAdmin(url, 'PUT', `kv/lost?acquire=${ID}`, 'held');
  await callAsAdmin(url, 'PUT', `session/destroy/${ID}`);
}

/** The service is refused one more environment. When two have ended, the new one displaces the roster of the first. */
async function writeAllEnvironments({ client }: SingleMember): Promise<void> {
  const start = (n: number) =>
    client.register(registration('everywhere', `i-${n}`, { ttl: longTtl, metadata: { environment: `staging-${n}` } }));
  for (let n = 0; n < maxFurtherEnvironments; n++) await start(n);
  await refused('rate_limit_exceeded', start(maxFurtherEnvironments));
  for (const id of ['i-7', 'i-3']) await client.deregister({ name: 'everywhere', id });
  await start(maxFurtherEnvironments);
}

/** All pods return after the restart, except for one, which fails. The history keeps only the changes of that pod. */
async function writeMassRestart(member: SingleMember): Promise<void> {
  const source = { kind: 'kubernetes', holder: 'sync-1', holder_id: 'sync-1'.padEnd(24, '0') };
  const times = { takeover_after: 600, unknown_after: 3_600, remove_after: 86_400 };
  const pod = (n: number) => ({ name: 'pod', id: `pods-${n}`, version: '1.0.0', interfaces: { CLI: 'pod' } });
  const sync = async (ofFirst: object) => {
    const { lease_id } = await callAsAdmin(member.url, 'PUT', 'sources/pods', { ...source, ...times });
    const change = (fields: object) => callAsAdmin(member.url, 'POST', 'sources/pods/changes', { lease_id, ...fields });
    const pods = Array.from({ length: defaultMassRestartInstances }, (_, n) => ({
      ...pod(n),
      ...(n === 0 && ofFirst),
    }));
    for (let first = 0; first < pods.length; first += 500) await change({ put: pods.slice(first, first + 500) });
    await change({ in_sync: true });
  };
  await sync({});
  await member.stop();
  await member.start(latestLevel);
  await sync({ status: 'unhealthy' });
}
