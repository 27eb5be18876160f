import { describe, expect, test } from 'vitest';
import { timeLimit } from '../background/time-limit.ts';
import { checkHistory } from '../linearizability/checker.ts';
import { registryModel } from '../linearizability/models/registry.ts';
import { coreSeeds } from './core-seeds.ts';
import { expectNoViolation } from './no-violation.ts';
import { simulate } from './run.ts';
import { faultKinds, laterClientsFrom, oneWorldFrom, turns } from './scenario.ts';

/** One for each kind of world, and those whose histories other tests check. */
const fixedSeeds = [...turns.map((_, turn) => oneWorldFrom + turn), 101, 102, 103, 110, laterClientsFrom];

/** What clients did under these goes to the history checker. */
const checkedSeeds = [102, 103, 110, laterClientsFrom];

const results = new Map<number, ReturnType<typeof simulate>>();

/** Runs a seed only once. */
function resultOf(seed: number): ReturnType<typeof simulate> {
  const result = results.get(seed) ?? simulate(seed, {}, { records: checkedSeeds.includes(seed) });
  results.set(seed, result);
  return result;
}

const expectToHold = async (seed: number) => expectNoViolation(seed, await resultOf(seed));

/** A seed takes a second; on a machine that is busy with other tests, several. */
const limitMs = timeLimit(120_000);

describe('a simulated cluster keeps its promises while everything fails', () => {
  test.each(fixedSeeds.filter((seed) => !coreSeeds.includes(seed)))('under seed %i', expectToHold, limitMs);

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
