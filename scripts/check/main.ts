/** `npm run check`: checks the format and the types, and runs the tests that lie nearest to the changed files. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { listChangedFiles, listTestFiles } from './changed-files.ts';
import { nearbyTests, pythonTests, slowTests } from './nearby-tests.ts';

async function passes(program: string, parameters: readonly string[], shell = false): Promise<boolean> {
  const [code] = await once(spawn(program, parameters, { stdio: 'inherit', shell }), 'close');
  return code === 0;
}

const changed = listChangedFiles('.');
const nearby = nearbyTests(changed, listTestFiles('.'));

const needingBuild = nearby.filter((test) => /^test\/(process|ui)\//.test(test) && !pythonTests.includes(test));
const seconds = JSON.parse(readFileSync('test/durations/seconds.json', 'utf8'));
const slow = slowTests(changed, nearby, seconds).filter((test) => !needingBuild.includes(test));
const tests = nearby.filter((test) => !slow.includes(test));
const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--mode=quick'];

// The type check uses one core, and the tests wait for much of their time, so the two run side by side.
const results = await Promise.all([
  passes('npm run --silent lint && npm run --silent typecheck', [], true),
  passes(process.execPath, [...vitest, ...tests]),
]);
if (needingBuild.length > 0) {
  const folders = [...new Set(needingBuild.map((test) => test.split('/', 2).join('/')))].join(' and ');
  console.log(`The tests in ${folders} did not run. To run one, use "npm run build" and "npx vitest run FILE".`);
}
if (slow.length > 0)
  console.log(`These slow tests did not run. To run one, use "npx vitest run FILE":\n${slow.join('\n')}`);
process.exitCode = results.every(Boolean) ? 0 : 1;
