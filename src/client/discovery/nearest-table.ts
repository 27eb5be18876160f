import { nearestRecords, preferenceOf } from '../../shared/model/regions/nearest.ts';
import { conditionOfRecord } from '../../shared/replicated/conditions.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { RecordChange } from './change-feed.ts';
import { InstanceTable } from './instance-table.ts';

/** The instances of one service that have the same region and the same preference. */
interface Group {
  readonly example: InstanceRecord;
  size: number;
}

/**
 * Keeps the instances of the nearest region of each service. It chooses the region from one example of each group, so a
 * change costs the same in a service of any size, unless the service moves to another region.
 */
export class NearestTable {
  readonly shown = new InstanceTable();
  readonly #all: InstanceTable;
  readonly #groups = new Map<string, Map<string, Group>>();

  /** @param all the instances of all regions. Call `update` after each change of this table. */
  constructor(all: InstanceTable) {
    this.#all = all;
    for (const record of all) this.#count(record, 1);
    for (const name of this.#groups.keys()) this.#show(name, this.#regionOf(name));
  }

  /** Takes the changes of one service in all regions, and returns the resulting changes of `shown`. */
  update(name: string, differences: readonly RecordChange[]): RecordChange[] {
    const earlier = this.#regionOf(name);
    for (const { before, after } of differences) {
      if (before) this.#count(before, -1);
      if (after) this.#count(after, 1);
    }
    const region = this.#regionOf(name);
    if (region !== earlier) return [...this.#hide(name), ...this.#show(name, region)];
    const inRegion = (record: InstanceRecord | null) => (record?.datacenter === region ? record : null);
    return differences.flatMap((difference) => {
      const [before, after] = [inRegion(difference.before), inRegion(difference.after)];
      if (after) this.shown.set(after);
      else if (before) this.shown.delete(name, before.id);
      return before || after ? [{ before, after }] : [];
    });
  }

  /** Returns `undefined` for the local region. */
  #regionOf(name: string): string | undefined {
    const examples = [...(this.#groups.get(name)?.values() ?? [])].map(({ example }) => example);
    return nearestRecords(examples)[0]?.datacenter;
  }

  #count(record: InstanceRecord, step: 1 | -1): void {
    const groups = this.#groups.get(record.name) ?? new Map<string, Group>();
    const key = `${preferenceOf(conditionOfRecord(record), record)}/${record.datacenter ?? ''}`;
    const group = groups.get(key) ?? { example: record, size: 0 };
    group.size += step;
    if (group.size > 0) groups.set(key, group);
    else groups.delete(key);
    if (groups.size > 0) this.#groups.set(record.name, groups);
    else this.#groups.delete(record.name);
  }

  #hide(name: string): RecordChange[] {
    const records = this.shown.get(name);
    for (const { id } of records) this.shown.delete(name, id);
    return records.map((before) => ({ before, after: null }));
  }

  #show(name: string, region: string | undefined): RecordChange[] {
    const records = this.#all.get(name).filter(({ datacenter }) => datacenter === region);
    for (const record of records) this.shown.set(record);
    return records.map((after) => ({ before: null, after }));
  }
}
