import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFailed, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';

/** These programs need up to a minute for one step, and several minutes on a busy machine. */
export const timeoutMs = 180_000;

/**
 * Returns whether a test must be skipped because a file of its program is missing.
 * @throws if a program is missing and `TEST_TOOLS_REQUIRED` is set
 */
export function isMissing(paths: readonly string[], howToInstall: string): boolean {
  if (paths.every((path) => existsSync(path))) return false;
  if (process.env.TEST_TOOLS_REQUIRED) throw new Error(`A program of this test is missing. ${howToInstall}`);
  return true;
}

/** Starts three members, which run until the test ends. */
export async function startMembers(options: { readonly manual?: boolean } = {}): Promise<Cluster> {
  const cluster = await Cluster.start({ hasDefaultTimers: true, ...options });
  onTestFinished(() => cluster.stop());
  return cluster;
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-program-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

/** Starts a program that gets SIGTERM when the test ends. If the test fails, the end of its output is printed. */
export function startProgram(path: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const child = spawn(path, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (text) => {
      output = (output + text).slice(-6_000);
    });
  }
  onTestFailed(() => console.error(`${path} ${args.join(' ')}:\n${output}`));
  onTestFinished(async () => {
    if (child.kill('SIGTERM')) await once(child, 'exit');
  });
  return child;
}

/** These options save most of the CPU time that a JVM needs to start. */
export const jvmOptions = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx256m'];
