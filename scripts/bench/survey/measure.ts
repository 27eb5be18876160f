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

/** Each sample also takes about this long for its change and its readings. */
const overheadMs = 1;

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
  /** `send` stands for the row's own request, and returns the text of its response. */
  const repeat = async (wantsMore: () => Promise<boolean>, send: (round: Round) => Promise<string>): Promise<void> => {
    const use = async (round: Round): Promise<string> => {
      for (;;) {
        await register(target, target.fleet.unrelated(++rounds));
        const made = check(row, await Promise.race([send({ ...round, connections: measured }), failLate()]));
        // A read is prepared only once, because its preparation is a change that concerns it.
        if (row.kind !== 'read' || !(await wantsMore())) return made;
      }
    };
    while (await wantsMore()) await play(row, { target, at: target, connections: others, n: ++rounds, made: '' }, use);
  };
  try {
    const warmMs = (await usedMs()) + 0.7 * budgetMs;
    // A command starts anew each time, so it gains nothing from a warm-up.
    const isCold = async () => row.kind !== 'command' && (await usedMs()) < warmMs;
    await repeat(isCold, (round) => warmUp(row, round));
    const samples: Cost[] = [];
    const hasTime = () => samples.reduce((sum, { ms }) => sum + ms + overheadMs, 0) < 0.15 * budgetMs;
    await repeat(
      async () => samples.length < fewestSamples || (samples.length < mostSamples && hasTime()),
      async (round) => {
        const beforeMs = await cpuMsAtRest(pids);
        const { text, ownMs = 0 } = await row.send(round);
        samples.push({ ms: (await cpuMsAtRest(pids)) - beforeMs + ownMs, length: text.length });
        return text;
      },
    );
    return { ms: median(samples.map(({ ms }) => ms)), length: samples.at(-1)?.length ?? 0 };
  } finally {
    await Promise.all([measured.destroy(), others.destroy()]);
  }
}

/** Runs the preparations of a row, then `use` in place of the row itself, and then the undoing of each step in reverse. */
async function play(row: Row, round: Round, use: (round: Round) => Promise<string>): Promise<void> {
  const send = async (step: Row, made: string) => check(step, (await step.send({ ...round, made })).text);
  const undoings: [Row, string][] = [];
  const run = async (step: Row): Promise<string> => {
    const given = step.before ? await run(step.before) : '';
    const made = (await (step === row ? use({ ...round, made: given }) : send(step, given))) || given;
    if (step.undo) undoings.unshift([step.undo, made]);
    return made;
  };
  await run(row);
  for (const [undo, made] of undoings) await send(undo, made);
}

/** A stream that stays silent must not stop the survey. */
async function failLate(): Promise<never> {
  await setTimeout(roundLimitMs, undefined, { ref: false });
  throw new Error(`The row got no response within ${roundLimitMs / 1_000} s.`);
}

async function warmUp(row: Row, round: Round): Promise<string> {
  // A read of more than a millisecond takes longer than the change anyway.
  const untilMs = performance.now() + readsPerChange;
  for (let i = 1; row.kind === 'read' && i < readsPerChange && performance.now() < untilMs; i++) await row.send(round);
  return (await row.send(round)).text;
}
