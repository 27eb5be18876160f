/** Runs Vault and `consul lock` on two machines with their default settings, and cuts off the machine of the holders. */

import { expect, test } from 'vitest';
import { consulProgram } from '../consul/real-consul.ts';
import { vault } from '../programs/vault.ts';
import { manifest, registries } from './registries.ts';
import { cannotRun, keepLooking, type Machine, Site, stopwatch, until } from './site.ts';

/** These are the statuses of `sys/health`. */
const states = { active: 200, standby: 429, new: 501, sealed: 503 };

function startVault({ host }: Machine) {
  const file = host.write('vault.json', {
    storage: { consul: {} },
    listener: { tcp: { address: '0.0.0.0:8200', tls_disable: true } },
    api_addr: `http://${host.address}:8200`,
    disable_mlock: true,
  });
  host.start([vault, 'server', `-config=${file}`]);
  const url = 'http://127.0.0.1:8200/v1/sys';
  const status = async () => (await host.request('GET', `${url}/health`)).status;
  /** An active Vault answers this request from its memory. While it steps down, the request hangs. */
  const serves = (token: string) =>
    host.run('curl', '--fail', '-s', '-m', '2', '-H', `X-Vault-Token: ${token}`, `${url}/mounts`).then(
      (text) => text.includes('cubbyhole'),
      () => false,
    );
  return {
    status,
    serves,
    put: async (path: string, body: object) => JSON.parse((await host.request('PUT', `${url}/${path}`, body, 60)).text),
    becomes: (state: keyof typeof states) =>
      until(`Vault on ${host.name} to be ${state}`, async () => (await status()) === states[state]),
  };
}

function startJob({ host }: Machine) {
  const command = 'trap "echo job stopped; exit" TERM; echo job began; while :; do sleep 0.1; done';
  const job = host.start([consulProgram, 'lock', 'job', command]);
  const has = (word: 'began' | 'stopped') => job.output.includes(`job ${word}`);
  return { has, reports: (word: 'began' | 'stopped') => until(`the job to report "${word}"`, () => has(word)) };
}

test.skipIf(cannotRun('vault')).for(registries)(
  'with $name, the holders on a machine that is cut off stop, and their successors begin',
  { timeout: 600_000 },
  async (registry) => {
    const site = await Site.start(registry);
    const [first, second] = await Promise.all([site.addMachine('vault-1'), site.addMachine('vault-2')]);
    const [oldVault, nextVault, oldJob] = [startVault(first), startVault(second), startJob(first)];
    await oldVault.becomes('new');
    const { keys, root_token } = await oldVault.put('init', { secret_shares: 1, secret_threshold: 1 });
    await oldVault.put('unseal', { key: keys[0] });
    await oldVault.becomes('active');
    await nextVault.becomes('sealed');
    await nextVault.put('unseal', { key: keys[0] });
    await nextVault.becomes('standby');
    await oldJob.reports('began');
    const nextJob = startJob(second);
    await second.resolves('active.vault.service.consul', first);
    expect([oldJob.has('stopped'), nextJob.has('began'), await oldVault.serves(root_token)]).toEqual([
      false,
      false,
      true,
    ]);

    await site.network.cut(first.host);
    const secondsUntil = stopwatch();
    // The last response counts, and not the first failure, because the old Vault could pause and then serve again.
    const servedAt = keepLooking(async () =>
      (await oldVault.serves(root_token)) ? secondsUntil(Promise.resolve()) : 0,
    );
    const [jobStops, nextJobBegins, nextVaultBegins] = await Promise.all([
      secondsUntil(oldJob.reports('stopped')),
      secondsUntil(nextJob.reports('began')),
      secondsUntil(nextVault.becomes('active')),
      until('the old Vault to step down', async () => (await oldVault.status()) !== states.active),
    ]);
    await servedAt.more(2);
    await servedAt.stop();
    const vaultStops = Math.max(...servedAt.results);
    console.log(`${registry.name}, seconds after the cut:`, { jobStops, vaultStops, nextJobBegins, nextVaultBegins });
    // Consul does not promise this order, and both of its holders can stop too late.
    if (registry === manifest) {
      expect(jobStops).toBeLessThan(nextJobBegins);
      expect(vaultStops).toBeLessThan(nextVaultBegins);
    }

    await site.network.reconnect(first.host);
    await oldVault.becomes('standby');
    await first.resolves('active.vault.service.consul', second);
    await second.resolves('standby.vault.service.consul', first);
  },
);
