/** Runs Vault and `consul lock` on two machines, each with the HAProxy of "Programs that hold locks" in docs/proxies.md. */

import { expect, test } from 'vitest';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { consulProgram } from '../consul/real-consul.ts';
import { haproxy, startLocalProxy } from './local-proxy.ts';
import { isMissing, startProgram, timeoutMs } from './program.ts';
import { startRegistry } from './registry.ts';
import { startVaults, vault } from './vault.ts';

const isSkipped = isMissing(
  [vault, consulProgram, haproxy],
  'Install haproxy, and vault and consul from conda-forge, and set TEST_TOOLS to their directory.',
);
const members = [0, 1, 2];

/** Starts `consul lock` with a command that reports when it begins and when it is stopped. */
function startJob(url: string) {
  const command = 'trap "echo stopped; exit" TERM; echo began; while :; do sleep 0.1; done';
  const child = startProgram(consulProgram, ['lock', `-http-addr=${url}`, 'job', command], {});
  let output = '';
  child.stdout?.on('data', (text) => {
    output += text;
  });
  const has = (word: 'began' | 'stopped') => output.includes(word);
  const reports = (word: 'began' | 'stopped') =>
    waitFor(() => has(word) || undefined, { timeoutMs, what: `the job to report "${word}"` });
  return { child, has, reports };
}

/** A waiting `consul lock` exits when one request fails, so this starts it again, as a service manager does. */
function untilJobBegins(url: string) {
  let job = startJob(url);
  const hasBegun = () => {
    if (job.child.exitCode !== null) job = startJob(url);
    return job.has('began') || undefined;
  };
  return waitFor(hasBegun, { timeoutMs, everyMs: 100, what: 'the next job to begin' });
}

/** Only the holders' machine reaches the members through links that a test can cut. */
async function startMachines() {
  const registry = await startRegistry();
  const proxy = await startLocalProxy(members.map((member) => registry.network.restUrl(member)));
  const otherProxy = await startLocalProxy(registry.cluster.urls);
  const vaults = await startVaults(proxy.url, otherProxy.url);
  const job = startJob(proxy.url);
  await job.reports('began');
  return { ...registry, proxy, otherProxy, vaults, job };
}

test.skipIf(isSkipped).for([
  { how: 'from all members', reachable: [] },
  { how: 'together with one member', reachable: [0] },
])('holders that are cut off $how stop before their successors begin', { timeout: 600_000 }, async ({ reachable }) => {
  const { network, faults, otherProxy, vaults, job } = await startMachines();
  for (const member of reachable) await faults['cut off'](member);
  const kept = reachable.map((member) => network.restUrl(member));
  for (const link of network.clientLinks()) {
    if (!kept.includes(`http://127.0.0.1:${link.port}`)) link.set({ kind: 'silent' });
  }
  const hasSteppedDown = async () =>
    (await call(vaults.first.url, 'GET', '/v1/sys/health')).status !== 200 || undefined;
  const cutAtMs = performance.now();
  const secondsUntil = (event: Promise<unknown>) => event.then(() => Math.round(performance.now() - cutAtMs) / 1_000);
  const [jobStops, vaultStops, nextJobBegins, nextVaultBegins] = await Promise.all([
    secondsUntil(job.reports('stopped')),
    secondsUntil(waitFor(hasSteppedDown, { timeoutMs, everyMs: 250, what: 'the old Vault to step down' })),
    secondsUntil(untilJobBegins(otherProxy.url)),
    secondsUntil(vaults.second.becomes('active')),
  ]);
  console.log('Seconds after the cut:', { jobStops, vaultStops, nextJobBegins, nextVaultBegins });
  expect(jobStops).toBeLessThan(nextJobBegins);
  expect(vaultStops).toBeLessThan(nextVaultBegins);
  expect((await call(vaults.first.url, 'GET', '/v1/secret/db', undefined, vaults.asRoot)).body.data).toBeUndefined();
  network.heal();
});

test.skipIf(isSkipped)(
  'holders keep their locks while each member resets its connections, hangs, and is drained and restarted',
  { timeout: 900_000 },
  async () => {
    const { cluster, network, faults, start, asAdmin, proxy, otherProxy, vaults, job } = await startMachines();
    const locks = () =>
      Promise.all(
        ['job/.lock', 'vault/core/lock'].map(async (key) => (await call(otherProxy.url, 'GET', `/v1/kv/${key}`)).body),
      );
    const held = await locks();
    expect(held).toMatchObject(Array(2).fill([{ Session: expect.any(String) }]));
    const drained = async (member: number) => {
      expect((await asAdmin(member, `/v1/cluster/drained/${cluster.members[member]?.id}`)).status).toBeLessThan(300);
      return () => cluster.kill(member, 'SIGTERM').then(() => start(member));
    };
    /** The proxy sees the same when a member crashes. */
    const reset = async (member: number) => {
      network
        .clientLinks()
        .find(({ port }) => network.restUrl(member).endsWith(`:${port}`))
        ?.set({ kind: 'refusing' });
      return () => network.heal();
    };

    // Each fault hits every member in turn, so it hits the leader and each blocking query at least once.
    for (const [name, begin] of Object.entries({ reset, paused: faults.paused, drained })) {
      for (const member of members) {
        const end = await begin(member);
        await proxy.marks(member, 'DOWN');
        await end();
        await cluster.ready();
        await Promise.all([proxy.marks(member, 'UP'), otherProxy.marks(member, 'UP')]);
        const { status } = await call(vaults.first.url, 'GET', '/v1/sys/health');
        expect([await locks(), job.has('stopped'), status], `member ${member} was ${name}`).toEqual([held, false, 200]);
      }
    }
  },
);
