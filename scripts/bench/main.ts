import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, CommanderError, InvalidArgumentError } from 'commander';
import { latestRelease, latestReleasedVersion } from '../../test/harness/released-programs.ts';
import { isInstalled } from './load/run-program.ts';
import { etcdAt, nodeAt } from './machine.ts';
import { type CpuProfile, sharesOf } from './report/profile.ts';
import { cellsOf, plainTable, withRatiosToPrevious } from './report/table.ts';
import { writeReport } from './report/write-report.ts';
import type { ScenarioResult } from './results.ts';
import { runBench } from './run-bench.ts';
import type { StageSettings } from './scenario.ts';
import { allScenarios, knownScenarios, scenariosNamed, usualScenarios } from './scenarios/all.ts';
import { usualSettleMs } from './scenarios/ordinary.ts';

const exitCodes = { done: 0, failed: 1, badInput: 64, interrupted: 130 };

const usualSettings: StageSettings = { rounds: 3, durationMs: 2_000, warmUpMs: 500 };

const furtherScenarios = allScenarios.filter((scenario) => !usualScenarios.includes(scenario));

interface Flags {
  readonly all?: boolean;
  readonly node?: string;
  readonly otherEtcd?: string;
  readonly previous?: string;
  readonly only?: readonly string[];
  readonly rounds?: number;
  readonly seconds?: number;
  readonly settle?: number;
  readonly etcd?: string | false;
  readonly mainCases?: boolean;
  readonly dir: string;
  readonly json?: string;
  readonly cpuProfile?: string;
  readonly list?: boolean;
  readonly report?: readonly string[];
}

function commandLine(): Command {
  return new Command('npm run bench --')
    .description(
      'Measures a cluster of this project and one of etcd, with real processes on a real disk, one after the other in turn.',
    )
    .option('--all', `also the scenarios ${furtherScenarios.map(({ name }) => name).join(', ')}`)
    .option('--node <BINARY>', 'also measure lists with this other version of Node.js')
    .option('--etcd <BINARY>', 'measure this etcd instead of the one on the PATH')
    .option(
      '--other-etcd <BINARY>',
      'also measure this etcd in lookups, heartbeats, registrations, ordinary, restart, leader-killed and handover',
    )
    .option('--previous <PROGRAM>', 'bin/chora-manifest.js of the latest release, to measure beside this one')
    .option('--only <NAMES>', 'only these scenarios, with commas between them', (text: string) => text.split(','))
    .option('--main-cases', 'omit the further cases of lookups, heartbeats, registrations and fleet')
    .option('--rounds <COUNT>', `repeat each measurement so often (default: ${usualSettings.rounds})`, count)
    .option('--seconds <SECONDS>', `length of one measurement (default: ${usualSettings.durationMs / 1_000})`, count)
    .option(
      '--settle <SECONDS>',
      `how long ordinary runs each load before it measures (default: ${usualSettleMs / 1_000})`,
      count,
    )
    .option('--no-etcd', 'measure this project only; also when etcd is not installed')
    .option('--dir <DIRECTORY>', 'keep the data in here while it runs; must be on a disk', tmpdir())
    .option('--json <FILE>', 'write all results to this file, after each scenario')
    .option(
      '--cpu-profile <DIRECTORY>',
      'let every member leave a CPU profile here, and show where the time went; costs some speed',
    )
    .option(
      '--report <FILES...>',
      'measure nothing: write the results of --json into scripts/bench/RESULTS.md, docs/performance.md and the README; figures that the results lack stay, with their build and date',
    )
    .option('--list', 'name the scenarios and end')
    .exitOverride()
    .addHelpText(
      'after',
      `
Scenarios:
${knownScenarios.map(({ name, title }) => `  ${name.padEnd(18)} ${title}`).join('\n')}

Asks with wrk and h2load when they are on the PATH (Debian: wrk, nghttp2-client), otherwise with generators of its own, which cost
more. Compares with etcd when it is on the PATH. The scenario sync needs etcd, and kube-apiserver
(conda-forge: kubernetes-server) in the directory that TEST_TOOLS names. The scenario million runs only if --only names it.

All members run on the Node.js that runs the benchmark. scripts/bench/RESULTS.md says how to get the Node.js of the packages,
and how to build etcd 3.7. For --previous, build the release ${latestReleasedVersion}:
  $ git worktree add ../previous ${latestRelease.slice(0, 9)} && cd ../previous && npm ci && npm run build

Examples:
  $ npm run bench -- --etcd /tmp/etcd/etcd --json results.json && npm run bench -- --report results.json
  $ npm run bench -- --only lookups,restart --rounds 7 --previous ../previous/bin/chora-manifest.js
  $ npm run bench -- --only registrations --no-etcd --cpu-profile profiles

Exit codes: ${exitCodes.done} done, ${exitCodes.failed} a scenario failed, ${exitCodes.badInput} bad input, ${exitCodes.interrupted} interrupted.`,
    );
}

