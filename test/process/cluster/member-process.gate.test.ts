import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { fastProgram, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** Starts and stops a member, and returns the memory settings with which the kernel says that its process started. */
async function settingsOfMember(env: NodeJS.ProcessEnv, furtherFiles: readonly 'pipe'[] = []): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-member-process-'));
  const [rest, grpc, peer] = await freePorts(3);
  const flags = [`--data-dir=${directory}`, `--rest-port=${rest}`, `--grpc-port=${grpc}`, `--peer-port=${peer}`];
  const child = spawn(process.execPath, [fastProgram(), 'serve', ...flags], {
    env,
    stdio: ['ignore', 'ignore', 'ignore', ...furtherFiles],
  });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(directory, { recursive: true });
  });
  const isReady = async () => (await call(`http://127.0.0.1:${rest}`, 'GET', '/readyz')).status === 200 || undefined;
  await waitFor(isReady, { timeoutMs: 30_000, what: 'the member to be ready' });
  const words = ['cmdline', 'environ'].flatMap((file) =>
    readFileSync(`/proc/${child.pid}/${file}`, 'utf8').split('\0'),
  );
  child.kill('SIGTERM');
  expect(await exited).toEqual([0, null]);
  return words.filter((word) => /semi-space|MALLOC/.test(word));
}

describe.runIf(process.platform === 'linux' && 'execve' in process)(
  'the process of a member',
  { timeout: 60_000 },
  () => {
    test("limits the arenas, and keeps the user's size of the young generation", async () => {
      const settings = await settingsOfMember({ NODE_OPTIONS: '--max-semi-space-size=32' });
      expect(settings).toEqual(['NODE_OPTIONS=--max-semi-space-size=32', 'MALLOC_ARENA_MAX=2']);
    });

    test("keeps the user's number of arenas", async () => {
      expect(await settingsOfMember({ MALLOC_ARENA_MAX: '8' })).toEqual(['MALLOC_ARENA_MAX=8']);
    });

    test('does not start again if that would close an inherited file', async () => {
      expect(await settingsOfMember({}, ['pipe'])).toEqual([]);
    });
  },
);
