import { expect, test } from 'vitest';
import { HeartbeatBatches } from '../../../src/member/log/heartbeat-batches.ts';
import { burstCommands, HeartbeatPace, manyLeases, periodMs } from '../../../src/member/log/heartbeat-pace.ts';
import { maxSenders, SequentialSenders } from '../../../src/member/log/sequential-senders.ts';
import { Backlog } from '../../../src/shared/base/runtime/backlog.ts';
import type { HeartbeatsCommand } from '../../../src/shared/replicated/machine.ts';

const commitMs = 3;

/** The heartbeats of one member in virtual time. Each command is committed after `commitMs`. */
class PacedMember {
  nowMs = 0;
  commands = 0;
  longestMs = 0;
  wallMs = (nowMs: number): number => nowMs;
  harmlessMs = 2_000;
  readonly backlog = new Backlog();
  readonly #timers = new Map<number, Set<() => void>>();
  #seed = 1;
  readonly #batches = new HeartbeatBatches({
    clock: {
      wallMs: () => this.wallMs(this.nowMs),
      monotonicMs: () => this.nowMs,
      after: (ms, callback) => this.after(ms, callback),
    },
    backlog: this.backlog,
    send: (command, caller) => {
      this.commands++;
      this.after(commitMs, () => {
        caller.resolve({ type: 'heartbeats', leases: (command as HeartbeatsCommand).leaseIds.map(() => null) });
        this.#batches.flush();
      });
    },
    isLeader: () => false,
    isLoadToBlame: () => true,
    wake: () => this.#batches.flush(),
  });

  after(delayMs: number, callback: () => void): () => void {
    const timers = this.#timers.get(this.nowMs + delayMs) ?? new Set();
    this.#timers.set(this.nowMs + delayMs, timers.add(callback));
    return () => timers.delete(callback);
  }

  /** @returns how long the heartbeats took */
  async renew(sender: string | undefined, leases = 1): Promise<number> {
    const beganMs = this.nowMs;
    const leaseIds = Array.from({ length: leases }, (_, index) => index);
    const renewed = this.#batches.renew(leaseIds, '', this.harmlessMs, sender);
    this.#batches.flush();
    await renewed;
    this.longestMs = Math.max(this.longestMs, this.nowMs - beganMs);
    return this.nowMs - beganMs;
  }

  /** Sends 200 heartbeats a second at random times, from this many addresses. */
  startFleet(addresses: number): void {
    if (this.#random(5) === 0) void this.renew(`host-${this.#random(addresses)}`);
    this.after(1, () => this.startFleet(addresses));
  }

  #random(bound: number): number {
    this.#seed = (this.#seed * 48_271) % 2_147_483_647;
    return this.#seed % bound;
  }

  async pass(durationMs: number): Promise<void> {
    for (let step = 0; step < durationMs; step++) {
      this.nowMs++;
      for (const callback of this.#timers.get(this.nowMs) ?? []) callback();
      this.#timers.delete(this.nowMs);
      if (this.nowMs % 50 === 0) this.backlog.tick(50);
      for (let turn = 0; turn < 4; turn++) await null;
    }
  }
}

async function busyMember(addresses = 100): Promise<PacedMember> {
  const member = new PacedMember();
  member.startFleet(addresses);
  await member.pass(1_000);
  return member;
}

test('a quiet member sends a few heartbeats at once, and then keeps the pace', async () => {
  const member = new PacedMember();
  const durations: Promise<number>[] = [];
  for (let host = 0; host <= burstCommands; host++) {
    durations.push(member.renew(`host-${host}`));
    await member.pass(5);
  }
  await member.pass(periodMs);
  expect(await Promise.all(durations)).toEqual([...Array(burstCommands).fill(commitMs), 51 + commitMs]);
});

