/**
 * The rosters of this build may differ from those of the latest release. But both run in one cluster during an upgrade, so each
 * must read the rosters of the other one, and one alignment must make them equal.
 */

import { beforeAll, expect, test } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { lapseMs } from '../../../src/projections/roster/roster.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { graceMs } from '../../../src/shared/model/grace.ts';
import type { Command, Stamp } from '../../../src/shared/replicated/machine.ts';
import { decodeCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { levelOf } from '../../../src/state/registry/levels.ts';
import { bytesOf, captureOf, decodeCapture, stateOf } from '../../harness/machine-driver.ts';
import { checkOutSources, latestRelease, latestReleasedLevel } from '../../harness/released-programs.ts';
import { isLongRun } from '../../long-run.ts';
import { RandomLog } from '../../state/registry/random-commands.ts';
import { type Build, importBuild } from '../../state/registry/recorded-logs/build-machine.ts';

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** The release stores its claims between the rosters. This build converts them to kept names, and aligns none of them. */
const withoutClaims = (lines: readonly object[]): unknown[] => lines.filter((line) => !('claim' in line)).map(plain);

function atReleasedLevel(bytes: Uint8Array): Uint8Array {
  const { requestId, stamp, command } = decodeCommand(bytes);
  if (levelOf(command) > latestReleasedLevel) return encodeCommand('', { type: 'advance-clock' }, stamp);
  const isTooNew = 'featureLevel' in command && Number(command.featureLevel) > latestReleasedLevel;
  const lowered = { ...command, featureLevel: latestReleasedLevel, keptNames: undefined };
  return isTooNew ? encodeCommand(requestId ?? '', lowered, stamp) : bytes;
}

const seeds = Array.from({ length: isLongRun ? 20 : 1 }, (_, at) => at + 1);

let released: Build;

beforeAll(async () => {
  const { directory, remove } = await checkOutSources(latestRelease);
  released = await importBuild(directory);
  return remove;
});

/** Applies a random log to a state of each build, and calls `check` after every 50 entries at the released level. */
function runMixed(seed: number, check: (old: ProjectedState, own: ProjectedState, stamp: Stamp) => void): void {
  const [log, old, own] = [new RandomLog(seed), released.emptyState(), emptyState()];
  let checks = 0;
  for (let entry = 1; entry <= 1_500; entry++) {
    const bytes = atReleasedLevel(log.next(own));
    for (const state of [old, own]) state.apply(state.appliedIndex + 1, bytes);
    if (entry % 50 !== 0 || own.position.featureLevel < latestReleasedLevel) continue;
    check(old, own, decodeCommand(bytes).stamp);
    checks++;
  }
  expect(checks).toBeGreaterThan(10);
}

test.each(seeds)('each build opens the rosters of the other one whole (seed %i)', (seed) =>
  runMixed(seed, (old, own) => {
    const ofRelease = inOneGo(old.capturing());
    const opened = stateOf(decodeCapture(Buffer.concat([...released.encodeCapture(ofRelease)])));
    expect(plain(captureOf(opened).rosters)).toEqual(expect.arrayContaining(withoutClaims(ofRelease.rosters)));

    const decoder = new released.CaptureDecoder();
    decoder.push(bytesOf(captureOf(own)));
    const { rosters } = inOneGo(inOneGo(released.restoringState(decoder.finish())).capturing());
    expect(plain(rosters)).toEqual(expect.arrayContaining(plain(captureOf(own).rosters) as unknown[]));
  }),
);

test.each(seeds)('one alignment by either build makes the rosters equal, and time keeps them so (seed %i)', (seed) => {
  let rounds = 0;
  runMixed(seed, (old, own, stamp) => {
    const apply = (command: Command, laterMs: number) => {
      const bytes = encodeCommand('', command, { ...stamp, wallMs: stamp.wallMs + laterMs });
      for (const state of [old, own]) state.apply(state.appliedIndex + 1, bytes);
    };
    const rostersOf = (state: ProjectedState) => ({
      lines: new Set(withoutClaims(inOneGo(state.capturing()).rosters)),
      bytes: state.rostersAt(state.appliedIndex)?.bytes,
    });
    const expectEqual = () => expect(rostersOf(own)).toEqual(rostersOf(old));
    // The members ignore an alignment from the very millisecond of an `expect`.
    apply({ type: 'advance-clock' }, 1);
    const alignment = (++rounds % 2 ? old : own).alignmentOf(0, 1);
    expect(alignment).toMatchObject({ omitted: [] });
    apply(alignment as Command, 1);
    expectEqual();
    for (const laterMs of rounds % 5 === 0 ? [graceMs, lapseMs] : []) {
      apply({ type: 'advance-clock' }, laterMs);
      expectEqual();
    }
  });
});
