/** Confirms the unchanged instances of the host after a restart of the cluster, with one request for many instances. */

import { Ending, onAbort } from '../../client/calls/ending.ts';
import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import {
  type Confirmation,
  type ConfirmationResult,
  confirmationPath,
  type HostedLease,
  maxConfirmedInstances,
  type UnchangedInstance,
} from '../../shared/model/nodes/confirmations.ts';
import type { HostedInstance } from '../../shared/model/nodes/hosted.ts';
import { NoMemberError } from '../member-link.ts';
import { type MemberCalls, RefusalError } from './member-calls.ts';
import type { RecoveryPace } from './recovery-pace.ts';

/** Instances whose timers end together can be a few milliseconds apart, and should still share a request. */
const gatherMs = 10;

/** A member accepts a body of 64 KiB. The rest is left for the fields outside `instances`. */
const maxInstancesBytes = 60 * 1024;

/** After an older member has refused the request, the agent does not try it again for this time. */
const unsupportedMs = 60_000;

/** An instance that the members have accepted, with the lease that they gave it. */
export interface LeasedInstance {
  readonly lease: HostedLease;
  readonly instance: HostedInstance;
}

interface Waiter extends LeasedInstance {
  readonly token: string | undefined;
  readonly signal: AbortSignal;
  resolve(isConfirmed: boolean): void;
  reject(error: unknown): void;
}

export class Confirmations {
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  readonly #pace: RecoveryPace;
  readonly #waiting = new Set<Waiter>();
  #isSending = false;
  #unsupportedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(members: MemberCalls, facilities: Facilities, pace: RecoveryPace) {
    this.#members = members;
    this.#facilities = facilities;
    this.#pace = pace;
  }

  /**
   * @returns false if the instance must be sent as a whole
   * @throws NoMemberError
   */
  confirm(leased: LeasedInstance, token: string | undefined, signal: AbortSignal): Promise<boolean> {
    let stopListening = () => {};
    const outcome = new Promise<boolean>((resolve, reject) => {
      const waiter = { ...leased, token, signal, resolve, reject };
      this.#waiting.add(waiter);
      stopListening = onAbort(signal, () => {
        this.#waiting.delete(waiter);
        reject(new NoMemberError('No member has responded in time.'));
      });
    });
    if (!this.#isSending) void this.#sendAll();
    return outcome.finally(stopListening);
  }

  /** Sends one request at a time, so that a host with many tokens asks an older or overloaded member only once. */
  async #sendAll(): Promise<void> {
    this.#isSending = true;
    await sleep(this.#facilities, gatherMs);
    while (this.#waiting.size > 0) await this.#settle(nextBatchOf([...this.#waiting]));
    this.#isSending = false;
  }

  async #settle(batch: readonly Waiter[]): Promise<void> {
    // The results of an aborted instance may be outdated, so the request ends. The other instances then get a new one.
    const ending = new Ending(batch.map(({ signal }) => signal));
    try {
      const confirmed = await this.#send(batch, ending.signal);
      for (const [position, { resolve }] of batch.entries()) resolve(confirmed[position] === true);
    } catch (error) {
      if (ending.signal.aborted) return;
      for (const { reject } of batch) reject(error);
    } finally {
      ending.release();
    }
    for (const waiter of batch) this.#waiting.delete(waiter);
  }

  async #send(batch: readonly Waiter[], signal: AbortSignal): Promise<ConfirmationResult['confirmed']> {
    const [first] = batch;
    if (!first || this.#facilities.monotonicMs() < this.#unsupportedUntilMs) return [];
    const body = toConfirmation(first.instance, batch);
    const request = { method: 'PUT', path: confirmationPath, token: first.token, body, signal } as const;
    return this.#pace.run(signal, async () => {
      try {
        const result = await this.#members.send<ConfirmationResult | null>({ ...request, isRecovery: true });
        return result?.confirmed ?? [];
      } catch (error) {
        if (!(error instanceof RefusalError)) throw error;
        if (error.status === 429) throw new NoMemberError(error.message);
        // The refusal of one token says nothing about the others. Each whole instance then gets its own refusal.
        if (!error.isOfToken) this.#unsupportedUntilMs = this.#facilities.monotonicMs() + unsupportedMs;
        return [];
      }
    });
  }
}

/** Whether two instances differ at most in the results of their checks and in their maintenance. */
export function haveSameDefinition(one: HostedInstance, other: HostedInstance): boolean {
  const textOf = ({ checks, maintenance: _maintenance, ...rest }: HostedInstance) =>
    JSON.stringify([rest, checks.map(({ status: _status, output: _output, ...check }) => check)]);
  return textOf(one) === textOf(other);
}

/** @param sender any instance of the host */
export function toConfirmation(sender: HostedInstance, instances: readonly LeasedInstance[]): Confirmation {
  const { name, address } = sender.node;
  return { node: { name, address }, claim: sender.claim, instances: instances.map(toUnchanged) };
}

function toUnchanged({ lease, instance: { checks, maintenance } }: LeasedInstance): UnchangedInstance {
  const in_maintenance = maintenance === undefined ? undefined : maintenance !== null;
  return { ...lease, in_maintenance, results: checks.map(({ status, output }) => ({ status, output })) };
}

/** Returns the first waiter, and as many further waiters with its token as fit into one request. */
function nextBatchOf(waiting: readonly Waiter[]): Waiter[] {
  const batch: Waiter[] = [];
  let bytes = 0;
  for (const waiter of waiting.filter(({ token }) => token === waiting[0]?.token)) {
    bytes += Buffer.byteLength(JSON.stringify(toUnchanged(waiter))) + 1;
    if (batch.length === maxConfirmedInstances || (batch.length > 0 && bytes > maxInstancesBytes)) break;
    batch.push(waiter);
  }
  return batch;
}
