import type { LazyList } from '../../shared/base/lazy-list.ts';
import { memoize } from '../../shared/base/memoize.ts';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import type { PastChange } from '../../shared/model/history.ts';
import { findRepeatedProcesses, maxGroupedIds } from '../../shared/replicated/drains/processes.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { isNodeInstance, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord, Metadata, Registration } from '../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import { type FieldName, fields } from '../../shared/replicated/stored/fields.ts';
import { formatTimestamp, toRecord } from '../../state/registry/catalog/views.ts';
import { reasonOf } from './change-reasons.ts';
import { toChangeEvent } from './watching.ts';

/** Equal changes are combined into a group if they follow each other within this time. */
const maxGapMs = 60_000;

/** Equal changes of one service in one region, or the changes of one drain of a node. */
export interface ChangeGroup {
  readonly latest: RegistryEvent;
  readonly earliest: RegistryEvent;
  readonly count: number;
  /** The latest version of each instance that changed, by its service and id. */
  readonly instances: ReadonlyMap<string, Instance>;
  /** Who made the changes; `undefined` unless all changes have the same actor. */
  readonly actor: string | undefined;
  /** The change of the node's own instance, if the group is the drain of a node or its end. */
  readonly ofNode?: RegistryEvent | undefined;
}

/**
 * Groups equal changes that are close in time, even with other changes between them, but not across a rollback or
 * across the steps of a rolling restart. It stops at the first change that would exceed `maxGroups`, so each change
 * belongs to exactly one page.
 * @param events the events, latest first
 * @param combines if false, each change is a group of its own
 */
export function* groupingChanges(
  events: LazyList<RegistryEvent>,
  combines: boolean,
  maxGroups: number,
): Sliced<readonly ChangeGroup[]> {
  const groups: ({ -readonly [Key in keyof ChangeGroup]: ChangeGroup[Key] } & { instances: Map<string, Instance> })[] =
    [];
  const byKind = new Map<string, (typeof groups)[number]>();
  const classifier = combines ? new Classifier(events) : undefined;
  for (const event of events) {
    if (combines && slice.isOver(longStep)) yield;
    const { kind = '', ofNode } = classifier ? yield* classifier.classifying(event) : {};
    const { name, id } = event.instance.registration;
    const key = `${name}/${id}`;
    const group = byKind.get(kind);
    if (group && Math.abs(group.earliest.atMs - event.atMs) <= maxGapMs) {
      group.earliest = event;
      group.count++;
      if (group.actor !== event.actor) group.actor = undefined;
      if (!group.instances.has(key)) group.instances.set(key, event.instance);
      continue;
    }
    if (groups.length === maxGroups) break;
    const instances = new Map([[key, event.instance]]);
    const begun = { latest: event, earliest: event, count: 1, instances, actor: event.actor, ofNode };
    groups.push(begun);
    if (combines) byKind.set(kind, begun);
  }
  return groups;
}

class Classifier {
  readonly #rollouts = new Rollouts();
  readonly #restarts = new RestartSteps();
  /** The events that drain or undrain the own instance of a node, by their `drainKeyOf`. */
  readonly #nodeDrains = new Map<string, RegistryEvent>();
  /** The changes of one drain have the same time, so this iterator needs to run only that far ahead. */
  readonly #ahead: Iterator<RegistryEvent, undefined>;
  #next: RegistryEvent | undefined;

  /** @param events `classifying` must get each of them in turn */
  constructor(events: LazyList<RegistryEvent>) {
    this.#ahead = events[Symbol.iterator]();
    this.#next = this.#ahead.next().value;
  }

  /** Returns the key that equal changes share, and the change of the node if the event is part of a node's drain. */
  *classifying(event: RegistryEvent): Sliced<{ readonly kind: string; readonly ofNode?: RegistryEvent }> {
    for (; this.#next?.atMs === event.atMs; this.#next = this.#ahead.next().value) {
      if (slice.isOver()) yield;
      const next = this.#next;
      const key = next.type === 'updated' && isNodeInstance(next.instance.registration) ? drainKeyOf(next) : '';
      if (key !== '') this.#nodeDrains.set(key, next);
    }
    const step = this.#restarts.numberOf(event);
    const ofNode = this.#nodeDrains.size > 0 ? this.#nodeDrains.get(drainKeyOf(event)) : undefined;
    if (ofNode) return { kind: String(ofNode.revision), ofNode };
    return {
      kind: `${kindOf(event)}${this.#rollouts.numberOf(event)} ${step} ${environmentOf(event) ?? assumedEnvironment}`,
    };
  }
}

/**
 * Returns a key that the changes of one drain of a node share, because they come from one log entry. It is empty for other
 * changes. A forced drain has a reason of its own, so it stays visible beside the node, and so does a change of the leader.
 */
function drainKeyOf(event: RegistryEvent): string {
  const { type, instance, previous, atMs, actor } = event;
  const draining = instance.maintenance?.draining === true;
  if (type !== 'updated' || !previous || draining === (previous.maintenance?.draining === true)) return '';
  const node = nodeNameOf(instance.registration);
  if (node === undefined || previous.leaderToken !== instance.leaderToken) return '';
  return JSON.stringify([node, instance.registration.datacenter, atMs, draining, actor, reasonOf(event)]);
}

const environmentOf = ({ instance }: RegistryEvent): string | undefined => instance.registration.metadata.environment;

/** A service in another region, or in a preview, has rollouts and groups of its own. */
function serviceKeyOf({ name, datacenter, metadata: { environment } }: Registration): string {
  const key = datacenter === undefined ? name : `${datacenter}/${name}`;
  return isPreview(environment) ? `${key}@${environment}` : key;
}

