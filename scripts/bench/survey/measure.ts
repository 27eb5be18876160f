import { setTimeout } from 'node:timers/promises';
import { Agent } from 'undici';
import { median } from '../percentiles.ts';
import { cpuMsAtRest, ownCpuMs } from '../process-usage.ts';
import { check, type Round, type Row } from './row.ts';
import { register } from './seeding.ts';
import type { Target } from './target.ts';

export interface Cost {
  /** The median CPU time of one request. */
  readonly ms: number;
  /** The length of the response, in characters. */
  readonly length: number;
}

/** A slow row is measured this many times, however long that takes. */
const fewestSamples = 3;

/** A fast row leaves the rest of its time to the warm-up. */
const mostSamples = 21;

/** A read is warmed up this often after each change, because a change takes longer than most reads. */
const readsPerChange = 10;

const roundLimitMs = 60_000;

let rounds = 0;

/**
 * Repeats a row until it has used about the given CPU time, most of it as a warm-up in which V8 compiles the code. Each
 * measured request follows a change of an unrelated instance, and begins only when the work on that change has ended.
 * @throws if a response is wrong
 */
export async function measure(target: Target, row: Row, budgetMs: number): Promise<Cost> {
  const pids = [...target.pids, ...((await row.helpers?.(target)) ?? [])];
  const [measured, others] = [new Agent(), new Agent()];
  const usedMs = async () => (await cpuMsAtRest(pids)) + ownCpuMs();
  /** Runs one round. `send` stands for the row's own request, and returns the text of its response. */
  const play = async (send: (round: Round) => Promise<string>): Promise<void> => {
    const round = { target, at: target, connections: others, n: ++rounds, made: '' };
    const undoings: (() => Promise<unknown>)[] = [];
    const run = async (step: Row | undefined): Promise<string> => {
      if (!step) return '';
      const given = { ...round, made: await run(step.before) };
      if (step === row) await register(target, target.fleet.unrelated(round.n));
      const text = step === row ? await send({ ...given, connections: measured }) : (await step.send(given)).text;
      const made = check(step, text) || given.made;
      undoings.unshift(async () => step.undo && check(step.undo, (await step.undo.send({ ...round, made })).text));
      return made;
    };
    await Promise.race([run(row), failLate()]);
    for (const undo of undoings) await undo();
  };
  try {
    const beganMs = await usedMs();
    // A command starts anew each time, so it gains nothing from a warm-up.
    while (row.kind !== 'command' && (await usedMs()) < beganMs + 0.7 * budgetMs)
      await play((round) => warmUp(row, round));
    const samples: Cost[] = [];
    const sample = async (round: Round) => {
      const beforeMs = await cpuMsAtRest(pids);
      const { text, ownMs = 0 } = await row.send(round);
      samples.push({ ms: (await cpuMsAtRest(pids)) - beforeMs + ownMs, length: text.length });
      return text;
    };
    const wantsMore = () =>
      samples.length < mostSamples && samples.reduce((sum, { ms }) => sum + ms + 1, 0) < 0.15 * budgetMs;
    while (samples.length < fewestSamples || wantsMore()) await play(sample);
    return { ms: median(samples.map(({ ms }) => ms)), length: samples.at(-1)?.length ?? 0 };
  } finally {
    await Promise.all([measured.destroy(), others.destroy()]);
  }
}

/** A stream that stays silent must not stop the survey. */
async function failLate(): Promise<never> {
  await setTimeout(roundLimitMs, undefined, { ref: false });
  throw new Error(`The row got no response within ${roundLimitMs / 1_000} s.`);
}

async function warmUp(row: Row, round: Round): Promise<string> {
  const untilMs = performance.now() + readsPerChange;
  for (let i = 1; row.kind === 'read' && i < readsPerChange && performance.now() < untilMs; i++) await row.send(round);
  return (await row.send(round)).text;
}
