import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fastProgram, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

function isRunning(processId: number): boolean {
  try {
    return process.kill(processId, 0);
  } catch {
    return false;
  }
}

test('dev --regions prints the commands for a failover, restarts a sync, and stops its syncs', async () => {
  // The second region is 1,000 ports higher, in another test's range. So both regions use ports below all ranges.
  const port = 12_000 + (((await freePorts(1))[0] ?? 0) % 6_000);
  const place = {
    cwd: mkdtempSync(join(tmpdir(), 'manifest-regions-')),
    env: { ...noInstallation, PATH: process.env.PATH ?? '' },
  };
  const flags = ['--regions', '2', '--nodes', '1', '--base-port', `${port}`];
  const dev = spawn(process.execPath, [fastProgram(), 'dev', ...flags], place);
  const exited = once(dev, 'exit');
  const stop = () => {
    dev.kill('SIGTERM');
    return exited;
  };
  onTestFinished(async () => {
    await stop();
    rmSync(place.cwd, { recursive: true, force: true });
  });
  let out = '';
  dev.stdout.on('data', (part) => {
    out += part;
  });
  const printed = (pattern: RegExp) =>
    waitFor(() => pattern.exec(out) ?? undefined, { timeoutMs: 60_000, what: String(pattern) });
  await printed(/The data is kept/);
  const [, follower] = await printed(/us: the sync of eu started \(process (\d+)/);
  process.kill(Number(follower), 'SIGKILL');

  const commands = out.match(/(?<=npx chora-manifest ).*/g) ?? [];
  const run = (at: number) =>
    `${execFileSync(process.execPath, [fastProgram(), ...`${commands[at]}`.split(' ')], place)}`;
  run(0);
  run(1);
  const hasCopy = async () =>
    (await call(`http://127.0.0.1:${port}`, 'GET', '/v1/services/hello?datacenter=us')).status === 200 || undefined;
  await waitFor(hasCopy, { timeoutMs: 30_000, what: 'the copy' });
  expect(run(2)).not.toContain('us-us1');
  run(3);
  expect(run(4)).toContain('us-us1');

  const [, restarted] = await printed(/us: the sync of eu restarted \(process (\d+)/);
  expect(await stop()).toEqual([0, null]);
  expect(isRunning(Number(restarted))).toBe(false);
});
