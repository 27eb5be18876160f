import type { ForwardedCommand } from '../../src/consensus/transport/transport.ts';
import { withOrigin } from '../../src/member/checks/check-origin.ts';
import { withFollowingTargets } from '../../src/member/checks/following-targets.ts';
import type { MemberContext } from '../../src/member/context/member-context.ts';
import { PendingCalls } from '../../src/member/log/pending-calls.ts';
import { Quotas } from '../../src/member/log/quotas.ts';
import type { ReplicatedLog } from '../../src/member/log/replicated-log.ts';
import { LocalRegistry } from '../../src/member/service/local-registry.ts';
import { WatchHub } from '../../src/member/service/watch-hub.ts';
import { History } from '../../src/projections/history/history.ts';
import { Scheduler } from '../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../src/shared/base/runtime/system-facilities.ts';
import { type ClientCommand, decodeClientCommand } from '../../src/state/registry/commands.ts';
import { MachineDriver } from '../harness/machine-driver.ts';
import { testContext, testReports } from './test-context.ts';

/** The registry of one member on a replicated log without Raft, which commits and applies everything at once. */
export class RegistryWorld implements ReplicatedLog {
  nowMs = 5_000;
  readonly machine = new MachineDriver();
  /** What comes out of the random source, one after another; then zeros. */
  draws: string[] = [];
  /** False: nobody leads. */
  led = true;
  readonly founding = { isServing: true, findings: [] };
  /** Throws for writes that may have waited during a pause. */
  rejectOldWrite: () => void = () => {};
  /** Happens before a read index is answered: what this member had not applied yet. */
  beforeLevel: () => void = () => {};
  /** Happens before the commands of a turn come out of the log: what the leader had put there first. */
  beforeApply: () => void = () => {};
  levels = 0;
  entries = 0;
  readonly context: MemberContext;
  readonly registry: LocalRegistry;
  readonly term = 1;
  readonly isLeader = false;
  readonly hasLeft = false;
  readonly isFarBehind = false;
  readonly stored = { isUsable: false, maxAgeMs: 0, refusal: 'This member has not caught up.' };
  readonly #calls: PendingCalls;
  readonly #timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();
  #turnScheduled = false;

  readonly scheduler = new Scheduler({ ...systemClock, monotonicMs: () => this.nowMs });

  /** Only `pass` ends a delay, so that a busy machine makes no request time out. */
  readonly #after = (delayMs: number, callback: () => void): (() => void) => {
    if (delayMs <= 0) return systemClock.after(0, callback);
    const timer = { atMs: this.nowMs + delayMs, callback };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  };

  constructor({ validateDependencies = false } = {}) {
    const nowMs = () => this.nowMs;
    const clock = { ...systemClock, monotonicMs: nowMs, after: this.#after };
    const random = { integer: () => 0, hex: (digits: number) => this.draws.shift() ?? '0'.repeat(digits) };
    const timeouts = { requestTimeoutMs: 5_000, leaderWaitMs: 1_500 };
    this.#calls = new PendingCalls(
      this,
      { ...timeouts, maxPendingWrites: 1_000, maxPendingBytes: 2 ** 20 },
      clock,
      random,
      this.scheduler.backlog,
    );
    const settings = { validateDependencies, maxInstances: 1_000, ...timeouts };
    this.context = testContext({ settings, facilities: { clock, random }, scheduler: this.scheduler });
    Object.defineProperties(this.context, {
      state: { get: () => this.machine.state },
      standing: { get: () => ({ leaderId: this.leaderId }) },
    });
    this.registry = new LocalRegistry(this.context, {
      log: this,
      founding: this.founding,
      pauses: { rejectOldWrite: () => this.rejectOldWrite() },
      levels: { check() {} },
      watches: new WatchHub(new History(this.machine.state.position, this.context.scheduler), this.scheduler),
      quotas: new Quotas(this.context, testReports()),
      slowGateways: { add() {} },
      checks: {
        vet: (registration, options) => withOrigin(this.context, registration, options),
        follow: (...update) => withFollowingTargets(this.context, ...update),
      },
    });
  }

  get leaderId(): string | null {
    return this.led ? 'a' : null;
  }

  get appliedIndex(): number {
    return this.machine.state.appliedIndex;
  }

  get caughtUpAtMs(): number | null {
    return this.#calls.caughtUpAtMs;
  }

  write(command: ClientCommand, timeoutMs: number, requestId?: string) {
    this.#wake();
    return this.#calls.write(command, timeoutMs, requestId);
  }

  renew(leaseIds: readonly number[], client: string) {
    this.#wake();
    return this.#calls.renew(leaseIds, client);
  }

  read(timeoutMs: number, leaderWaitMs: number) {
    this.#wake();
    return this.#calls.read(timeoutMs, leaderWaitMs);
  }

  #wake(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    setImmediate(() => {
      this.#turnScheduled = false;
      for (const { commands } of this.#calls.takeWrites()) this.#apply(commands);
      const context = this.#calls.takeRead();
      if (context !== null) this.#confirm(context);
      if (this.#calls.hasCallers) this.#wake();
    });
  }

  #apply(commands: readonly ForwardedCommand[]): void {
    this.beforeApply();
    const { state, wallMs, leaseMs } = this.machine;
    for (const { requestId, command: bytes } of commands) {
      this.entries++;
      const command = decodeClientCommand(requestId, bytes);
      const { result } = state.apply(state.appliedIndex + 1, { requestId, stamp: { wallMs, leaseMs }, command });
      this.#calls.applied({ requestId, command, result });
    }
  }

  #confirm(context: number): void {
    this.levels++;
    this.beforeLevel();
    const index = this.led ? this.appliedIndex : null;
    setImmediate(() => {
      this.#calls.confirmed({ context, index });
      this.#calls.endReads();
    });
  }

  /** Moves the clock, as a member's ticks do. */
  async pass(durationMs: number): Promise<void> {
    this.nowMs += durationMs;
    for (const timer of this.#timers) if (timer.atMs <= this.nowMs && this.#timers.delete(timer)) timer.callback();
    this.#calls.tick();
    if (this.#calls.hasCallers) this.#wake();
    await new Promise((resolve) => setImmediate(resolve));
  }
}
