import { describe, expect, test } from 'vitest';
import { timeLimit } from '../background/time-limit.ts';
import { checkHistory } from '../linearizability/checker.ts';
import { registryModel } from '../linearizability/models/registry.ts';
import { coreSeeds } from './core-seeds.ts';
import { describeViolation, replayCommand } from './replay.ts';
import { simulate } from './run.ts';
import {
  faultKinds,
  laterClientsFrom,
  levelsFrom,
  membershipFrom,
  oneWorldFrom,
  restoringFrom,
  turns,
} from './scenario.ts';

/** One for each kind of world, and those whose histories other tests check. */
const fixedSeeds = [...turns.map((_, turn) => oneWorldFrom + turn), 101, 102, 103, 110, laterClientsFrom];

/** Each of these runs several worlds, one after another. */
const longSeeds = [
  ...Array.from({ length: 6 }, (_, offset) => 104 + offset),
  ...Array.from({ length: 2 }, (_, offset) => laterClientsFrom + 1 + offset),
  ...Array.from({ length: 3 }, (_, offset) => membershipFrom + offset),
  ...Array.from({ length: 3 }, (_, offset) => levelsFrom + offset),
  ...Array.from({ length: 3 }, (_, offset) => restoringFrom + 2 * offset),
];

/** Worlds in which the simulator itself once took what was right for wrong. */
const onceFalseAlarms = [59_989, 74_003, 100_154];

/** Seeds that nobody has tried: the clock picks them, and each is printed when it fails. */
const firstFreshSeed = (Date.now() % 1_000_000_000) * 100;
const freshSeeds = Array.from({ length: turns.length }, (_, offset) => firstFreshSeed + offset);

/** What clients did under these goes to the history checker. */
const checkedSeeds = [102, 103, 110, laterClientsFrom];

const results = new Map<number, ReturnType<typeof simulate>>();

/** Runs a seed only once. */
function resultOf(seed: number): ReturnType<typeof simulate> {
  const result = results.get(seed) ?? simulate(seed, {}, { records: checkedSeeds.includes(seed) });
  results.set(seed, result);
  return result;
}

async function expectToHold(seed: number): Promise<void> {
  const result = await resultOf(seed);
  expect(result.violation, `${describeViolation(result)}\nreplay it with: ${replayCommand(seed)}`).toBeNull();
}

/** A seed takes a second; on a machine that is busy with other tests, several. */
const limitMs = timeLimit(120_000);

describe('a simulated cluster keeps its promises while everything fails', () => {
  test.each(fixedSeeds.filter((seed) => !coreSeeds.includes(seed)))('under seed %i', expectToHold, limitMs);

  test.each(longSeeds)('in several worlds under seed %i', expectToHold, limitMs);

  test.each(onceFalseAlarms)('under seed %i, which once caused a false alarm', expectToHold, limitMs);

  test('while a member applies an entry and receives a snapshot with other voters in one step', async () => {
    expect((await simulate(11_510_906, { world: 'membership' })).violation).toBeNull();
  });

  test('while a member that started alone answers stale reads from its disk', { timeout: limitMs }, async () => {
    const overrides = { world: 'faults', aloneMs: 9_000, durationMs: 25_000, without: ['wall-clock-jump'] } as const;
    const { violation, counts } = await simulate(10_000_016, overrides);
    expect(violation).toBeNull();
    expect(counts.oldReads).toBeGreaterThan(0);
  });

  test('while two regions copy each other, and one of them loses its data', { timeout: limitMs }, async () => {
    const { violation, counts } = await simulate(4, { world: 'regions' });
    expect(violation).toBeNull();
    expect(counts.newClusters).toBeGreaterThan(0);
  });

  test.each([1, 2])(
    'while an operator trusts the readiness of the voters, under seed %i',
    async (seed) => {
      expect((await simulate(seed, { world: 'readiness' })).violation).toBeNull();
    },
    limitMs,
  );

  test.each(freshSeeds)('under the fresh seed %i', expectToHold, limitMs);
});

describe('a simulation', { timeout: limitMs }, () => {
  test('is the same every time for a seed, whether somebody reads its trace and its history or not', async () => {
    const lines: string[] = [];
    const sink = { line: (_: number, text: string) => lines.push(text) };
    const { history, ...read } = await simulate(101, {}, { sink, records: true });
    expect(lines.length).toBeGreaterThan(1_000);
    expect(history?.history().length).toBeGreaterThan(50);
    expect({ ...read, history: null }).toEqual(await resultOf(101));
  });

  test('differs from that of another seed', async () => {
    expect((await resultOf(101)).traceHash).not.toBe((await resultOf(102)).traceHash);
  });

  test.each(checkedSeeds)('leaves a linearizable history under seed %i', async (seed) => {
    const { history, counts } = await resultOf(seed);
    const checkResult = checkHistory(
      history?.history() ?? [],
      registryModel({ coldStart: (counts.coldStarts ?? 0) > 0 }),
    );
    expect(checkResult.verdict).toBe('linearizable');
    expect(checkResult.operations).toBeGreaterThan(50);
  });

  test('fails when nothing goes wrong in it, for it shows nothing then', async () => {
    expect((await simulate(12, { without: faultKinds })).violation?.check).toBe('too-thin');
  });
});
