import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { projectDirectory } from '../harness/python.ts';

test('client caches equal the registry through a quiet hour with failovers and a total loss', async () => {
  // As a program it needs a third less CPU time than with the module loader of Vitest.
  const command = ['scripts/client-hours.ts', '1', '1'];
  const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: projectDirectory });
  const counts = JSON.parse(/^every cache was right (\{.*\})/m.exec(stdout)?.[1] ?? '{}');
  expect(counts).toMatchObject({ totalLosses: 1 });
  expect(counts.checks).toBeGreaterThan(3);
}, 600_000);
