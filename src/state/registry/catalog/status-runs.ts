/**
 * A restart of the cluster makes each instance `unknown`, and its next heartbeat makes it `up` again. For a routine
 * instance (`routine.ts`), these changes are no events yet: consecutive ones share a `StatusRun`, which has the numbers
 * that the rows had before. The history takes a run as a whole, and only a reader turns one of its changes into an event.
 */

import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { PackedEvent, type PackedRun } from './packed-events.ts';
import type { PackedRegistration } from './packed-registration.ts';
import type { Renewal } from './renewal.ts';
import { column, numbersPerRow, presumedUp, type Row, type RowReader, type RowState, rowOf, simplyUp } from './rows.ts';

/**
 * What a command produces: one event, or the changes of several consecutive revisions. A run is no `RegistryEvent`, so the
 * compiler makes each consumer decide whether runs concern it.
 */
export type Change = RegistryEvent | StatusRun;

/** A change stores the numbers that its row had before, and the size of its service. */
const numbersPerChange = numbersPerRow + 1;

/** Consecutive runs share a block of numbers, which lies outside the heap and so costs no garbage collection. */
const changesPerBlock = 1_024;

/** `StatusRun.at` assembles the numbers of a row here. */
const numbers = new Float64Array(numbersPerRow);

export class StatusRun implements PackedRun {
  readonly type = 'status';
  readonly firstRevision: number;
  readonly atMs: number;
  readonly actor: string | undefined;
  readonly reason: string | undefined;
  /** The states of all rows of this run, before and after their change. */
  readonly before: RowState;
  readonly after: RowState;
  /** A cold start is no heartbeat, so its rows keep their `lastHeartbeatMs`. */
  readonly renewal: Renewal;
  readonly registrations: PackedRegistration[] = [];
  /** The rest of a block, which begins with the numbers of this run. */
  readonly #numbers: Float64Array;
  /** Caches find an event by its identity, so each is made only once. */
  #events: (RegistryEvent | undefined)[] | undefined;

  /** @param earlier the previous run, whose block this run continues */
  constructor(
    after: RowState,
    renewal: Renewal,
    { revision, atMs, actor, reason }: Pick<RegistryEvent, 'revision' | 'atMs' | 'actor' | 'reason'>,
    earlier: StatusRun | undefined,
  ) {
    this.#numbers = earlier?.hasRoom
      ? earlier.#numbers.subarray(earlier.length * numbersPerChange)
      : new Float64Array(changesPerBlock * numbersPerChange);
    this.firstRevision = revision;
    this.atMs = atMs;
    this.actor = actor;
    this.reason = reason;
    this.before = after === simplyUp ? presumedUp : simplyUp;
    this.after = after;
    this.renewal = renewal;
  }

  get length(): number {
    return this.registrations.length;
  }

  get hasRoom(): boolean {
    return this.length * numbersPerChange < this.#numbers.length;
  }

  get lastRevision(): number {
    return this.firstRevision + this.length - 1;
  }

  /** Notes a row that is about to get the next revision. */
  add(rows: RowReader, slot: number, serviceSize: number): void {
    const first = this.length * numbersPerChange;
    rows.copyNumbers(slot, this.#numbers, first);
    this.#numbers[first + numbersPerRow] = serviceSize;
    this.registrations.push(rows.registrationAt(slot));
  }

  /** Returns the revision that the instance had before the change with this revision. */
  revisionBefore(revision: number): number {
    return this.#numbers[(revision - this.firstRevision) * numbersPerChange + column.revision] as number;
  }

  eventOf(revision: number): RegistryEvent {
    const position = revision - this.firstRevision;
    this.#events ??= new Array(this.length);
    const serviceSize = this.#numbers[position * numbersPerChange + numbersPerRow];
    this.#events[position] ??= new PackedEvent(this, 2 * position, serviceSize);
    return this.#events[position];
  }

  /** A run looks like a table in which each instance after its change is followed by the instance before it. */
  get rows(): PackedRun['rows'] {
    return this;
  }

  registrationAt(slot: number): PackedRegistration {
    return this.registrations[slot >> 1] as PackedRegistration;
  }

  revisionAt(slot: number): number {
    return this.firstRevision + (slot >> 1);
  }

  /** The row after a change gets its numbers as in `Rows.changeState`. */
  at(slot: number): Row {
    const first = (slot >> 1) * numbersPerChange;
    if (slot % 2 === 1) return rowOf(this.registrationAt(slot), this.before, this.#numbers, first);
    for (let at = 0; at < numbersPerRow; at++) numbers[at] = this.#numbers[first + at] as number;
    numbers[column.revision] = this.revisionAt(slot);
    numbers[column.leaseRenewedAtMs] = this.renewal.leaseRenewedAtMs;
    numbers[column.lastHeartbeatIndex] = this.renewal.lastHeartbeatIndex;
    if (this.after === simplyUp) numbers[column.lastHeartbeatMs] = this.renewal.lastHeartbeatMs;
    return rowOf(this.registrationAt(slot), this.after, numbers, 0);
  }
}

/** Returns the event of one of the revisions of a change. */
export function eventIn(change: Change, revision: number): RegistryEvent {
  return change instanceof StatusRun ? change.eventOf(revision) : change;
}

export function eventsOf(change: Change): RegistryEvent[] {
  if (!(change instanceof StatusRun)) return [change];
  return change.registrations.map((_, position) => change.eventOf(change.firstRevision + position));
}
