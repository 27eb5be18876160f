import { appendFileSync, writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { errorText } from '../../src/shared/base/text/error-text.ts';
import { type Load, loads } from './loads.ts';
import { heapOption, Processes, smallBounds } from './processes.ts';
import { allowedFailureShare, compareThirds, hasWorked, type Sample, type Tally, tolerances } from './verdict.ts';
import { World } from './world.ts';

const usage = `Uses ever new names over all interfaces, and checks that memory, open files and disk use level off. Runs on Linux.

npm run tool -- soak [--minutes 60] [--json FILE]

--minutes  length of the run, at least 1.5. Bounded stores fill for 20 minutes, so a run of less than 60 can report growth
--json     file that gets each sample as a line of JSON during the run, and the verdict as its last line

Exit codes: 0 everything levels off   1 something grows, or a load or a process has failed   2 invalid options`;

const sampleEverySeconds = 30;

/** A load begins no further round while the rounds of this many seconds are unfinished. */
const maxBacklogSeconds = 60;

function readOptions(): { readonly runSeconds: number; readonly json: string | undefined } {
  try {
    const { values } = parseArgs({
      options: { minutes: { type: 'string', default: '60' }, json: { type: 'string' }, help: { type: 'boolean' } },
    });
    if (values.help) {
      console.log(usage);
      process.exit(0);
    }
    const runSeconds = 60 * Number(values.minutes);
    if (!Number.isFinite(runSeconds) || runSeconds < 3 * sampleEverySeconds) {
      throw new Error(`--minutes must be a number of at least 1.5, not "${values.minutes}"`);
    }
    if (values.json) writeFileSync(values.json, '');
    return { runSeconds, json: values.json };
  } catch (error) {
    console.error(`error: ${errorText(error)}\n\n${usage}`);
    process.exit(2);
  }
}

const { runSeconds, json } = readOptions();

function record(line: object): void {
  if (json) appendFileSync(json, `${JSON.stringify(line)}\n`);
}

/** Begins rounds at a fixed rate until the signal aborts, and then waits for the unfinished ones. */
async function keepRunning({ perSecond, run }: Load, world: World, signal: AbortSignal): Promise<Tally> {
  const tally: Tally = { succeeded: 0, failed: 0 };
  const rounds = new Set<Promise<void>>();
  const fail = (error: unknown): void => {
    tally.lastError = errorText(error);
    if (++tally.failed <= 3) console.log(`${run.name} has failed: ${tally.lastError}`);
  };
  const begin = (): void => {
    const round: Promise<void> = run(world)
      .then(() => void tally.succeeded++, fail)
      .finally(() => rounds.delete(round));
    rounds.add(round);
  };
  // A random start keeps the loads with the same rate from beginning their rounds together.
  const everyMs = 1_000 / perSecond;
  for (let dueMs = performance.now() + Math.random() * everyMs; ; dueMs += everyMs) {
    await setTimeout(Math.max(0, dueMs - performance.now()));
    if (signal.aborted) break;
    if (rounds.size < perSecond * maxBacklogSeconds) begin();
    else fail(new Error('Too many earlier rounds are unfinished.'));
  }
  await Promise.race([Promise.all(rounds), setTimeout(1_000 * maxBacklogSeconds)]);
  for (const _ of rounds) fail(new Error('A round has not ended.'));
  return tally;
}

async function takeSamples(processes: Processes): Promise<Sample[]> {
  const samples: Sample[] = [];
  const startMs = performance.now();
  for (let seconds = sampleEverySeconds; seconds <= runSeconds; seconds += sampleEverySeconds) {
    await setTimeout(Math.max(0, startMs + 1_000 * seconds - performance.now()));
    const taken = await processes.sample(seconds);
    for (const sample of taken) record(sample);
    samples.push(...taken);
    const memory = taken.map((each) => `${each.process}: ${each.heapMiB} + ${each.externalMiB}`);
    console.log(`${seconds} s, MiB in the heap + outside it: ${memory.join(', ')}`);
  }
  return samples;
}

function printTable(rows: readonly (readonly (string | number)[])[]): void {
  const texts = rows.map((row) => row.map((cell) => (typeof cell === 'number' ? String(+cell.toFixed(1)) : cell)));
  const widthOf = (column: number): number => Math.max(...texts.map((row) => row[column]?.length ?? 0));
  const lines = texts.map((row) => row.map((text, column) => text.padEnd(widthOf(column))).join('  '));
  console.log(`\n${lines.map((line) => line.trimEnd()).join('\n')}`);
}

/** @returns whether the run has passed */
function report(samples: readonly Sample[], tallies: Readonly<Record<string, Tally>>): boolean {
  const comparisons = compareThirds(samples, runSeconds);
  printTable([
    ['load', 'succeeded', 'failed', 'verdict'],
    ...Object.entries(tallies).map(([name, tally]) => [
      name,
      tally.succeeded,
      tally.failed,
      hasWorked(tally) ? 'worked' : `failed: ${tally.lastError ?? 'no round has ended'}`,
    ]),
  ]);
  printTable([
    ['process', 'measure', 'middle third', 'last third', 'allowed', 'verdict'],
    ...comparisons.map((each) => [each.process, each.measure, each.middle, each.last, each.allowed, each.verdict]),
  ]);
  const problems = [
    ...Object.entries(tallies).flatMap(([name, tally]) => (hasWorked(tally) ? [] : `the load ${name} has failed`)),
    ...comparisons.flatMap(({ process, measure, verdict }) =>
      verdict === 'level' ? [] : `${measure} of ${process}: ${verdict}`,
    ),
  ];
  record({ passed: problems.length === 0, loads: tallies, comparisons });
  console.log(
    problems.length === 0 ? '\nEverything levels off.' : `\nThe soak has failed:\n  ${problems.join('\n  ')}`,
  );
  if (runSeconds < 3_600) console.log('In a run of less than 60 minutes, bounded stores can still be filling.');
  return problems.length === 0;
}

function printSettings(): void {
  const bounds = Object.entries(smallBounds).map(([name, value]) => `${name}=${value}`);
  const allowed = Object.entries(tolerances).map(([name, each]) => `${name} ${100 * each.share} % + ${each.amount}`);
  console.log(`The soak runs for ${runSeconds / 60} minutes, with ${heapOption} ${bounds.join(' ')}.`);
  console.log(`The peaks of the last third may exceed those of the middle third by: ${allowed.join(', ')}.`);
  console.log(`At most ${100 * allowedFailureShare} % of the rounds of each load may fail.`);
}

async function soak(processes: Processes): Promise<boolean> {
  printSettings();
  const world = new World(await processes.start(), processes.engine);
  await world.open();
  const ending = new AbortController();
  const running = loads.map(async (load) => [load.run.name, await keepRunning(load, world, ending.signal)] as const);
  const samples = await takeSamples(processes).finally(() => ending.abort());
  const tallies = Object.fromEntries(await Promise.all(running));
  world.close();
  return report(samples, tallies);
}

const interrupted = new Promise<never>((_, reject) => {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => reject(new Error(`stopped by ${signal}`)));
});
const processes = new Processes();
const hasPassed = await Promise.race([soak(processes), interrupted]).catch((error: unknown) => {
  console.error(`error: ${errorText(error)}`);
  return false;
});
await processes.stop();
process.exit(hasPassed ? 0 : 1);