function count(text: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1) throw new InvalidArgumentError('It must be a whole number above 0.');
  return value;
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function show({ title, seconds, measured, error }: ScenarioResult): void {
  say(`\n${title} (${seconds.toFixed(0)} s)`);
  if (error !== undefined) say(`FAILED: ${error}`);
  if (measured) say(plainTable(cellsOf(withRatiosToPrevious(measured))));
  say('');
}

function profilesIn(directory: string): string[] {
  return readdirSync(directory).filter((file) => file.endsWith('.cpuprofile'));
}

/** Where the members' time went, in the profiles that were not there before. */
function showProfiles(directory: string, before: readonly string[]): void {
  const files = profilesIn(directory).filter((file) => !before.includes(file));
  const profiles = files.map((file) => JSON.parse(readFileSync(join(directory, file), 'utf8')) as CpuProfile);
  const { parts, functions } = sharesOf(profiles);
  for (const [title, shares] of [
    ['part', parts],
    ['function', functions],
  ] as const) {
    say(`CPU time of ${files.length} members by ${title}:`);
    for (const { what, share } of shares.slice(0, 20)) say(`${(share * 100).toFixed(1).padStart(6)} %  ${what}`);
  }
}

function report(resultsFiles: readonly string[]): number {
  try {
    for (const file of writeReport(resultsFiles)) say(file);
    return exitCodes.done;
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    return exitCodes.badInput;
  }
}

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
async function main(parameters: readonly string[]): Promise<number> {
  const program = commandLine();
  try {
    program.parse([...parameters], { from: 'user' });
  } catch (error) {
    return error instanceof CommanderError && error.exitCode === 0 ? exitCodes.done : exitCodes.badInput;
  }
  const flags = program.opts<Flags>();
  if (flags.list) {
    for (const { name, title } of knownScenarios) say(`${name.padEnd(18)} ${title}`);
    return exitCodes.done;
  }
  if (flags.report !== undefined) return report(flags.report);
  const settings = {
    ...usualSettings,
    previous: flags.previous,
    mainCases: flags.mainCases,
    rounds: flags.rounds ?? usualSettings.rounds,
    durationMs: flags.seconds === undefined ? usualSettings.durationMs : flags.seconds * 1_000,
    settleMs: flags.settle && flags.settle * 1_000,
  };
  const interrupted = new AbortController();
  // A second signal ends the program at once, and leaves processes and directories behind.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort());
  const etcd = flags.etcd ?? (isInstalled('etcd') && 'etcd');
  if (flags.etcd === undefined && !etcd)
    say('etcd is not on the PATH, so it is not measured. scripts/bench/RESULTS.md says how to build etcd 3.7.');
  try {
    // A mistake in a name is to show before the work, not behind it.
    if (flags.json !== undefined) writeFileSync(flags.json, '');
    if (flags.cpuProfile !== undefined) mkdirSync(flags.cpuProfile, { recursive: true });
    const profilesBefore = flags.cpuProfile === undefined ? [] : profilesIn(flags.cpuProfile);
    const results = await runBench({
      scenarios: flags.only ? scenariosNamed(flags.only) : flags.all ? allScenarios : usualScenarios,
      nodes: [process.execPath, ...(flags.node === undefined ? [] : [flags.node])].map(nodeAt),
      settings,
      etcds: [...(etcd ? [etcd] : []), ...(flags.otherEtcd === undefined ? [] : [flags.otherEtcd])].map(etcdAt),
      parentDirectory: flags.dir,
      cpuProfileDirectory: flags.cpuProfile,
      signal: interrupted.signal,
      say,
      finished(result, soFar) {
        show(result);
        if (flags.json !== undefined) writeFileSync(flags.json, `${JSON.stringify(soFar, null, 2)}\n`);
      },
    });
    if (flags.cpuProfile !== undefined) showProfiles(flags.cpuProfile, profilesBefore);
    return results.scenarios.some(({ error }) => error !== undefined) ? exitCodes.failed : exitCodes.done;
  } catch (error) {
    if (interrupted.signal.aborted) return exitCodes.interrupted;
    process.stderr.write(`${(error as Error).message} See --help.\n`);
    return exitCodes.badInput;
  }
}

process.exitCode = await main(process.argv.slice(2));
