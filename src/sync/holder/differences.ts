import { maxChangeBytes, type SourceChangeResult } from '../../shared/model/sources/source-service.ts';
import { isTakenAsUp } from '../../shared/replicated/conditions.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { countItems, maxItemsPerChange, type SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { sortedJson } from '../../shared/replicated/validation/json-values.ts';
import { keyOf, type WantedInstance, type WantedState } from './wanted-state.ts';

export type RefusedInstance = SourceChangeResult['refused'][number];

/** The items of one change. */
export interface Batch {
  readonly put: readonly WantedInstance[];
  readonly remove: readonly InstanceKey[];
  readonly doubt: readonly InstanceKey[];
  /** The instances that no change has room for. They are not sent. */
  readonly oversized: readonly WantedInstance[];
  /** Whether no difference remains after this batch. */
  readonly isLast: boolean;
}

/** What a change has achieved. */
export interface BatchOutcome {
  /** The refusals that have not been reported yet. */
  readonly news: readonly RefusedInstance[];
  readonly put: number;
  readonly removed: number;
  /** The number of items that took effect after an earlier refusal. */
  readonly readmitted: number;
}

/** The rest of the limit is for the other fields of a change. */
const maxItemBytes = maxChangeBytes - 4_096;

const encoder = new TextEncoder();

/** An instance that the registry has. */
interface Listed extends InstanceKey {
  /** The put that the instance equals, or `null` if no such put is known. */
  readonly json: string | null;
  /** Whether a doubt would change the instance, which it does only while the instance is `up` or presumed. */
  readonly needsDoubt: boolean;
}

/** A put that was refused. */
interface RefusedPut {
  readonly json: string;
  readonly refusal: RefusedInstance;
}

/** Tracks how the instances in the registry differ from the wanted state. */
export class Differences {
  readonly #wanted: WantedState;
  readonly #listed = new Map<string, Listed>();
  readonly #toPut = new Set<string>();
  readonly #toRemove = new Set<string>();
  readonly #toDoubt = new Set<string>();
  /** These puts are not sent again until they change, or until `retryRefused` is called. */
  readonly #refusedPuts = new Map<string, RefusedPut>();
  /** The refused puts that are due again. They still count as refused, so that the count does not flicker. */
  readonly #retried = new Set<string>();
  /** These removals are not sent again until `retryRefused` is called. */
  readonly #refusedRemovals = new Set<string>();
  /** The error code that was last reported for each refused instance. */
  readonly #reported = new Map<string, string>();
  /** While removals are withheld, only the instances in this set may be removed. Otherwise it is `null`. */
  #released: Set<string> | null = null;

  constructor(wanted: WantedState) {
    this.#wanted = wanted;
  }

  get isEmpty(): boolean {
    return this.#toPut.size + this.#toRemove.size + this.#toDoubt.size === 0;
  }

  /** The number of refused puts. */
  get refusedCount(): number {
    return this.#refusedPuts.size;
  }

  get firstRefusal(): RefusedInstance | undefined {
    return this.#refusedPuts.values().next().value?.refusal;
  }

  get hasRefusals(): boolean {
    return this.#refusedPuts.size + this.#refusedRemovals.size > 0;
  }

