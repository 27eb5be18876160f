/**
 * A restart of a large cluster makes each instance `unknown`, which this file calls its *departure*. Its heartbeats, its
 * checks or its source then make it `up` again, in one or more steps. Storing all these events would cost more than the
 * restart itself, and they say nothing that the registry's own event of the restart does not say. So the history on disk
 * omits them (`omitted-events.ts`), and only the memory keeps them for the watches.
 *
 * A snapshot cannot wait to see which instances return. So the departure is omitted first. If the instance then fails,
 * returns late or changes in any other way, the history *owes* it the omitted events, and writes them into their pages.
 */

import type { CheckState } from '../../shared/replicated/checks/checks.ts';
import { lowerBound } from '../../shared/replicated/collections/sorted-keys.ts';
import type { EventHeader, InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { type Change, eventIn, eventsOf, StatusRun } from '../../state/registry/catalog/status-runs.ts';

/** An instance returns late if it needs longer than this after the latest restart. */
const routineMs = 300_000;

/** The omitted events must stay in memory for this long after a restart, so that each of them stays for five minutes. */
export const omittedInMemoryMs = routineMs + 300_000;

/** An instance with a long lease can stay presumed over several restarts. */
const maxRestarts = 16;

/** The estimated memory of an omitted change. */
const bytesPerChange = { inRun: 80, event: 300, check: 120 } as const;

/** The revisions from the first to the last omitted event of one cold start, and the reason that these events have. */
interface Departures {
  readonly first: number;
  last: number;
  readonly reason?: string | undefined;
}

/** What must outlast a restart of this member. */
export interface StoredRestarts {
  /** The time of the latest mass restart, by the leader's wall clock. */
  readonly atMs: number;
  readonly departures: readonly Departures[];
}

/** Returns an owed event. It gets the time that the placeholder has. */
export type OwedEvent = (atMs: number) => RegistryEvent;

/** Decides which changes the history on disk omits, and keeps those changes in memory. */
export class MassRestarts {
  /** The omitted events that must now be stored after all, by their revisions. The archive removes what it has written. */
  readonly owed = new Map<number, OwedEvent>();
  readonly #maxBytes: number;
  #atMs: number;
  #departures: Departures[];
  /** The revision before the latest cold start that this process has applied. */
  #coldStartAfter: number | null = null;
  /** The omitted changes, by ascending revision. */
  #changes: Change[] = [];
  #bytes = 0;
  /** The leases that are still presumed, and have got their own events. Their further steps are stored too. */
  readonly #ownLeases = new Set<number>();

  /** @param maxBytes further changes are stored when the omitted ones take this much memory, so that no watch misses any */
  constructor(maxBytes: number, { atMs, departures }: StoredRestarts = { atMs: 0, departures: [] }) {
    this.#maxBytes = maxBytes;
    this.#atMs = atMs;
    this.#departures = [...departures];
  }

  stored(): StoredRestarts {
    return { atMs: this.#atMs, departures: this.#departures };
  }

  /** Call this before the changes of a mass restart, with the revision before them and with their time. */
  begin(revision: number, atMs: number): void {
    this.#coldStartAfter = revision;
    this.#atMs = atMs;
  }

  forgetChanges(): void {
    this.#changes = [];
    this.#bytes = 0;
  }

  /** Takes each change in order, also one that a start applies again. */
  take(change: Change): void {
    if (this.#coldStartAfter === null && this.#departures.length === 0) return;
    if (!(change instanceof StatusRun)) this.#takeEvent(change);
    else if (this.#isRoutineRun(change)) this.#omit(change, change.length * bytesPerChange.inRun);
    else if (change.after.status === 'up') for (const event of eventsOf(change)) this.#takeEvent(event);
  }

  #isRoutineRun(run: StatusRun): boolean {
    if (run.after.status !== 'up') return this.#isOfColdStart(run);
    for (let revision = run.firstRevision; revision <= run.lastRevision; revision++)
      if (!this.#departuresWith(run.revisionBefore(revision))) return false;
    return !this.#isLate(run);
  }

  #takeEvent(event: RegistryEvent): void {
    const header = eventHeaderOf(event);
    const { instance, previous } = header;
    if (!previous) return;
    if (previous.presumed) this.#takeStep(event, header, previous);
    else if (instance.presumed && this.#isOfColdStart(event) && isRoutineStep(header))
      this.#omit(event, bytesOf(header));
  }

  /** Takes an event of an instance that was presumed until then. */
  #takeStep(event: RegistryEvent, header: EventHeader, previous: InstanceHeader): void {
    const { instance } = header;
    const hasOwnEvents = this.#ownLeases.delete(previous.leaseId);
    if (!hasOwnEvents && isUntroubled(previous) && this.#departuresWith(departureOf(previous))) {
      if (isRoutineStep(header) && !this.#isLate(event)) {
        this.#omit(event, bytesOf(header));
        return;
      }
      this.#oweEventsBefore(previous);
    }
    if (instance !== previous && instance.presumed === 'up' && instance.checks) this.#ownLeases.add(instance.leaseId);
  }

  #isOfColdStart({ atMs }: Change): boolean {
    return this.#coldStartAfter !== null && atMs === this.#atMs;
  }

  #isLate({ atMs }: Change): boolean {
    return atMs - this.#atMs > routineMs;
  }

  #departuresWith(revision: number): Departures | undefined {
    return this.#departures.findLast(({ first, last }) => first <= revision && revision <= last);
  }

  #omit(change: Change, bytes: number): void {
    if (this.#bytes + bytes > this.#maxBytes) return;
    this.#bytes += bytes;
    this.#changes.push(change);
    if (!this.#isOfColdStart(change)) return;
    const [first, last] = [(this.#coldStartAfter ?? 0) + 1, lastRevisionOf(change)];
    const known = this.#departuresWith(first);
    if (known) known.last = Math.max(known.last, last);
    else this.#departures = [...this.#departures, { first, last, reason: change.reason }].slice(-maxRestarts);
  }

  /** Owes the events that have led from `up` to this version of an instance. */
  #oweEventsBefore(version: InstanceHeader): void {
    const event = this.eventOf(version.revision);
    if (!event) {
      const revision = departureOf(version);
      const reason = this.#departuresWith(revision)?.reason;
      this.owed.set(revision, (atMs) => rebuiltDeparture(version, { revision, atMs, reason }));
      return;
    }
    this.owed.set(event.revision, () => event);
    const { previous } = eventHeaderOf(event);
    if (previous?.presumed) this.#oweEventsBefore(previous);
  }

  /** Whether the change with this revision is omitted, and still in memory. */
  has(revision: number): boolean {
    return this.#changeWith(revision) !== undefined;
  }

  /** Returns the omitted event with this revision, if it is still in memory. */
  eventOf(revision: number): RegistryEvent | undefined {
    const change = this.#changeWith(revision);
    return change && eventIn(change, revision);
  }

  #changeWith(revision: number): Change | undefined {
    const change = this.#changes[lowerBound(this.#changes, revision, lastRevisionOf)];
    return change && firstRevisionOf(change) <= revision ? change : undefined;
  }
}

const bytesOf = ({ instance }: EventHeader): number =>
  bytesPerChange.event + bytesPerChange.check * (instance.checks?.length ?? 0);

const firstRevisionOf = (change: Change): number =>
  change instanceof StatusRun ? change.firstRevision : change.revision;

const lastRevisionOf = (change: Change): number =>
  change instanceof StatusRun ? change.lastRevision : change.revision;

/** Whether an event changes nothing except whether an untroubled instance, or one of its checks, has been observed. */
function isRoutineStep({ type, instance, previous }: EventHeader): boolean {
  if (!previous || (type !== 'status' && type !== 'updated')) return false;
  const isSame = instance.registration === previous.registration && instance.maintenance === previous.maintenance;
  return isSame && isUntroubled(previous) && isUntroubled(instance);
}

/** Whether an instance gets traffic without any warning. A candidate never counts, because a restart concerns its election. */
function isUntroubled({ registration, status, presumed, maintenance, checks }: InstanceHeader): boolean {
  if (registration.candidate || maintenance?.draining || (status !== 'up' && presumed !== 'up')) return false;
  return checks?.every((check) => check.status === 'passing' || isAwaited(check)) ?? true;
}

/** Whether a check is as a cold start leaves it. */
const isAwaited = ({ status, output }: CheckState): boolean => status === 'unknown' && output === '';

/** Returns the revision with which an instance that is presumed to be up has become `unknown`. */
function departureOf({ revision, checks = [] }: InstanceHeader): number {
  return checks.reduce((least, check) => (isAwaited(check) ? Math.min(least, check.revision) : least), revision);
}

/**
 * Builds a departure that the memory no longer has, from a later version of its instance. Nothing shows since when the checks
 * had passed before, or with which outputs. So they get the time of the departure, and no output.
 */
function rebuiltDeparture(
  version: InstanceHeader,
  own: Pick<RegistryEvent, 'revision' | 'atMs' | 'reason'>,
): RegistryEvent {
  const { presumed: _presumed, ...later } = instanceOf(version);
  const { revision, atMs } = own;
  const lastHeartbeatMs = Math.min(later.lastHeartbeatMs, atMs);
  const checksWith = (status: CheckState['status']) =>
    later.checks?.map((check) => ({ ...check, status, output: '', sinceMs: atMs, revision }));
  return {
    ...own,
    type: 'status',
    instance: { ...later, presumed: 'up', revision, lastHeartbeatMs, checks: checksWith('unknown') },
    previous: { ...later, status: 'up', revision: 0, lastHeartbeatMs, checks: checksWith('passing') },
  };
}
