import {
  awaitedUntilMs,
  type ClientPartition,
  canExpire,
  catchUpMs,
  countsAsCut,
  isLastResortAfter,
  isSilentAfter,
  standInOf,
} from '../../shared/model/client-partition.ts';
import type { ChangeEvent, WatchedRecord } from '../../shared/model/results.ts';
import { isServing, isTakenAsUp } from '../../shared/replicated/conditions.ts';
import { environmentOf } from '../../shared/replicated/drains/guard.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { Facilities } from '../calls/facilities.ts';
import type { InstanceTable } from './instance-table.ts';

type Named = Pick<InstanceRecord, 'name' | 'id'>;

const noCut: ClientPartition = { fromMs: Number.NEGATIVE_INFINITY, untilMs: Number.NEGATIVE_INFINITY };

/** Puts off the changes by which a view would lose silent instances after a client partition. */
export class AwaitedInstances {
  readonly #facilities: Facilities;
  readonly #keepMs: number;
  readonly #onDue: () => void;
  /** What the registry says about each instance that the view still shows as up, and since when the view may be wrong. */
  readonly #awaited = new Map<string, { readonly record: WatchedRecord; readonly sinceMs: number }>();
  /** The awaited instances that stay only while no other instance serves, by service and id. */
  readonly #lastResorts = new Map<string, Map<string, WatchedRecord>>();
  #cut = noCut;
  #dueAtMs = Number.POSITIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;

  /** @param onDue is called when `takeDue` may have a result */
  constructor(facilities: Facilities, keepMs: number, onDue: () => void) {
    this.#facilities = facilities;
    this.#keepMs = keepMs;
    this.#onDue = onDue;
  }

  /** Notes that the watch works again. */
  returned(cut: ClientPartition): void {
    if (countsAsCut(cut)) this.#cut = cut;
  }

  /** Awaits no instance that the next state lacks, because a state with another visibility may be hiding it. */
  forgetCut(): void {
    this.#cut = noCut;
  }

  /** When the registry last confirmed the oldest awaited instance; `null` if none is awaited. */
  get sinceMs(): number | null {
    const [oldest] = this.#awaited.values();
    return oldest?.sinceMs ?? null;
  }

  hasLastResorts(name: string): boolean {
    return this.#lastResorts.has(name);
  }

  /** Whether further changes from the time of the cut may still arrive. */
  get isCatchingUp(): boolean {
    return this.#facilities.monotonicMs() < this.#cut.untilMs + catchUpMs;
  }

  sinceMsOf(record: Named): number | undefined {
    return this.#awaited.get(keyOf(record))?.sinceMs;
  }

  /** Returns the record that the view shows in place of the changed one, or `null` if the change applies at once. */
  standIn(before: InstanceRecord | null, change: Pick<ChangeEvent, 'type' | 'record'>): InstanceRecord | null {
    const { record } = change;
    const sinceMs = this.sinceMsOf(record) ?? this.#cut.fromMs;
    const untilMs = this.#untilMs(record, sinceMs);
    const isLastResort = isLastResortAfter(change) && !before?.draining;
    const isInTime = untilMs > this.#facilities.monotonicMs();
    if (!before || !isTakenAsUp(before) || !isInTime || !(isLastResort || isSilentAfter(change))) {
      this.forget(record);
      return null;
    }
    this.#awaited.set(keyOf(record), { record, sinceMs });
    const lastResorts = this.#lastResorts.get(record.name);
    if (isLastResort || lastResorts?.has(record.id))
      this.#lastResorts.set(record.name, (lastResorts ?? new Map()).set(record.id, record));
    this.#wakeAt(untilMs);
    if (isLastResort && this.isCatchingUp) this.#wakeAt(this.#cut.untilMs + catchUpMs);
    return standInOf(before, record);
  }

  /** A whole state does not say why it lacks an instance. The instance counts as expired if the cut was long enough. */
  standInForMissing(before: InstanceRecord): InstanceRecord | null {
    const silentMs = this.#facilities.monotonicMs() - (this.sinceMsOf(before) ?? this.#cut.fromMs);
    return this.standIn(before, {
      type: canExpire(before, silentMs) ? 'expired' : 'deregistered',
      record: { ...before, status: 'down' },
    });
  }

  forget(record: Named): void {
    this.#awaited.delete(keyOf(record));
    const lastResorts = this.#lastResorts.get(record.name);
    if (lastResorts?.delete(record.id) && lastResorts.size === 0) this.#lastResorts.delete(record.name);
  }

  /** Returns the changes of the last resorts in whose environment another instance of the table serves. */
  takeReplaced(table: InstanceTable, names: Iterable<string> = this.#lastResorts.keys()): readonly WatchedRecord[] {
    const replaced = [...names].flatMap((name) => {
      const kept = [...(this.#lastResorts.get(name)?.values() ?? [])];
      const shown = kept.flatMap(({ id }) => table.find(name, id) ?? []);
      const served = [...new Set(shown.map(environmentOf))].filter((environment) =>
        table.some(
          name,
          (each) => environmentOf(each) === environment && isServing(each) && !this.#awaited.has(keyOf(each)),
        ),
      );
      const ids = new Set(shown.filter((each) => served.includes(environmentOf(each))).map(({ id }) => id));
      return kept.filter(({ id }) => ids.has(id));
    });
    for (const record of replaced) this.forget(record);
    return replaced;
  }

  /** Returns the changes that have been put off long enough. */
  takeDue(table: InstanceTable): readonly WatchedRecord[] {
    const nowMs = this.#facilities.monotonicMs();
    if (nowMs < this.#dueAtMs) return [];
    this.stopTimer();
    const { isCatchingUp } = this;
    if (isCatchingUp) this.#wakeAt(this.#cut.untilMs + catchUpMs);
    const due = isCatchingUp ? [] : [...this.takeReplaced(table)];
    for (const { record, sinceMs } of this.#awaited.values()) {
      const untilMs = this.#untilMs(record, sinceMs);
      if (untilMs > nowMs) this.#wakeAt(untilMs);
      else due.push(record);
    }
    for (const record of due) this.forget(record);
    return due;
  }

  stopTimer(): void {
    this.#cancelTimer?.();
    this.#dueAtMs = Number.POSITIVE_INFINITY;
  }

  #untilMs(record: WatchedRecord, sinceMs: number): number {
    return Math.min(awaitedUntilMs(this.#cut, record), sinceMs + this.#keepMs);
  }

  #wakeAt(atMs: number): void {
    if (atMs >= this.#dueAtMs) return;
    this.#cancelTimer?.();
    this.#dueAtMs = atMs;
    this.#cancelTimer = this.#facilities.after(Math.ceil(atMs - this.#facilities.monotonicMs()), () => {
      // A timer can fire a little early. `takeDue` then sets another one.
      this.#dueAtMs = Number.NEGATIVE_INFINITY;
      this.#onDue();
    });
  }
}

function keyOf({ name, id }: Named): string {
  return `${name}/${id}`;
}
