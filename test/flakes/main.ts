/** `npm run tool -- flakes` runs test files many times on a busy machine, and prints how often each test fails. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempDisposableSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { describeRates, type Failure, failuresIn } from './rates.ts';

const exitCodes = { noFailure: 0, failures: 1, badInput: 64 };

const help = `Runs test files many times while other threads keep the cores busy, and prints how often each test fails.

  npm run tool -- flakes [options] FILE…

  --runs COUNT   how often the files run (default 20)
  --load COUNT   the number of busy threads (default: two for each core)
  --help

The tests in test/process/ and test/ui/ need "npm run build" first.

Exit codes: ${exitCodes.noFailure} no run has failed, ${exitCodes.failures} a run has failed, ${exitCodes.badInput} bad input.`;

interface Plan {
  readonly files: readonly string[];
  readonly runs: number;
  readonly load: number;
}

function countOf(option: string, text: string, least: number): number {
  if (/^\d{1,3}$/.test(text) && Number(text) >= least) return Number(text);
  throw new Error(`--${option} must be a whole number from ${least} to 999, and "${text}" is not.`);
}

/** @returns `null` if the user asks for help. @throws Error that says what is wrong with the arguments */
function readPlan(): Plan | null {
  const { values, positionals: files } = parseArgs({
    allowPositionals: true,
    options: {
      runs: { type: 'string', default: '20' },
      load: { type: 'string', default: String(2 * availableParallelism()) },
      help: { type: 'boolean' },
    },
  });
  if (values.help) return null;
  if (files.length === 0) throw new Error('Name at least one test file.');
  const wrong = files.find((file) => !file.endsWith('.test.ts') || !existsSync(file));
  if (wrong !== undefined) throw new Error(`"${wrong}" is no test file. Give its path from the project's folder.`);
  return { files, runs: countOf('runs', values.runs, 1), load: countOf('load', values.load, 0) };
}

async function runOnce(files: readonly string[], reportFile: string): Promise<Failure[]> {
  rmSync(reportFile, { force: true });
  const parameters = ['run', '--reporter=json', '--reporter=dot', `--outputFile.json=${reportFile}`, ...files];
  const vitest = spawn(process.execPath, ['node_modules/vitest/vitest.mjs', ...parameters], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const errors = vitest.stderr.setEncoding('utf8').toArray();
  const [exitCode] = await once(vitest, 'close');
  const failures = existsSync(reportFile) ? failuresIn(JSON.parse(readFileSync(reportFile, 'utf8'))) : [];
  if (exitCode === 0 || failures.length > 0) return failures;
  // Vitest's report omits an unhandled error, and a run that has found no test.
  return [{ test: 'outside the tests', message: (await errors).join('').trim() }];
}

async function measure({ files, runs, load }: Plan): Promise<number> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'manifest-flakes-'));
  // These threads end with the process.
  for (let thread = 0; thread < load; thread++) new Worker('for (;;);', { eval: true }).unref();
  const results: Failure[][] = [];
  while (results.length < runs) {
    const failures = await runOnce(files, join(directory.path, 'report.json'));
    results.push(failures);
    console.error(`Run ${results.length} of ${runs} has ${failures.length > 0 ? 'failed' : 'passed'}.`);
  }
  console.log(describeRates(results));
  return results.flat().length > 0 ? exitCodes.failures : exitCodes.noFailure;
}

function main(): number | Promise<number> {
  try {
    const plan = readPlan();
    if (plan) return measure(plan);
    console.log(help);
    return exitCodes.noFailure;
  } catch (error) {
    console.error(`${(error as Error).message}\nSee --help.`);
    return exitCodes.badInput;
  }
}

process.exitCode = await main();
