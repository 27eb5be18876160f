import { expect, test } from 'vitest';
import { call } from '../../harness/rest.ts';
import { isMissing, startMembers } from './program.ts';
import { startVaults, vault } from './vault.ts';

const isSkipped = isMissing([vault], 'Install vault from conda-forge, and set TEST_TOOLS to its directory.');

test.skipIf(isSkipped)('Vault stores its secrets in Manifest, and its standby takes over', async () => {
  const cluster = await startMembers();
  const { first, second, asRoot } = await startVaults(cluster.url(0), cluster.url(1));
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