test.each<[string, (nowMs: number) => number]>([
  ['stands still just before the end of a period', () => periodMs - 1],
  ['runs backwards', (nowMs) => -nowMs],
  ['jumps all the time', (nowMs) => (nowMs * nowMs * 7_919) % 86_400_013],
])('a member keeps its pace if its wall clock %s', async (_, wallMs) => {
  const member = await busyMember(1);
  Object.assign(member, { wallMs, commands: 0 });
  await member.pass(20_000);
  expect(member.commands / 20).toBeLessThanOrEqual(10.5);
  expect(member.longestMs).toBeLessThanOrEqual(periodMs + 1 + commitMs);
});

test.each([
  { addresses: 1, most: 11 },
  { addresses: 5, most: 11 },
  { addresses: 20, most: 20 },
  { addresses: 100, most: 11 },
])('200 heartbeats a second from $addresses addresses need at most $most commands', async ({ addresses, most }) => {
  const member = await busyMember(addresses);
  member.commands = 0;
  await member.pass(30_000);
  expect(member.commands / 30).toBeLessThanOrEqual(most);
  expect(member.longestMs).toBeLessThanOrEqual(periodMs + 1 + commitMs);
});

test.each([
  { workers: 1, workMs: 1 },
  { workers: 1, workMs: 30 },
  { workers: 1, workMs: 120 },
  { workers: 1, workMs: 210 },
  { workers: 4, workMs: 60 },
  { workers: 16, workMs: 20 },
])('a loop of $workers workers with $workMs ms of work keeps its rate beside a fleet', async ({ workers, workMs }) => {
  const member = await busyMember();
  let renewed = 0;
  const step = async (): Promise<void> => {
    await member.renew('script');
    renewed++;
    member.after(workMs, () => void step());
  };
  for (let worker = 0; worker < workers; worker++) void step();
  await member.pass(20_000);
  const withoutPace = (workers * 20_000) / (workMs + (workers > 2 ? 2 : 1) * commitMs);
  expect(renewed / withoutPace).toBeGreaterThan(0.9);
});

test('a loop at a quiet member does not wait', async () => {
  const member = new PacedMember();
  const step = (): void => void member.renew('script').then(() => member.after(5, step));
  step();
  await member.pass(2_000);
  expect([member.commands, member.longestMs]).toEqual([251, commitMs]);
});

test('a heartbeat without a sender and a large batch do not wait at a busy member', async () => {
  const member = await busyMember();
  const durations: Promise<number>[] = [];
  for (let request = 0; request < 10; request++) {
    durations.push(request % 2 === 0 ? member.renew(undefined) : member.renew(`agent-${request}`, manyLeases));
    await member.pass(20);
  }
  expect(await Promise.all(durations)).toEqual(Array(10).fill(commitMs));
});

test('the wait for the pace is no work that the lease clock waits for', async () => {
  const member = await busyMember();
  member.harmlessMs = 55;
  await member.pass(1_000);
  for (let tick = 0; tick < 100; tick++) {
    await member.pass(50);
    expect(member.backlog.servedMs).toBe(member.nowMs);
  }
});

test('remembers a limited number of senders, and forgets those that are silent', () => {
  const senders = new SequentialSenders();
  const names = Array.from({ length: maxSenders + 1 }, (_, index) => `host-${index}`);
  expect(names.filter((name) => !senders.arrived(name, 0))).toEqual([names.at(-1)]);
  expect(senders.size).toBe(maxSenders);
  for (const name of names) senders.answered(name, 5);
  expect([senders.arrived('another', 1_000), senders.size]).toEqual([true, 1]);
});

test('heartbeats that did not fit into a command stay due, although no further heartbeat arrives', () => {
  const pace = new HeartbeatPace();
  pace.arrived(100 * manyLeases, 'host-1', 0);
  pace.begun(false, 0, periodMs);
  expect(pace.isDue(0)).toBe(true);
  pace.begun(true, 0, periodMs);
  expect(pace.isDue(periodMs)).toBe(false);
});
