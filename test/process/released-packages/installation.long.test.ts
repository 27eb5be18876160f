/**
 * A whole installation of the latest release is upgraded under load, with only the steps of the changelog and of
 * docs/upgrade.md, in their order. Each part has its own host, so the members listen beyond loopback.
 */

import { expect, test } from 'vitest';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages } from '../../harness/python.ts';
import { latestRelease, latestReleasedLevel } from '../../harness/released-programs.ts';
import { registration } from '../../harness/rest.ts';
import { cannotRun } from '../host-agent/site.ts';
import { isMissing } from '../programs/program.ts';
import { accessAt } from './installation/access.ts';
import {
  environmentOf,
  Installation,
  type MemberName,
  memberNames,
  type Place,
  ttl,
  type Variables,
} from './installation/installation.ts';
import {
  actionsIn,
  type Entry,
  hostOf,
  type Outage,
  postsNotReceivedOnce,
  readJsonLines,
  secondHolders,
  unexcusedFailures,
} from './installation/journal.ts';
import { expectCopies, registerInConsul, restartSyncs, startOrigins } from './installation/origins.ts';
import { until } from './load.ts';
import { buildPackage } from './packages.ts';

const places = Object.keys(environmentOf) as Place[];
const languages = ['typescript', 'python'] as const;
const localUrl = 'http://127.0.0.1:8500';

interface Change {
  readonly event: string;
  readonly record?: InstanceRecord;
}

const untilTolerant = (site: Installation, member: MemberName) =>
  until('a cluster that tolerates a failure', async () => {
    const { leader, failures_tolerated } = await site.send('GET', 'cluster', undefined, member);
    return leader !== null && failures_tolerated === 1;
  });

const untilLevel = (site: Installation, level: number) =>
  until(`the level ${level}`, async () => (await site.send('GET', 'cluster')).feature_level === level);

const untilReady = (site: Installation, host: Place) =>
  until(`the host ${host}`, async () => (await site.hosts[host].request('GET', `${localUrl}/readyz`)).status === 200);

const listUp = (site: Installation, service: string): Promise<InstanceRecord[]> =>
  site.send('GET', `services/${service}/instances?status=up&include_environment=*`);

/** Waits until each of these programs has completed each of its actions once more. */
async function loadGoesOn(site: Installation, programs: Iterable<string>): Promise<void> {
  const fromMs = Date.now();
  await until('the load', () => {
    const journal = readJsonLines<Entry>(site.journal);
    const done = actionsIn(journal, 'done').filter((entry) => entry.fromMs > fromMs);
    for (const program of programs) {
      const actions = program.endsWith('unchanged') ? 'dns health put' : 'get post pg mail search register lock';
      for (const action of actions.split(' ')) {
        const isOfAction = (entry: { program: string; action: string }) =>
          entry.program === program && entry.action === action;
        if (done.some(isOfAction)) continue;
        throw new Error(`${program} lacks "${action}". ${actionsIn(journal, 'failed').findLast(isOfAction)?.error}`);
      }
    }
    return true;
  });
}

/** Starts everything with the old release, and returns the programs that write the journal. */
async function install(site: Installation): Promise<Set<string>> {
  for (const member of memberNames) await site.restartMember(member, 'old');
  await startOrigins(site);
  await untilTolerant(site, 'a');
  await untilLevel(site, latestReleasedLevel);
  await site.createTokens();
  await site.send('PUT', 'kv/secret', 'password');
  // All environments use `mail` and `search`, which have no environment.
  await site.send(
    'POST',
    'services',
    registration('mail', 'mail', { permanent: true, metadata: { manifest_shared: true } }),
  );
  await registerInConsul(site, 'search', 'search', { manifest_shared: 'true' });
  await restartSyncs(site, 'old');
  await site.restartGateway('old');
  for (const host of ['production', 'staging'] as const) await site.restartAgent(host, 'old');
  await expectCopies(site, 'before');
  await until('both databases', async () => (await listUp(site, 'pg')).length === 2);
  await untilReady(site, 'preview');

  const programs = new Set([await site.startUnchanged('production'), await site.startUnchanged('staging')]);
  for (const language of languages) {
    for (const host of places) programs.add(await site.startBilling(host, language, 'old'));
    // The Python program calls `billing` before it has registered itself.
    await loadGoesOn(site, programs);
  }
  await until('all instances', async () => (await listUp(site, 'billing')).length === 6);
  return programs;
}

/** Starts a watch and a holder of a lock, which stay at the old release. The returned function reads the changes. */
async function startWitnesses(site: Installation): Promise<() => Change[]> {
  const file = site.hosts.operator.write('changes', '');
  const watch = site.commandLine('old', 'watch --initial --include-environment * --datacenter all --json'.split(' '));
  await site.restart('watch', 'operator', ['sh', '-c', `exec "$@" > ${file}`, 'sh', ...watch], site.reach('reader'));
  const lock = site.commandLine('old', 'lock migration --ttl 30 -- sleep infinity'.split(' '));
  await site.restart('lock', 'operator', lock, site.reach('production'));
  await until('the lock', async () => JSON.stringify(await site.send('GET', 'locks')).includes('migration'));
  await until('the watch', () => readJsonLines(file).length > 0);
  return () => readJsonLines<Change>(file);
}

