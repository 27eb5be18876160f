import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startProgram, temporaryDirectory, timeoutMs } from './program.ts';

export const vault = toolPath('vault');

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

/** Starts an active Vault that has the secret `secret/db`, and its standby. Each URL leads to the registry. */
export async function startVaults(firstUrl: string, secondUrl: string) {
  const first = await startVault(firstUrl);
  await first.becomes('new');
  const shares = { secret_shares: 1, secret_threshold: 1 };
  const { keys, root_token } = (await call(first.url, 'PUT', '/v1/sys/init', shares, { timeoutMs })).body;
  const unseal = (url: string) => call(url, 'PUT', '/v1/sys/unseal', { key: keys[0] }, { timeoutMs });
  const asRoot = { headers: { 'x-vault-token': root_token }, timeoutMs };
  await unseal(first.url);
  await first.becomes('active');
  expect((await call(first.url, 'POST', '/v1/sys/mounts/secret', { type: 'kv' }, asRoot)).status).toBe(204);
  expect((await call(first.url, 'PUT', '/v1/secret/db', { password: 'blue' }, asRoot)).status).toBe(204);

  const second = await startVault(secondUrl);
  await second.becomes('sealed');
  await unseal(second.url);
  await second.becomes('standby');
  return { first, second, asRoot };
}
