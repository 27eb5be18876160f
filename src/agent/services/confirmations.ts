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

/** The link carries 16 recovery requests at a time. The rest is left for failures and for the changes of callers. */
const maxRequests = 12;

/** If the members cannot be reached with a confirmation, the agent does not try one again for this time. */
const suspendedMs = 60_000;

/** After this many failed confirmations in a row, a whole instance shows whether other requests fail too. */
const failuresBeforeTrial = 2;

/** An instance that the members have accepted, with the lease that they gave it. */
export interface LeasedInstance {
  readonly lease: HostedLease;
  readonly instance: HostedInstance;
}

export interface Candidate {
  readonly token: string | undefined;
  readonly signal: AbortSignal;
  /** Returns the instance as it is now, or nothing if a confirmation can no longer restore it. */
  read(): LeasedInstance | undefined;
  onSend(leased: LeasedInstance): void;
}

/**
 * - `unconfirmed`: the instance must be sent as a whole.
 * - `trial`: the instance must be sent as a whole and at once. If that works, call `suspend`.
 * - `interrupted`: another instance has ended the request, so this one needs a new request.
 */
type Outcome = 'confirmed' | 'unconfirmed' | 'trial' | 'interrupted';

interface Waiter extends Candidate {
  resolve(outcome: Outcome): void;
  reject(error: unknown): void;
}

type Batch = readonly (Waiter & LeasedInstance)[];

export class Confirmations {
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  readonly #pace: RecoveryPace;
  /** The instances that are in no request yet. */
  readonly #waiting = new Set<Waiter>();
  #isGathering = false;
  #requests = 0;
  /** The first request goes alone, so that a host with many tokens asks an overloaded member only once. */
  #isServed = false;
  #failuresInARow = 0;
  #suspendedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(members: MemberCalls, facilities: Facilities, pace: RecoveryPace) {
    this.#members = members;
    this.#facilities = facilities;
    this.#pace = pace;
  }

  /** @throws NoMemberError */
  confirm(candidate: Candidate): Promise<Outcome> {
    let stopListening = () => {};
    const outcome = new Promise<Outcome>((resolve, reject) => {
      const waiter = { ...candidate, resolve, reject };
      this.#waiting.add(waiter);
      stopListening = onAbort(candidate.signal, () => {
        this.#waiting.delete(waiter);
        reject(new NoMemberError('No member has responded in time.'));
      });
    });
    if (!this.#isGathering) void this.#gather();
    return outcome.finally(stopListening);
  }

  /** Leaves all instances unconfirmed for a while, because a member or a proxy does not take confirmations. */
  suspend(): void {
    this.#suspendedUntilMs = this.#facilities.monotonicMs() + suspendedMs;
    this.#failuresInARow = 0;
  }

  async #gather(): Promise<void> {
    this.#isGathering = true;
    await sleep(this.#facilities, gatherMs);
    this.#isGathering = false;
    this.#sendWaiting();
  }

  #sendWaiting(): void {
    while (this.#waiting.size > 0 && this.#requests < (this.#isServed ? maxRequests : 1)) {
      void this.#settle(this.#takeBatch());
    }
    if (this.#requests === 0) this.#isServed = false;
  }

  /** Takes the first waiter, and as many further waiters with its token as fit into one request, with their results of now. */
  #takeBatch(): Batch {
    const waiting = [...this.#waiting];
    const isSuspended = this.#facilities.monotonicMs() < this.#suspendedUntilMs;
    const batch: Batch[number][] = [];
    let bytes = 0;
    for (const waiter of waiting.filter(({ token }) => token === waiting[0]?.token)) {
      const leased = isSuspended ? undefined : waiter.read();
      if (leased) {
        bytes += Buffer.byteLength(JSON.stringify(toUnchanged(leased))) + 1;
        if (batch.length === maxConfirmedInstances || (batch.length > 0 && bytes > maxInstancesBytes)) break;
        batch.push({ ...waiter, ...leased });
      } else {
        waiter.resolve('unconfirmed');
      }
      this.#waiting.delete(waiter);
    }
    return batch;
  }

  async #settle(batch: Batch): Promise<void> {
    const [first] = batch;
    if (!first) return;
    this.#requests++;
    // The results of an aborted instance may be outdated, so the request ends.
    const ending = new Ending(batch.map(({ signal }) => signal));
    try {
      const confirmed = await this.#pace.runNow(ending.signal, () => this.#send(first, batch, ending.signal));
      for (const [position, { resolve }] of batch.entries()) {
        resolve(confirmed[position] === true ? 'confirmed' : 'unconfirmed');
      }
    } catch (error) {
      for (const { resolve, reject } of batch) {
        if (ending.signal.aborted) resolve('interrupted');
        else reject(error);
      }
    }
    ending.release();
    this.#requests--;
    this.#sendWaiting();
  }

  async #send(first: Batch[number], batch: Batch, signal: AbortSignal): Promise<ConfirmationResult['confirmed']> {
    for (const { onSend, lease, instance } of batch) onSend({ lease, instance });
    const body = toConfirmation(first.instance, batch);
    const request = { method: 'PUT', path: confirmationPath, token: first.token, body, signal } as const;
    let confirmed: ConfirmationResult['confirmed'] = [];
    try {
      const result = await this.#members.send<ConfirmationResult | null>({ ...request, isRecovery: true });
      confirmed = result?.confirmed ?? [];
    } catch (error) {
      if (signal.aborted) throw error;
      if (!(error instanceof RefusalError) || error.status === 429) {
        this.#noteFailure(first);
        throw error instanceof RefusalError ? new NoMemberError(error.message) : error;
      }
      // The refusal of one token says nothing about the others. Each whole instance then gets its own refusal.
      if (!error.isOfToken) this.suspend();
    }
    this.#isServed = true;
    this.#failuresInARow = 0;
    return confirmed;
  }

  /** Requests that fail together count as one failure. */
  #noteFailure(first: Waiter): void {
    this.#isServed = false;
    if (this.#pace.pauseMs === 0 && ++this.#failuresInARow >= failuresBeforeTrial) first.resolve('trial');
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
