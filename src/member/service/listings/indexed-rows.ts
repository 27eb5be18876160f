/** Finds the rows of a listing through indexes, and the events that concern them. */

import type { Topic } from '../../../projections/history/watching.ts';
import { memoize } from '../../../shared/base/memoize.ts';
import type { IndexedScope } from '../../../shared/model/consul/compat-service.ts';
import type { InstanceIndex } from '../../../shared/model/consul/instance-indexes.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { consulKeysOf } from '../../../state/registry/catalog/consul-keys.ts';
import { RowIndex } from '../../../state/registry/catalog/row-index.ts';
import type { Subscription, TopicSource } from '../watch.ts';

/** The indexes of a catalog go with it when a snapshot replaces the state. */
const indexesOf = memoize(new WeakMap<ReadonlyCatalog, (index: InstanceIndex) => RowIndex>(), (catalog) =>
  memoize(
    new WeakMap<InstanceIndex, RowIndex>(),
    (index) =>
      new RowIndex(catalog.rows, (each) => (index.mayHaveKeys?.(each) === false ? [] : index.keysOf(each.peek()))),
  ),
);

export const rowIndexOf = (catalog: ReadonlyCatalog, index: InstanceIndex): RowIndex => indexesOf(catalog)(index);

type Keys = Pick<IndexedScope, 'key' | 'lookups'>;

/** Returns the slots of the rows that have any of the keys, by ascending lease id. */
export function slotsWith(catalog: ReadonlyCatalog, { key, lookups = [] }: Keys): number[] {
  const slots = new Set<number>();
  for (const leaseId of key === undefined ? [] : catalog.checked.withConsulKey(key))
    slots.add(catalog.slotOfLease(leaseId) as number);
  for (const lookup of lookups)
    for (const slot of rowIndexOf(catalog, lookup.index).slotsWith(lookup.key)) slots.add(slot);
  const { rows } = catalog;
  return [...slots].sort((one, other) => rows.leaseIdAt(one) - rows.leaseIdAt(other));
}

/** Returns a text that changes when one of the rows changes, and when a row joins or leaves the list. */
export function stampOf({ rows }: ReadonlyCatalog, slots: readonly number[]): string {
  const { all } = rows.changes;
  return `${slots.length} ${slots.reduce((last, slot) => Math.max(last, all.of(slot)), all.first)}`;
}

/** The catalog always has this index, because the state machine needs it. */
const byConsulKey: InstanceIndex = { name: 'consul', keysOf: (registration) => consulKeysOf(registration) ?? [] };

const topicOf = (index: InstanceIndex, key: string): Topic => `by ${index.name}: ${key}`;

const sourceOf = memoize(
  new WeakMap<InstanceIndex, TopicSource>(),
  (index): TopicSource =>
    ({ registration }) =>
      index.keysOf(registration).map((key) => topicOf(index, key)),
);

/** Returns the subscriptions that wake a query for the changes of the rows that `slotsWith` finds. */
export function subscriptionsFor({ key, lookups = [] }: Keys): Subscription[] {
  const all = key === undefined ? lookups : [...lookups, { index: byConsulKey, key }];
  return all.map((each) => ({ source: sourceOf(each.index), topic: topicOf(each.index, each.key) }));
}
