import type { ForwardCommands } from '../../../src/consensus/transport/transport.ts';
import { PendingCalls } from '../../../src/member/log/pending-calls.ts';
import { Backlog } from '../../../src/shared/base/runtime/backlog.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';

/** The first context of a read, and the first request id of a command with heartbeats. */
export const firstContext = 3 * 2 ** 32;
export const firstRequestId = 'boot-0';

/** Lets promises settle. */
export const settled = () => new Promise((resolve) => setImmediate(resolve));

/** How a call has ended: `null` while it waits, `done`, or the code of its error. */
export function watched(call: Promise<unknown>): { ended: string | null } {
  const state: { ended: string | null } = { ended: null };
  call.then(
    () => {
      state.ended = 'done';
    },
    (error) => {
      state.ended = error.code;
    },
  );
  return state;
}

/** The table of a member whose surroundings a test sets by hand. */
export class CallsWorld {
  nowMs = 0;
  leaderId: string | null = null;
  term = 1;
  appliedIndex = 7;
  readonly isLeader = false;
  hasLeft = false;
  readonly sent: { to: string | null; message: ForwardCommands }[] = [];
  /** Contexts of read indexes. */
  readonly asked: number[] = [];
  readonly backlog = new Backlog();
  readonly calls = new PendingCalls(
    this,
    { maxPendingWrites: 10, maxPendingBytes: 200_000, requestTimeoutMs: 5_000, leaderWaitMs: 1_500 },
    { ...systemClock, monotonicMs: () => this.nowMs },
    { integer: () => 3, hex: () => 'boot' },
    this.backlog,
  );

  get sentIds(): string[][] {
    return this.sent.map(({ message }) => message.commands.map(({ requestId }) => requestId));
  }

  iterate(): void {
    for (const message of this.calls.takeWrites()) this.sent.push({ to: this.leaderId, message });
    const context = this.calls.takeRead();
    if (context !== null) this.asked.push(context);
    this.calls.endReads();
  }

  /** Moves the clock as the member does, and lets promises settle. */
  async pass(durationMs: number): Promise<void> {
    for (const untilMs = this.nowMs + durationMs; this.nowMs < untilMs;) {
      this.nowMs += 50;
      this.calls.tick();
      this.iterate();
    }
    await settled();
  }
}