async function measureAccess(site: Installation) {
  return {
    member: await accessAt(site, 'operator', site.urlOf('a')),
    agent: await accessAt(site, 'staging', localUrl),
    gateway: await accessAt(site, 'preview', localUrl),
  };
}

/** Returns the actions that have reached another environment than they should. */
function crossings(journal: readonly Entry[]): Entry[] {
  return actionsIn(journal, 'done').filter(({ program, action, reached = [] }) => {
    if (['register', 'lock', 'put'].includes(action)) return false;
    const host = hostOf(program) as Place;
    const borrowed = { mail: 'production', search: 'production', ...(host === 'preview' && { pg: 'staging' }) };
    const own = (borrowed as Variables)[action] ?? environmentOf[host];
    return String(reached) !== own;
  });
}

const testEach = test.skipIf(cannotRun() || isMissing(httpLibraries, howToInstallPackages)).for(['open', 'secured']);

testEach('a whole %s installation is upgraded under load', { timeout: 900_000 }, async (mode) => {
  const site = await Installation.open(mode === 'secured', await buildPackage(latestRelease));
  const programs = await install(site);
  const readChanges = await startWitnesses(site);
  const access = await measureAccess(site);
  const everything = ['read', 'staging', 'production', 'read key', 'write key', 'tokens'];
  expect(access.member).toMatchObject({
    anonymous: site.isSecured ? [] : everything.slice(0, -1),
    reader: ['read'],
    staging: ['read', 'staging'],
    admin: everything,
  });
  const expectWorking = async (step: string) => {
    await expectCopies(site, step);
    expect.soft(await measureAccess(site), `the access with ${step}`).toEqual(access);
  };
  const restartMembers = async (members: readonly MemberName[]) => {
    for (const member of members) {
      await site.restartMember(member, 'new');
      await untilTolerant(site, member);
      await loadGoesOn(site, programs);
    }
  };
  const outages: Outage[] = [];
  const interrupt = async (host: Place, restart: () => Promise<unknown>) => {
    const fromMs = Date.now();
    await restart();
    await untilReady(site, host);
    outages.push({ host, fromMs, toMs: Date.now() });
  };

  // The upgrade begins here.
  await site.command('old', ['snapshot', 'save', 'backup.snapshot']);
  await interrupt('preview', () => site.restartGateway('new'));
  await restartMembers(['a', 'b']);
  await expectWorking('mixed-members');
  await restartMembers(['c']);
  await untilLevel(site, latestLevel);
  await expectWorking('new-members');

  await restartSyncs(site, 'new');
  await interrupt('production', () => site.restartAgent('production', 'new'));
  await interrupt('staging', () => site.restartAgent('staging', 'new'));
  await loadGoesOn(site, programs);

  for (const language of languages) {
    for (const host of places) programs.add(await site.startBilling(host, language, 'new'));
    await until('the new instances', async () => (await listUp(site, 'billing')).length === 9);
    await loadGoesOn(site, programs);
    const replaced = places.map((host) => `${host}-${language}-old`);
    for (const program of replaced) programs.delete(program);
    await Promise.all(replaced.map((program) => site.stop(program)));
  }

  // When an instance without heartbeats is unhealthy, the others would be too if their heartbeats did not count.
  await site.send('POST', 'services', registration('silent', 'silent', { ttl }));
  await expectWorking('new-programs');
  await loadGoesOn(site, programs);
  const journal = readJsonLines<Entry>(site.journal);
  await until('the silent instance', async () => (await listUp(site, 'silent')).length === 0);
  await until('its change', () =>
    readChanges().some(({ record }) => record?.id === 'silent' && record.status !== 'up'),
  );

  const acknowledged = (action: string) =>
    actionsIn(journal, 'done').flatMap((entry) => (entry.action === action ? entry.id : []));
  const missingIn = (records: readonly InstanceRecord[]) =>
    acknowledged('register').filter((id) => !records.some((record) => record.id === id));
  const changes = readChanges().flatMap(({ event, record }) => (record ? { event, ...record } : []));
  const keys: string[] = await site.send('GET', 'kv/written/?keys');
  const isExpected = ({ event, name, id, status }: (typeof changes)[number]) =>
    status === 'up' || ['manifest', 'silent'].includes(name) || (event === 'deregistered' && id.endsWith('-old'));
  const broken = {
    lostInstances: missingIn(await listUp(site, 'written')),
    missedChanges: missingIn(changes),
    lostKeys: acknowledged('put').filter((id) => !keys.includes(`written/${id}`)),
    disturbedInstances: changes.filter((change) => !isExpected(change)),
    secondHolders: secondHolders(journal),
    repeatedPosts: postsNotReceivedOnce(journal),
    crossings: crossings(journal),
    failures: unexcusedFailures(journal, outages),
    endedPrograms: site.ended,
  };
  for (const [what, found] of Object.entries(broken)) expect.soft(found, what).toEqual([]);
  await expect(site.command('new', ['lock', 'migration', '--no-wait', '--', 'true'])).rejects.toThrow(
    'is held by sleep',
  );
  expect(await site.command('new', ['status']).catch((error) => error.stdout)).toContain(`level ${latestLevel}`);
});
