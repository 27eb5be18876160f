/** Writes one log that begins with release 0.5.0, continues with 0.6.0, and ends with this build. */

import { writeReason } from '../../src/shared/replicated/causes/recorded-reasons.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { buildRelease, commitOfLevel } from '../../test/harness/released-programs.ts';
import { registration } from '../../test/harness/rest.ts';
import { bundle } from '../bundle.ts';
import { type SingleMember, withSingleMember } from './single-member.ts';
import { longTtl } from './steps.ts';

export function writeUpgradedMember(target: string): Promise<void> {
  return withSingleMember(target, async (member) => {
    await member.start(12, {}, await buildRelease(commitOfLevel[12], bundle));
    // Only this release stores `prod` without an environment. Level 14 moves the first two instances to production.
    for (const [ID, environment] of Object.entries({ short: 'prod', capital: 'Prod', other: 'qa' }))
      await callAsAdmin(member.url, 'PUT', 'agent/service/register', { Name: 'ledger', ID, Meta: { environment } });
    await member.stop();

    await member.start(13, {}, await buildRelease(commitOfLevel[13], bundle));
    await writeHiddenLosses(member);
    member.saveBackup('level-13.snapshot');
    await member.stop();

    await member.start(latestLevel);
    member.saveBackup('backup.snapshot');
  });
}

/** Causes the three rules of level 13 that keep a loss from hiding behind a restart or a reboot. */
async function writeHiddenLosses({ url, client }: SingleMember): Promise<void> {
  const restart = { draining: true, restart: true };
  for (const id of ['restarted', 'additional']) await client.register(registration('surplus', id, { ttl: longTtl }));
  await client.expect({ name: 'surplus', count: 1 });
  await client.setMaintenance({ name: 'surplus', id: 'restarted', ...restart });

  const node = { name: 'rebooted', address: '192.0.2.16', meta: {}, version: '1.0.0' };
  const host = (service: object | null, checks: readonly object[] = []) =>
    callAsAdmin(url, 'PUT', 'agent/hosted', { node, service, checks });
  await host(null);
  const late = await host({ Name: 'reported-late', Port: 19_499 });
  await client.deregister({ name: late.name, id: late.id, reason: writeReason({ kind: 'stopped-before-boot' }) });

  const failing = {
    id: 'ready',
    name: 'Ready',
    notes: '',
    kind: 'script',
    status: 'critical',
    output: '',
    of_node: false,
  };
  const service = { Name: 'unready', Port: 19_499 };
  const { name, id } = await host(service);
  await client.deregister({ name, id, reason: writeReason({ kind: 'stopped', signal: 'SIGTERM' }) });
  await host(service, [failing]);
  await client.setNodeMaintenance({ node: node.name, ...restart });
}
