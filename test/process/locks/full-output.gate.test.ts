import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, existsSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../agent/forward/bench.ts';
import { Cluster } from '../../harness/cluster.ts';

/** Runs a command whose output goes to a pipe that nobody reads, and fills that pipe when its child has started. */
async function startWithFullOutput(words: readonly string[]) {
  const [pipe = '', started = ''] = ['output', 'started'].map((name) => join(temporaryDirectory(), name));
  execFileSync('mkfifo', [pipe]);
  const filler = openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK);
  const output = openSync(pipe, 'w');
  const child = ['sh', '-c', 'trap "exit 7" TERM; touch "$0"; while kill -0 $PPID; do sleep 0.1; done', started];
  const command = spawn(process.execPath, ['bin/chora-manifest.js', ...words, '--', ...child], {
    stdio: ['ignore', output, output],
  });
  onTestFinished(() => {
    command.kill('SIGKILL');
    for (const each of [filler, output]) closeSync(each);
  });
  await expect.poll(() => existsSync(started)).toBe(true);
  expect(() => {
    for (;;) writeSync(filler, 'x');
  }).toThrow('EAGAIN');
  return command;
}

test('"lock" and "register --keep-alive" end with the exit code of their child, although their output is full', async () => {
  const cluster = await Cluster.start({ nodes: 1 });
  onTestFinished(() => cluster.stop());
  const url = ['--url', cluster.url(0)];
  const commands = await Promise.all([
    startWithFullOutput(['lock', 'report', ...url]),
    startWithFullOutput(['register', 'web', '--version', '1.0.0', '--interface', 'CLI=web', '--keep-alive', ...url]),
  ]);
  // Both commands report that they cannot reach the registry when they stop.
  await cluster.stop();
  const ends = commands.map((command) => once(command, 'exit'));
  for (const command of commands) command.kill('SIGTERM');
  expect((await Promise.all(ends)).map(([code]) => code)).toEqual([7, 7]);
});
