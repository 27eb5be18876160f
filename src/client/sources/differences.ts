import type { InstanceRecord } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import {
  maxChangeBytes,
  maxItemsPerChange,
  type SourceChangeResult,
  type SourceInstance,
} from '../../model/sources/sources.ts';
import { keyOf, type WantedInstance, type WantedState } from './wanted-state.ts';

export type Refusal = SourceChangeResult['refused'][number];

/** The items of one change. */
export interface Batch {
  readonly put: readonly WantedInstance[];
  readonly remove: readonly InstanceKey[];
  /** The instances that no change has room for. They are not sent. */
  readonly oversized: readonly WantedInstance[];
  /** Whether no difference remains after this batch. */
  readonly isLast: boolean;
}

/** The rest of the limit is for the other fields of a change. */
const maxItemBytes = maxChangeBytes - 1_024;

const encoder = new TextEncoder();

/** An instance that the registry has. `json` is the put that it equals, or `null` if no such put is known. */
interface Listed extends InstanceKey {
  readonly json: string | null;
}

/** Tracks how the instances in the registry differ from the wanted state. */
export class Differences {
  readonly #wanted: WantedState;
  readonly #listed = new Map<string, Listed>();
  readonly #toPut = new Set<string>();
  readonly #toRemove = new Set<string>();
  /** The puts that were refused. They are not sent again until they change, or until `retryRefused` is called. */
  readonly #refused = new Map<string, string>();
  /** The error code that was last reported for each refused instance. */
  readonly #reported = new Map<string, string>();

  constructor(wanted: WantedState) {
    this.#wanted = wanted;
  }

  get isEmpty(): boolean {
    return this.#toPut.size === 0 && this.#toRemove.size === 0;
  }

  get refusedCount(): number {
    return this.#refused.size;
  }

  /** Starts again from the complete list of the source's instances. */
  reset(records: readonly InstanceRecord[]): void {
    for (const each of [this.#listed, this.#toPut, this.#toRemove, this.#refused]) each.clear();
    for (const record of records) {
      const wanted = this.#wanted.get(keyOf(record));
      const json = wanted && provesEqual(record, wanted.instance) ? wanted.json : null;
      this.#listed.set(keyOf(record), { name: record.name, id: record.id, json });
    }
    this.compare(this.#wanted.keys());
    this.compare(this.#listed.keys());
  }

  compare(keys: Iterable<string>): void {
    for (const key of keys) {
      const json = this.#wanted.get(key)?.json;
      const listed = this.#listed.get(key);
      if (json !== this.#refused.get(key)) this.#refused.delete(key);
      if (json === undefined || json === listed?.json) this.#reported.delete(key);
      setMembership(this.#toPut, key, json !== undefined && json !== listed?.json && !this.#refused.has(key));
      setMembership(this.#toRemove, key, json === undefined && listed !== undefined);
    }
  }

  retryRefused(): void {
    const keys = [...this.#refused.keys()];
    this.#refused.clear();
    this.compare(keys);
  }

  /** Removals follow all puts, so that an interrupted replacement leaves no service without instances. */
  nextBatch(): Batch {
    const put: WantedInstance[] = [];
    const oversized: WantedInstance[] = [];
    const remove: InstanceKey[] = [];
    let bytes = 0;
    const fits = (size: number) => {
      bytes += size;
      return bytes <= maxItemBytes && put.length + remove.length < maxItemsPerChange;
    };
    for (const key of this.#toPut) {
      const wanted = this.#wanted.get(key) as WantedInstance;
      const size = bytesOf(wanted.json);
      if (size > maxItemBytes) oversized.push(wanted);
      else if (fits(size)) put.push(wanted);
      else return { put, remove, oversized, isLast: false };
    }
    for (const key of this.#toRemove) {
      const { name, id } = this.#listed.get(key) as Listed;
      if (fits(bytesOf(JSON.stringify({ name, id })))) remove.push({ name, id });
      else return { put, remove, oversized, isLast: false };
    }
    return { put, remove, oversized, isLast: true };
  }

  /**
   * Records that the registry has applied a batch. The wanted state may have changed since the batch was built.
   * @returns the refusals that have not been reported yet
   */
  applied({ put, remove, oversized }: Batch, refused: readonly Refusal[]): readonly Refusal[] {
    const refusals = new Map([...refused, ...oversized.map(tooLarge)].map((each) => [keyOf(each), each]));
    const news: Refusal[] = [];
    for (const { instance, json } of [...put, ...oversized]) {
      const key = keyOf(instance);
      const refusal = refusals.get(key);
      if (refusal) {
        if (this.#reported.get(key) !== refusal.error) news.push(refusal);
        this.#reported.set(key, refusal.error);
        this.#refused.set(key, json);
      } else this.#listed.set(key, { name: instance.name, id: instance.id, json });
      this.compare([key]);
    }
    for (const key of remove.map(keyOf)) {
      this.#listed.delete(key);
      this.compare([key]);
    }
    return news;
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

function tooLarge({ instance: { name, id } }: WantedInstance): Refusal {
  const message = `The instance has more than ${maxItemBytes} bytes. Reduce its metadata.`;
  return { name, id, error: 'payload_too_large', message };
}

/**
 * A record does not show the fields for Consul's API, nor whether its drain or weight comes from an operator. Such an
 * instance is put again, which causes no event if nothing has changed.
 */
function provesEqual(record: InstanceRecord, instance: SourceInstance): boolean {
  const hasMaintenance = ({ draining, weight = 100 }: InstanceRecord | SourceInstance) => draining || weight !== 100;
  if (instance.consul || hasMaintenance(record) || hasMaintenance(instance)) return false;
  const { version, interfaces, metadata = {}, status = 'up' } = instance;
  return (
    sortedJson([version, interfaces, metadata, status]) ===
    sortedJson([record.version, record.interfaces, record.metadata, record.status])
  );
}

function sortedJson(value: unknown): string {
  return JSON.stringify(value, (_key, each: unknown) => {
    if (typeof each !== 'object' || each === null || Array.isArray(each)) return each;
    return Object.fromEntries(Object.entries(each).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}
