import { madeOnce } from '../base/made-once.ts';
import { longStep, pace, type Sliced } from '../base/slices.ts';
import type { PastChange } from '../model/history.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import type { InstanceRecord, Metadata } from '../model/records.ts';
import type { InstanceFilter } from '../model/service.ts';
import { formatTimestamp, toRecord } from '../registry/catalog/views.ts';
import { toChangeEvent } from './watching.ts';

/** Equal changes are combined if each is at most this far from the next. */
const maxGapMs = 60_000;

/** Equal changes of one service. */
export interface ChangeGroup {
  readonly latest: RegistryEvent;
  readonly earliest: RegistryEvent;
  readonly count: number;
  /** Of the instances that changed. */
  readonly ids: ReadonlySet<string>;
  /** `undefined` unless all have the same one. */
  readonly actor: string | undefined;
}

/**
 * Combines equal changes that are close together, also if there are others in between, but not across a rollback. A page takes
 * changes up to the first one that would begin another group, so each change is on one page.
 * @param events latest first
 * @param combines if false, each change is a group
 */
export function* groupingChanges(
  events: readonly RegistryEvent[],
  combines: boolean,
  maxGroups: number,
): Sliced<readonly ChangeGroup[]> {
  const groups: ({ -readonly [Key in keyof ChangeGroup]: ChangeGroup[Key] } & { ids: Set<string> })[] = [];
  const byKind = new Map<string, (typeof groups)[number]>();
  const rollouts = new Rollouts();
  for (const event of events) {
    if (combines && pace.isOver(longStep)) yield;
    const kind = combines ? kindOf(event) + rollouts.numberOf(event) : '';
    const group = byKind.get(kind);
    if (group && Math.abs(group.earliest.atMs - event.atMs) <= maxGapMs) {
      group.earliest = event;
      group.count++;
      if (group.actor !== event.actor) group.actor = undefined;
      group.ids.add(event.instance.registration.id);
      continue;
    }
    if (groups.length === maxGroups) break;
    const ids = new Set([event.instance.registration.id]);
    const begun = { latest: event, earliest: event, count: 1, ids, actor: event.actor };
    groups.push(begun);
    if (combines) byKind.set(kind, begun);
  }
  return groups;
}

/**
 * Tells apart the times that a service got the same version. Between two of them, an instance left that version and another
 * version started. One of these alone is only a restart, or two versions that run side by side.
 */
class Rollouts {
  /** The version that started in the previous event, by service. */
  readonly #started = new Map<string, string>();
  /** By service and version, as the next one. */
  readonly #left = new Set<string>();
  readonly #numbers = new Map<string, number>();

  /** Takes each event once, latest first. @returns 0 if it starts no version */
  numberOf({ type, instance, previous }: RegistryEvent): number {
    const { name, version } = instance.registration;
    const before = previous?.registration.version;
    const after = type === 'deregistered' || type === 'expired' ? undefined : version;
    if (before === after) return 0;
    if (before !== undefined) this.#left.add(`${name} ${before}`);
    if (after === undefined) return 0;
    const key = `${name} ${after}`;
    const isAnother = this.#left.delete(key) && this.#started.get(name) !== after;
    const number = (this.#numbers.get(key) ?? 0) + Number(isAnother);
    this.#started.set(name, after);
    this.#numbers.set(key, number);
    return number;
  }
}

/** The same text for equal changes of one service. Each instance has its own lease and addresses, so they do not count. */
const kindOf = madeOnce(new WeakMap<RegistryEvent, string>(), ({ type, instance, previous }: RegistryEvent): string => {
  const { registration: after, status } = instance;
  if (previous === null) return JSON.stringify([type, after.name, after.version]);
  // Also of an instance that is gone: it is the one that was listed before.
  const kind: unknown[] = [type, after.name];
  // A deployment stops one version, and its rollback the other.
  if (type === 'deregistered') kind.push(after.version);
  if (previous === instance || previous.status !== status) kind.push(previous.status, status);
  kind.push(...differences({ ...previous.maintenance }, { ...instance.maintenance }));
  // Outputs can name the address of their instance.
  if (previous.checks !== instance.checks) kind.push(instance.checks?.map((check) => check.status));
  const before = previous.registration;
  if (before !== after) {
    if (before.version !== after.version) kind.push('version', before.version, after.version);
    kind.push(...differences(before.metadata, after.metadata), ...differences({ ...before.ttl }, { ...after.ttl }));
  }
  return JSON.stringify(kind);
});

/** The keys that differ, each with both values. */
function differences(before: Metadata, after: Metadata): unknown[] {
  if (before === after) return [];
  const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...keys]
    .sort()
    .filter((key) => JSON.stringify(before[key]) !== JSON.stringify(after[key]))
    .flatMap((key) => [key, before[key], after[key]]);
}

/** @param filter that the changes match */
export function toPastChange({ latest, earliest, count, ids, actor }: ChangeGroup, filter: InstanceFilter): PastChange {
  const { type, revision, record } = toChangeEvent(latest, filter);
  const { changed = [] } = record;
  return {
    type,
    revision,
    at: formatTimestamp(latest.atMs),
    actor: actor ?? null,
    record,
    before: latest.previous && earlierValues(latest.previous, changed),
    count,
    instances: ids.size,
    service_instances: latest.serviceSize ?? null,
    first_revision: earliest.revision,
    first_at: formatTimestamp(earliest.atMs),
  };
}

function earlierValues(previous: Instance, changed: readonly string[]): Partial<InstanceRecord> {
  return Object.fromEntries(Object.entries(toRecord(previous)).filter(([field]) => changed.includes(field)));
}
