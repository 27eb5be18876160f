import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';

test('a chaos run of ten seconds shows its progress, and ends within a minute', async () => {
  // The tool itself is started, because `npm run chaos` would rebuild the program that other tests are running.
  const command = ['test/chaos/main.ts', '--minutes', String(10 / 60), '--seed', 'short'];
  const beganMs = performance.now();
  const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: projectDirectory });
  expect(performance.now() - beganMs).toBeLessThan(60_000);
  expect(stdout).toMatch(
    /mounts a tmpfs.*starting 3 members.*step 1: .*step 1 is over.*checking what the clients saw/s,
  );
  expect(stdout).toMatch(/^no time was left for .*^verdict +passed/ms);
});
