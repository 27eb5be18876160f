import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../cluster.ts';
import { call } from '../rest.ts';
import { toolPath } from '../tools.ts';
import { waitFor } from '../wait-for.ts';
import { isMissing, startMembers, startProgram, temporaryDirectory, timeoutMs } from './program.ts';

const vault = toolPath('vault');
const isSkipped = isMissing([vault], 'Install vault from conda-forge, and set TEST_TOOLS to its directory.');

/** These are the statuses of `sys/health`. */
const states = { active: 200, standby: 429, new: 501, sealed: 503 };

async function startVault(memberUrl: string) {
  const [port, clusterPort] = await freePorts(2);
  const [url, directory] = [`http://127.0.0.1:${port}`, temporaryDirectory()];
  const configuration = {
    storage: { consul: { address: new URL(memberUrl).host } },
    listener: { tcp: { address: `127.0.0.1:${port}`, cluster_address: `127.0.0.1:${clusterPort}`, tls_disable: true } },
    api_addr: url,
    cluster_addr: `https://127.0.0.1:${clusterPort}`,
    disable_mlock: true,
  };
  const file = join(directory, 'vault.json');
  writeFileSync(file, JSON.stringify(configuration));
  const child = startProgram(vault, ['server', `-config=${file}`], { env: { HOME: directory } });
  const becomes = (state: keyof typeof states) =>
    waitFor(async () => (await call(url, 'GET', '/v1/sys/health')).status === states[state] || undefined, {
      timeoutMs,
      everyMs: 250,
      what: `Vault to be ${state}`,
    });
  return { url, port, child, becomes };
}

test.skipIf(isSkipped)('Vault stores its secrets in Manifest, and its standby takes over', async () => {
  const cluster = await startMembers();
  const first = await startVault(cluster.url(0));
  await first.becomes('new');
  const shares = { secret_shares: 1, secret_threshold: 1 };
  const { keys, root_token } = (await call(first.url, 'PUT', '/v1/sys/init', shares, { timeoutMs })).body;
  const unseal = (url: string) => call(url, 'PUT', '/v1/sys/unseal', { key: keys[0] }, { timeoutMs });
  const asRoot = { headers: { 'x-vault-token': root_token }, timeoutMs };
  await unseal(first.url);
  await first.becomes('active');
  expect((await call(first.url, 'POST', '/v1/sys/mounts/secret', { type: 'kv' }, asRoot)).status).toBe(204);
  expect((await call(first.url, 'PUT', '/v1/secret/db', { password: 'blue' }, asRoot)).status).toBe(204);

  const second = await startVault(cluster.url(1));
  await second.becomes('sealed');
  await unseal(second.url);
  await second.becomes('standby');
  const activePorts = async () => {
    const { body } = await call(cluster.url(2), 'GET', '/v1/health/service/vault?passing&tag=active');
    return body.map(({ Service }: { Service: { Port: number } }) => Service.Port);
  };
  await expect.poll(activePorts).toEqual([first.port]);

  first.child.kill('SIGKILL');
  await second.becomes('active');
  expect((await call(second.url, 'GET', '/v1/secret/db', undefined, asRoot)).body.data).toEqual({ password: 'blue' });
  await expect.poll(activePorts).toEqual([second.port]);
});