/**
 * Numbers the separate rollouts of the same version of a service. A rollout is separate from the last if, in between,
 * an instance left that version and another version started. Either event alone is only a restart, or two versions that
 * run side by side.
 */
class Rollouts {
  /** The version that started in the previous event, by service. */
  readonly #started = new Map<string, string>();
  /** The versions that an instance has left. The keys here and in `#numbers` are "service version". */
  readonly #left = new Set<string>();
  readonly #numbers = new Map<string, number>();

  /**
   * Returns the number of the rollout that an event belongs to, or 0 if it starts no version. Pass each event once,
   * latest first.
   */
  numberOf({ type, instance, previous }: RegistryEvent): number {
    const { version } = instance.registration;
    const name = serviceKeyOf(instance.registration);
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

/**
 * Numbers the steps of a rolling restart. A step is over if its drain ends before another instance is drained. One group
 * for both steps would read as if both instances had been out of use at once.
 */
class RestartSteps {
  /** The current step of each service, with the id of the earliest drain that was seen in that step. */
  readonly #steps = new Map<string, { readonly number: number; readonly drained?: string }>();

  /**
   * Returns the number of the step if an event begins or ends a drain, or changes the status during a drain, and
   * otherwise 0. Pass each event once, latest first.
   */
  numberOf({ type, instance, previous }: RegistryEvent): number {
    const [drained, drains] = [previous?.maintenance?.draining === true, instance.maintenance?.draining === true];
    if (!previous || (drained === drains && !(drains && type === 'status'))) return 0;
    const { id } = instance.registration;
    const service = serviceKeyOf(instance.registration);
    let step = this.#steps.get(service) ?? { number: 1 };
    if (!drained) step = { number: step.number, drained: id };
    else if (!drains && (step.drained ?? id) !== id) step = { number: step.number + 1 };
    this.#steps.set(service, step);
    return step.number;
  }
}

/**
 * These fields do not separate groups by their values. Ids and addresses differ for each instance, and so do the targets
 * of checks. Every other field that a client sets is compared, including any field that is added later.
 */
const individualFields: readonly FieldName[] = ['id', 'interfaces', 'checks'];

const groupedFields = (Object.keys(fields) as FieldName[]).filter(
  (name) => fields[name].setBy === 'client' && !individualFields.includes(name),
) as readonly (keyof Registration)[];

/**
 * Returns a key that is the same for equal changes of one service. It ignores leases and addresses, which differ for
 * each instance.
 */
const kindOf = memoize(new WeakMap<RegistryEvent, string>(), (event: RegistryEvent): string => {
  const { type, instance, previous } = event;
  const { registration: after, status } = instance;
  if (previous === null) return JSON.stringify([type, serviceKeyOf(after), after.version, after.permanent]);
  // This also covers a removed instance, for which `instance` is the last listed version.
  const kind: unknown[] = [type, serviceKeyOf(after), reasonOf(event, false)];
  // The version separates the deregistrations of a deployment from those of its rollback.
  if (type === 'deregistered') kind.push(after.version);
  const isRemoval = type === 'deregistered' || type === 'expired';
  if (isRemoval || previous.status !== status) kind.push(previous.status, status);
  // Each change of the leader stays a group of its own, so that the history shows who led when.
  if (previous.leaderToken !== instance.leaderToken) kind.push(event.revision);
  // Each drain has its own time and run, which must not separate the drains of one service.
  const [settings, newSettings] = [previous, instance].map((each) => ({
    ...each.maintenance,
    drainedAtMs: undefined,
    run: undefined,
    nodeRun: undefined,
    isNamed: undefined,
  }));
  kind.push(...differences({ ...settings }, { ...newSettings }));
  // Only the statuses of the checks are compared, because their outputs can contain the instance's address.
  if (previous.checks !== instance.checks) kind.push(instance.checks?.map((check) => check.status));
  const before = previous.registration;
  for (const field of before === after ? [] : groupedFields) {
    const valuesIn = ({ [field]: value }: Registration) =>
      fields[field].type === 'object' ? (value ?? {}) : { value };
    const changes = differences(valuesIn(before) as Metadata, valuesIn(after) as Metadata);
    if (changes.length > 0) kind.push(field, changes);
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

/** @param filter the filter that the changes match */
export function toPastChange(group: ChangeGroup, filter: InstanceFilter): PastChange {
  const { latest, earliest, count, instances, actor, ofNode } = group;
  const repeats = countRepeats(instances);
  const shown = ofNode ?? latest;
  const { type, record } = toChangeEvent(shown, filter);
  const { changed = [] } = record;
  // The changes of a group have the same reason, except for the output of a check, which is that of the latest change.
  const reason = reasonOf(latest);
  return {
    type,
    revision: latest.revision,
    at: formatTimestamp(latest.atMs),
    actor: actor ?? null,
    ...(reason !== undefined && { reason }),
    record,
    before: shown.previous && earlierValues(shown.previous, changed),
    count,
    instances: instances.size - repeats,
    // An event has only the number of the service's ids, which says nothing about its processes.
    service_instances: ofNode || repeats > 0 ? null : (latest.serviceSize ?? null),
    first_revision: earliest.revision,
    first_at: formatTimestamp(earliest.atMs),
  };
}

/** Returns how many of the ids belong to a process for which another id stands. */
function countRepeats(instances: ChangeGroup['instances']): number {
  if (instances.size < 2 || instances.size > maxGroupedIds) return 0;
  const byService = Map.groupBy(instances.values(), ({ registration }) => registration.name);
  return [...byService.values()].flatMap(findRepeatedProcesses).reduce((sum, ids) => sum + ids.length - 1, 0);
}

function earlierValues(previous: Instance, changed: readonly string[]): Partial<InstanceRecord> {
  return Object.fromEntries(Object.entries(toRecord(previous)).filter(([field]) => changed.includes(field)));
}
