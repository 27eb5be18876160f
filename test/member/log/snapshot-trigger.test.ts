import { describe, expect, test } from 'vitest';
import { SnapshotTrigger } from '../../../src/member/log/snapshot-trigger.ts';
import { systemRandom } from '../../../src/shared/base/runtime/system-facilities.ts';
import type { ChangeType } from '../../../src/shared/replicated/records.ts';

const small = { snapshotEveryEntries: 100, snapshotEveryBytes: 10_000 };
const usual = { snapshotEveryEntries: 50_000, snapshotEveryBytes: 64 * 1024 ** 2 };
const tickMs = 50;

/** A member that asks its trigger in each tick. */
class Member {
  members = 1;
  snapshotBytes = 0;
  askedForBytes = 0;
  isStarting = false;
  isBusy = false;
  nowMs = 0;
  readonly trigger: SnapshotTrigger;

  constructor(instances: number, settings = usual) {
    const circumstances = {
      members: () => this.members,
      instances: () => instances,
      snapshotBytes: () => {
        this.askedForBytes++;
        return this.snapshotBytes;
      },
      isStarting: () => this.isStarting,
      isBusy: () => this.isBusy,
    };
    this.trigger = new SnapshotTrigger(settings, circumstances, systemRandom);
  }

  get mayBegin(): boolean {
    return this.trigger.mayBegin(this.nowMs);
  }

  change(type: ChangeType, count: number): void {
    for (let left = count; left > 0; left--) this.trigger.cost.changed(type);
  }

  /** Returns how long it takes until a snapshot begins, or `null` if none begins in this time. */
  run(forMs: number, inEachTick = (): void => {}): number | null {
    for (let passedMs = tickMs; passedMs <= forMs; passedMs += tickMs) {
      this.nowMs += tickMs;
      inEachTick();
      if (this.mayBegin) return passedMs;
    }
    return null;
  }

  /** Applies the log that it started with and a cold start, which takes two seconds. */
  replay(registrations: number, routineChanges: number): void {
    this.isStarting = true;
    this.trigger.applied(1);
    this.change('registered', registrations);
    this.trigger.cost.changedRoutinely(routineChanges);
    expect(this.run(2_000)).toBeNull();
    this.isStarting = false;
  }

  /** Returns how many entries of this size it takes until a snapshot is due. */
  entriesUntilDue(bytes: number): number {
    let entries = 0;
    for (; !this.mayBegin; entries++) this.trigger.applied(bytes);
    return entries;
  }
}

describe('the length of the log', () => {
  test.each([
    ['after so many entries', 1, 0, 0, 100],
    ['after so many bytes, when they come first', 500, 0, 0, 20],
    ['no later after one of as many instances as are easily written', 1, 100, 0, 100],
    ['after half as many entries as the last one had instances, when that is more', 1, 2_500, 0, 1_250],
    ['after half as many bytes as the last one had, when that is more', 500, 0, 30_000, 30],
    ['by entries, where the last one was large', 1, 0, 1_000_000, 100],
    ['by bytes, where it had many instances', 500, 1_000_000, 0, 20],
  ])('a snapshot is due %s', (_when, bytes, instances, snapshotBytes, entries) => {
    const member = Object.assign(new Member(instances, small), { snapshotBytes });
    expect(member.entriesUntilDue(bytes)).toBe(entries);
    member.trigger.begin(instances);
    expect(member.entriesUntilDue(bytes)).toBe(entries);
  });

  test('a log that only grows has snapshots further and further apart, and never none', () => {
    const member = new Member(0, small);
    const apart: number[] = [];
    for (let instances = 0; apart.length < 5; member.trigger.begin(instances)) {
      apart.push(member.entriesUntilDue(1));
      instances += apart.at(-1) ?? 0;
    }
    expect(apart).toEqual([100, 100, 100, 150, 225]);
  });

  test('the size of the last snapshot is not asked for before the settings alone would have one taken', () => {
    const member = new Member(0, small);
    expect(member.entriesUntilDue(500)).toBe(20);
    expect(member.askedForBytes).toBe(1);
  });
});

