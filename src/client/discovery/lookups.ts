/** Lookups that stay in an environment. `own-environment.ts` has the rule. */

import { maxLimit } from '../../model/queries/query-parameters.ts';
import type { Environment, InstanceRecord } from '../../model/records.ts';
import { nearestDatacenter } from '../../model/regions/datacenters.ts';
import { nearestRecords } from '../../model/regions/nearest.ts';
import type { InstanceFilter, ReadOptions } from '../../model/service.ts';
import { fetchPages } from '../calls/pages.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { isIn, isUsed, ownFilterOf, widened } from './own-environment.ts';

export interface Lookup {
  readonly filter: InstanceFilter;
  /** A lookup without an environment returns all instances that match the filter. */
  readonly environment: Environment | undefined;
  readonly options: ReadOptions | undefined;
}

/** Returns the instances of one service, healthy ones first. */
export async function instancesOf(
  calls: RegistryCalls,
  name: string,
  { filter, environment, options }: Lookup,
): Promise<readonly InstanceRecord[]> {
  const read = async (sent: InstanceFilter) => (await calls.getInstances(name, sent, options)).value;
  if (environment === undefined) return read(filter);
  return chosenOf(await read(widened(filter)), filter, environment, async (own) => (await read(own)).length > 0);
}

/** Yields the instances of all services by name and id, and reads them page by page. */
export async function* allInstances(
  calls: RegistryCalls,
  { filter, environment, options }: Lookup,
): AsyncGenerator<InstanceRecord, void> {
  async function* read(sent: InstanceFilter): AsyncGenerator<InstanceRecord, void> {
    const pages = fetchPages((cursor) => calls.list({ ...sent, cursor, limit: maxLimit }, options));
    for await (const { value } of pages) yield* value.instances;
  }
  if (environment === undefined) return yield* read(filter);
  let withOwn: Promise<ReadonlySet<string>> | undefined;
  for await (const records of byService(read(widened(filter)))) {
    yield* await chosenOf(records, filter, environment, async (own, name) => {
      withOwn ??= namesOf(read(own));
      return (await withOwn).has(name);
    });
  }
}

/**
 * @param records the instances of one service that match the widened filter
 * @param isFound asks the registry whether the service has an instance that matches another filter
 */
async function chosenOf(
  records: readonly InstanceRecord[],
  filter: InstanceFilter,
  environment: Environment,
  isFound: (own: InstanceFilter, name: string) => Promise<boolean>,
): Promise<readonly InstanceRecord[]> {
  const hasOwn = records.some((record) => isIn(record, environment));
  const used = records.filter((record) => isUsed(record, environment, hasOwn));
  const own = hasOwn ? null : ownFilterOf(filter, environment);
  if (own && used[0] && (await isFound(own, used[0].name))) return [];
  return filter.datacenter === nearestDatacenter ? nearestRecords(used) : used;
}

async function* byService(sorted: AsyncIterable<InstanceRecord>): AsyncGenerator<readonly InstanceRecord[], void> {
  let records: InstanceRecord[] = [];
  for await (const record of sorted) {
    if (records[0] && records[0].name !== record.name) {
      yield records;
      records = [];
    }
    records.push(record);
  }
  if (records.length > 0) yield records;
}

async function namesOf(records: AsyncIterable<InstanceRecord>): Promise<ReadonlySet<string>> {
  const names = new Set<string>();
  for await (const { name } of records) names.add(name);
  return names;
}
