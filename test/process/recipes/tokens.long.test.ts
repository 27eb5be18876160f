import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { fastProgram } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';
import { blocksIn, sectionOf } from './pages.ts';
import { startSecuredMember } from './secured-member.ts';

test('a running service survives the steps of "Replace a token" in docs/access.md', async () => {
  const { url, directory, shell } = await startSecuredMember({ MANIFEST_HEARTBEAT_INTERVAL: '1' });
  await shell('chora-manifest token create billing --write billing > token');
  const env = {
    ...noInstallation,
    PATH: process.env.PATH,
    MANIFEST_URL: url,
    MANIFEST_CA_FILE: 'ca.pem',
    MANIFEST_AUTH_TOKEN_FILE: 'token',
  };
  const register = 'register billing --version 1.0.0 --interface CLI=billing --keep-alive -- sleep 300'.split(' ');
  const service = spawn(process.execPath, [fastProgram(), ...register], { cwd: directory, env, stdio: 'ignore' });
  onTestFinished(() => void service.kill('SIGTERM'));
  const steps = sectionOf('access.md', 'Replace a token');
  const [create, replace, list = '', remove = ''] = blocksIn(steps, 'sh');
  const isUsed = (name: string) =>
    waitFor(async () => new RegExp(`^${name} .*Z$`, 'm').test(await shell(list)) || undefined, {
      timeoutMs: 60_000,
      everyMs: 500,
      what: `a time in LAST USED of ${name}`,
    });

  await isUsed('billing');
  await shell(`${create}${replace}`);
  await isUsed('billing-2');
  await shell(remove);

  // The service can deregister only if it has a valid token.
  expect(await shell('chora-manifest list')).toContain('billing');
  service.kill('SIGTERM');
  await once(service, 'exit');
  expect(await shell('chora-manifest list')).not.toContain('billing');
});