describe('the cost of a replay', () => {
  test.each([
    ['by 10,000 instances', 50_000, 0, 10_000],
    ['by a tenth, when that is more', 50_000, 300_000, 30_000],
    ['by a tenth of a raised setting, when that is more', 1_000_000, 0, 100_000],
  ])('a snapshot is due, but never overdue, when the fleet has grown %s', (_, snapshotEveryEntries, before, growth) => {
    const member = new Member(before, { ...usual, snapshotEveryEntries });
    member.change('registered', growth - 1);
    expect(member.mayBegin).toBe(false);
    member.change('registered', 1);
    expect(member.mayBegin).toBe(true);
    member.trigger.begin(before + growth);
    expect(member.mayBegin).toBe(false);
    member.change('registered', 10 * growth);
    expect(member.trigger.isOverdue).toBe(false);
  });

  test.each([
    [100_000, 50_000],
    [10_000, 500_000],
  ])('%i instances that only send heartbeats every 10 s get a snapshot every %i ms', (instances, everyMs) => {
    const member = new Member(instances);
    expect(member.run(600_000, () => member.trigger.cost.renewed((instances * tickMs) / 10_000))).toBe(everyMs);
  });

  test.each([
    ['two seconds after a wave of registrations', 'registered', 25, 0, 2_000],
    ['two seconds after a wave of removals', 'deregistered', 100, 0, 2_000],
    ['although a few registrations follow the wave', 'registered', 25, 5, 2_000],
    ['not while registrations go on', 'registered', 25, 20, null],
    ['not after few registrations', 'registered', 5, 0, null],
  ] as const)('a pause causes a snapshot: %s', (_, type, inEachTick, inEachSecondAfterwards, expectedMs) => {
    const member = new Member(100_000);
    expect(member.run(10_000, () => member.change(type, inEachTick))).toBeNull();
    const trickle = () => member.change('registered', member.nowMs % 1_000 === 0 ? inEachSecondAfterwards : 0);
    expect(member.run(30_000, trickle)).toBe(expectedMs);
  });

  test('the time in which the process was stopped is no pause', () => {
    const member = new Member(100_000);
    member.change('registered', 5_000);
    expect(member.mayBegin).toBe(false);
    member.nowMs += 30_000;
    expect(member.mayBegin).toBe(false);
    expect(member.run(5_000)).toBe(2_000);
  });

  test('a snapshot that a pause has caused does not begin in the next wave', () => {
    for (const member of Array.from({ length: 20 }, () => Object.assign(new Member(100_000), { members: 7 }))) {
      member.change('registered', 2_000);
      if (member.run(2_100) === null) expect(member.run(13_000, () => member.change('registered', 25))).toBeNull();
    }
  });
});

describe('a start', () => {
  test.each([
    ['a cold start', 0, 100_000],
    ['a wave of registrations', 9_000, 0],
  ])('that has replayed %s gets a snapshot after half a second of calm', (_, registrations, routineChanges) => {
    const member = Object.assign(new Member(100_000), { members: 3 });
    member.replay(registrations, routineChanges);
    expect(member.run(10_000, () => member.trigger.cost.changedRoutinely(500))).toBe(500);
  });

  test('that has replayed little gets no snapshot', () => {
    const member = new Member(100_000);
    member.replay(100, 1_000);
    expect(member.run(60_000)).toBeNull();
  });

  test('takes no snapshot during its replay, however long the log is', () => {
    const member = new Member(100_000);
    member.replay(100_000, 0);
    expect(member.mayBegin).toBe(true);
  });
});

describe('a busy member', () => {
  test('begins its snapshot half a second after the overload or the resumed watches', () => {
    const member = Object.assign(new Member(100_000), { isBusy: true });
    member.replay(12_000, 100_000);
    expect(member.run(60_000)).toBeNull();
    member.isBusy = false;
    expect(member.run(10_000)).toBe(500);
  });

  test('that is never calm still limits its log and the cost of a replay', () => {
    expect(Object.assign(new Member(100, small), { isBusy: true }).entriesUntilDue(1)).toBe(400);
    const member = Object.assign(new Member(100_000), { isBusy: true });
    expect(member.run(600_000, () => member.trigger.cost.renewed(500))).toBe(200_000);
  });
});

/** Returns when a snapshot that is due at once begins. */
function beginsAtMs(members: number, instances: number): number | null {
  const member = Object.assign(new Member(instances), { members });
  member.change('registered', 100_000);
  return member.run(10_000, () => member.change('registered', 25));
}

test('members that have counted the same entries begin at times of their own, within what all their snapshots take', () => {
  const times = Array.from({ length: 50 }, () => beginsAtMs(3, 100_000) ?? Number.POSITIVE_INFINITY);
  expect(new Set(times).size).toBeGreaterThan(20);
  expect(Math.max(...times)).toBeLessThanOrEqual(tickMs + 4_000);
});

test('a snapshot of few instances, or of a member that is alone, does not wait', () => {
  expect([beginsAtMs(3, 20), beginsAtMs(1, 1_000_000)]).toEqual([tickMs, tickMs]);
});
