/** Log rotation sends SIGUSR1, often to a whole process group. `start-stop.gate.test.ts` has the case of a member. */
import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

/** This preloaded module responds to a second signal, so that a test need not wait to see that no debugger starts. */
const observer = `process.on('SIGUSR2', () => console.log('listeners', process.listenerCount('SIGUSR1')))`;

function start(path: string, parameters: readonly string[]) {
  const child = fork(fileURLToPath(new URL(`../../../${path}`, import.meta.url)), parameters, {
    execArgv: ['--inspect-port=0', '--import', `data:text/javascript,${observer}`],
    env: { ...noInstallation, PATH: process.env.PATH ?? '' },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (output += text));
  const printed = (pattern: RegExp) => waitFor(() => pattern.exec(output)?.[0], { what: `${pattern}` });
  return { child, printed };
}

const untilTitled = ({ pid }: ChildProcess) =>
  waitFor(() => readFileSync(`/proc/${pid}/cmdline`, 'latin1').startsWith('chora-manifest') || undefined, {
    what: 'the child process to start',
  });

async function expectNoDebugger({ child, printed }: ReturnType<typeof start>): Promise<void> {
  child.kill('SIGUSR1');
  child.kill('SIGUSR2');
  expect(await printed(/Debugger listening|listeners \d/)).toBe('listeners 1');
}

test.runIf(process.platform === 'linux').each([
  ['dist/shared/probes/probe-main.js', '{"allowed":[],"only":[]}'],
  ['dist/cli/lock/watchdog-main.js', 'marker'],
])('the child process %s ignores SIGUSR1', async (path, parameter) => {
  const started = start(path, [parameter]);
  await untilTitled(started.child);
  await expectNoDebugger(started);
});

test.skipIf(process.platform === 'win32')('a command that is no member ignores SIGUSR1', async () => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  await call(registry.url, 'POST', '/v1/services', registration('shop', 'one'));
  const started = start('bin/chora-manifest.js', ['watch', '--initial', '--url', registry.url]);
  await started.printed(/shop/);
  await expectNoDebugger(started);
});