  /** Forgets what the registry has. Call `addListed` for each page of the source's instances, and then `compareAll`. */
  clear(): void {
    const all = [this.#listed, this.#toPut, this.#toRemove, this.#toDoubt, this.#refusedPuts, this.#refusedRemovals];
    for (const each of [...all, this.#retried]) each.clear();
  }

  addListed(records: readonly InstanceRecord[]): void {
    for (const record of records) {
      const wanted = this.#wanted.get(keyOf(record));
      const json = wanted && provesEqual(record, wanted.instance) ? wanted.json : null;
      this.#listed.set(keyOf(record), { name: record.name, id: record.id, json, needsDoubt: isTakenAsUp(record) });
    }
  }

  compareAll(): void {
    this.compare(this.#wanted.keys());
    this.compare(this.#listed.keys());
  }

  compare(keys: Iterable<string>): void {
    for (const key of keys) {
      const json = this.#wanted.get(key)?.json;
      const listed = this.#listed.get(key);
      const isSurplus = json === undefined && listed !== undefined;
      if (json !== this.#refusedPuts.get(key)?.json) this.#refusedPuts.delete(key);
      if (!isSurplus) this.#refusedRemovals.delete(key);
      if (!isSurplus && json === listed?.json) this.#reported.delete(key);
      if (!this.#refusedPuts.has(key)) this.#retried.delete(key);
      const isRefused = this.#refusedPuts.has(key) && !this.#retried.has(key);
      const isWithheld = isSurplus && this.#released?.has(key) === false;
      // The earlier copy of an instance whose put was refused is outdated, so it must not stay `up`.
      const isUnconfirmed = isWithheld || isRefused;
      setMembership(this.#toPut, key, json !== undefined && json !== listed?.json && !isRefused);
      setMembership(this.#toRemove, key, isSurplus && !isWithheld && !this.#refusedRemovals.has(key));
      setMembership(this.#toDoubt, key, isUnconfirmed && listed?.needsDoubt === true);
    }
  }

  /** While removals are withheld, an instance that is no longer wanted is doubted instead, unless it is released. */
  withholdRemovals(withholds: boolean): void {
    this.#released = withholds ? new Set() : null;
    this.compare(this.#listed.keys());
  }

  /** Allows the removal of an instance, because the origin has reported that it is gone. */
  release(key: string): void {
    this.#released?.add(key);
  }

  /**
   * Makes the oldest refusals due again. They fill at most one change, so that thousands of them cannot delay the
   * changes of other instances.
   */
  retryRefused(): void {
    const keys: string[] = [];
    for (const refused of [this.#refusedPuts, this.#refusedRemovals]) {
      const end = keys.length + maxItemsPerChange / 2;
      for (const key of refused.keys()) {
        if (refused === this.#refusedPuts) this.#retried.add(key);
        else refused.delete(key);
        if (keys.push(key) === end) break;
      }
    }
    this.compare(keys);
  }

  /** Removals follow all puts, so that an interrupted replacement leaves no service without instances. */
  nextBatch(): Batch {
    const put: WantedInstance[] = [];
    const oversized: WantedInstance[] = [];
    const remove: InstanceKey[] = [];
    const doubt: InstanceKey[] = [];
    const items = { put, remove, doubt, oversized };
    let bytes = 0;
    const fits = (size: number) => {
      bytes += size;
      return bytes <= maxItemBytes && countItems(items) < maxItemsPerChange;
    };
    for (const key of this.#toPut) {
      const wanted = this.#wanted.get(key) as WantedInstance;
      const size = bytesOf(wanted.json);
      if (size > maxItemBytes) oversized.push(wanted);
      else if (fits(size)) put.push(wanted);
      else return { ...items, isLast: false };
    }
    for (const [keys, list] of [
      [this.#toDoubt, doubt],
      [this.#toRemove, remove],
    ] as const) {
      for (const key of keys) {
        const { name, id } = this.#listed.get(key) as Listed;
        if (fits(bytesOf(JSON.stringify({ name, id })))) list.push({ name, id });
        else return { ...items, isLast: false };
      }
    }
    return { ...items, isLast: true };
  }

  /**
   * Records that the registry has applied a batch. The wanted state may have changed since the batch was built.
   */
  applied({ put, remove, doubt, oversized }: Batch, refused: readonly RefusedInstance[]): BatchOutcome {
    const refusals = new Map([...refused, ...oversized.map(tooLarge)].map((each) => [keyOf(each), each]));
    const outcome = { news: [] as RefusedInstance[], put: 0, removed: 0, readmitted: 0 };
    const refusalOf = (key: string) => {
      const refusal = refusals.get(key);
      if (refusal && this.#reported.get(key) !== refusal.error) outcome.news.push(refusal);
      if (refusal) this.#reported.set(key, refusal.error);
      else if (this.#reported.delete(key)) outcome.readmitted++;
      return refusal;
    };
    for (const { instance, json } of [...put, ...oversized]) {
      const { name, id, status = 'up' } = instance;
      const key = keyOf(instance);
      const refusal = refusalOf(key);
      // A put that is refused again moves to the end of the map, so that the next retry takes other puts.
      this.#refusedPuts.delete(key);
      this.#retried.delete(key);
      if (refusal) this.#refusedPuts.set(key, { json, refusal });
      else {
        this.#listed.set(key, { name, id, json, needsDoubt: status === 'up' });
        outcome.put++;
      }
      this.compare([key]);
    }
    // A refused doubt is not repeated. The put or the removal that follows it is refused too, and is reported then.
    for (const { name, id } of doubt)
      this.#listed.set(keyOf({ name, id }), { name, id, json: null, needsDoubt: false });
    this.compare(doubt.map(keyOf));
    for (const key of remove.map(keyOf)) {
      if (refusalOf(key)) this.#refusedRemovals.add(key);
      else {
        this.#listed.delete(key);
        this.#released?.delete(key);
        outcome.removed++;
      }
      this.compare([key]);
    }
    return outcome;
  }
}

function setMembership(set: Set<string>, key: string, isMember: boolean): void {
  if (isMember) set.add(key);
  else set.delete(key);
}

/** The size includes the comma that follows an item in a list. */
function bytesOf(json: string): number {
  return encoder.encode(json).length + 1;
}

function tooLarge({ instance: { name, id } }: WantedInstance): RefusedInstance {
  const message = `The instance has more than ${maxItemBytes} bytes. Reduce its metadata.`;
  return { name, id, error: 'payload_too_large', message };
}

/**
 * A record does not show the fields for Consul's API, nor whether its drain or weight comes from an operator, nor
 * whether its presumption comes from the origin. Such an instance is put again, which causes no event if nothing has changed.
 */
function provesEqual(record: InstanceRecord, instance: SourceInstance): boolean {
  const hasMaintenance = ({ draining, maintenance, weight = 100 }: InstanceRecord | SourceInstance) =>
    draining || maintenance || weight !== 100;
  if (instance.consul || instance.presumed || hasMaintenance(record) || hasMaintenance(instance)) return false;
  const { version, interfaces, metadata = {}, status = 'up', warning = false } = instance;
  return (
    sortedJson([version, interfaces, metadata, status, warning]) ===
    sortedJson([record.version, record.interfaces, record.metadata, record.status, record.warning ?? false])
  );
}
