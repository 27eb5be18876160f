import { expect, test } from 'vitest';
import { systemRandom } from '../../../src/base/runtime/system-facilities.ts';
import { SnapshotTrigger } from '../../../src/member/log/snapshot-trigger.ts';

const settings = { snapshotEveryEntries: 100, snapshotEveryBytes: 10_000 };

const alone = () => ({ members: 1, instances: 1_000_000 });

/** Entries of `bytes` each that it takes until a snapshot is due. */
function entriesUntilDue(trigger: SnapshotTrigger, snapshotBytes: number, bytes: number): number {
  let entries = 0;
  while (!trigger.mayBegin(0, alone, () => snapshotBytes)) {
    trigger.applied(bytes);
    entries++;
  }
  return entries;
}

test.each([
  ['after so many entries', 1, 0, 0, 100],
  ['after so many bytes, when they come first', 500, 0, 0, 20],
  ['no later after one of as many instances as are easily written', 1, 100, 0, 100],
  ['after half as many entries as the last one had instances, when that is more', 1, 2_500, 0, 1_250],
  ['after half as many bytes as the last one had, when that is more', 500, 0, 30_000, 30],
  ['by entries, where the last one was large', 1, 0, 1_000_000, 100],
  ['by bytes, where it had many instances', 500, 1_000_000, 0, 20],
])('a snapshot is due %s', (_when, bytes, instances, snapshotBytes, entries) => {
  const trigger = new SnapshotTrigger(settings, instances, systemRandom);
  expect(entriesUntilDue(trigger, snapshotBytes, bytes)).toBe(entries);
  trigger.begin(instances);
  expect(entriesUntilDue(trigger, snapshotBytes, bytes)).toBe(entries);
});

test('a log that only grows has snapshots further and further apart, and never none', () => {
  const trigger = new SnapshotTrigger(settings, 0, systemRandom);
  const apart: number[] = [];
  for (let instances = 0; apart.length < 5; trigger.begin(instances)) {
    apart.push(entriesUntilDue(trigger, 0, 1));
    instances += apart.at(-1) ?? 0;
  }
  expect(apart).toEqual([100, 100, 100, 150, 225]);
});

test.each([
  ['by 10,000 instances', 50_000, 0, 10_000],
  ['by a tenth, when that is more', 50_000, 300_000, 30_000],
  ['by a tenth of a raised setting, when that is more', 1_000_000, 0, 100_000],
])('a snapshot is due, but never overdue, when the fleet has grown %s', (_, snapshotEveryEntries, before, growth) => {
  const trigger = new SnapshotTrigger({ ...settings, snapshotEveryEntries }, before, systemRandom);
  const mayBeginWith = (instances: number) => {
    trigger.applied(1, instances);
    return trigger.mayBegin(0, alone, () => 0);
  };
  expect(mayBeginWith(before + growth - 1)).toBe(false);
  expect(mayBeginWith(before + growth)).toBe(true);
  trigger.begin(before + growth);
  expect(mayBeginWith(before + growth)).toBe(false);
  mayBeginWith(before + 100 * growth);
  expect(trigger.isOverdue(() => 0)).toBe(false);
});

test('the size of the last snapshot is not asked for before the settings alone would have one taken', () => {
  const trigger = new SnapshotTrigger(settings, 0, systemRandom);
  let asked = 0;
  const isDue = () =>
    trigger.mayBegin(0, alone, () => {
      asked++;
      return 0;
    });
  for (let entries = 0; entries < 19; entries++) {
    trigger.applied(500);
    expect(isDue()).toBe(false);
  }
  expect(asked).toBe(0);
  trigger.applied(500);
  expect(isDue()).toBe(true);
  expect(asked).toBe(1);
});

/** When a snapshot that is due from 1,000 ms on may begin, to 50 ms. */
function beginsAtMs(trigger: SnapshotTrigger, now: { readonly members: number; readonly instances: number }): number {
  for (let entries = 0; entries < 100; entries++) trigger.applied(1);
  for (let nowMs = 1_000; ; nowMs += 50) {
    if (
      trigger.mayBegin(
        nowMs,
        () => now,
        () => 0,
      )
    )
      return nowMs;
  }
}

test('members that have counted the same entries begin at times of their own, within what all their snapshots take', () => {
  const members = Array.from({ length: 50 }, () => new SnapshotTrigger(settings, 0, systemRandom));
  const times = members.map((trigger) => beginsAtMs(trigger, { members: 3, instances: 100_000 }));
  expect(new Set(times).size).toBeGreaterThan(20);
  expect(Math.max(...times)).toBeLessThanOrEqual(1_000 + 4_000);
});

test('a snapshot that is due after the replay of a start waits for the first heartbeats', () => {
  const trigger = new SnapshotTrigger(settings, 0, systemRandom);
  trigger.replayed(1_000, 100_000);
  expect(beginsAtMs(trigger, { members: 1, instances: 100_000 })).toBe(11_000);
});

test('growth that a start has replayed causes no snapshot', () => {
  const trigger = new SnapshotTrigger({ ...settings, snapshotEveryEntries: 50_000 }, 80_000, systemRandom);
  trigger.applied(1, 100_000);
  trigger.replayed(0, 100_000);
  trigger.applied(1, 100_000);
  expect(trigger.mayBegin(60_000, alone, () => 0)).toBe(false);
});

test('a snapshot of few instances, or of a member that is alone, does not wait', () => {
  for (const now of [
    { members: 3, instances: 20 },
    { members: 1, instances: 1_000_000 },
  ]) {
    expect(beginsAtMs(new SnapshotTrigger(settings, 0, systemRandom), now)).toBe(1_000);
  }
});

test.each([
  ['two seconds after a wave of registrations', 500, 0, 12],
  ['two seconds after a wave of removals', -500, 0, 12],
  ['although a few registrations follow the wave', 500, 5, 12],
  ['not while registrations go on', 500, 100, null],
  ['not after few registrations', 50, 0, null],
])('a pause causes one snapshot: %s', (_, inWave, afterwards, expected) => {
  let instances = 100_000;
  const trigger = new SnapshotTrigger(settings, instances, systemRandom);
  const seconds: number[] = [];
  for (let second = 1; second <= 40; second++) {
    instances += second <= 10 ? inWave : afterwards;
    trigger.applied(1, instances);
    if (!trigger.mayBegin(1_000 * second, alone, () => 0)) continue;
    seconds.push(second);
    trigger.begin(instances);
  }
  expect(seconds).toEqual(expected === null ? [] : [expected]);
});

test('the time in which the process was stopped is no pause of the registrations', () => {
  const trigger = new SnapshotTrigger(settings, 100_000, systemRandom);
  trigger.applied(1, 105_000);
  const beginsAt = (nowMs: number) => trigger.mayBegin(nowMs, alone, () => 0);
  expect([0, 30_000, 31_000, 32_000].map(beginsAt)).toEqual([false, false, false, true]);
});

test.each([true, false])('five heartbeats of each instance are worth only a cheap snapshot: %s', (isCheap) => {
  const trigger = new SnapshotTrigger(settings, 100_000, systemRandom);
  trigger.renewed(500_000, isCheap);
  expect(trigger.mayBegin(0, alone, () => 0)).toBe(isCheap);
});
