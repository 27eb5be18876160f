import { memoize } from '../../shared/base/memoize.ts';
import { RecentWeakMap, weightOfBytes } from '../../shared/base/recent-weak-map.ts';
import type { ChangeEvent, WatchedRecord } from '../../shared/model/results.ts';
import { isInMaintenance, shownPresumption } from '../../shared/replicated/conditions.ts';
import { datacenterOf, readsRegion } from '../../shared/replicated/datacenters.ts';
import type { InstanceHeader, MetadataHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { inService, type Maintenance } from '../../shared/replicated/maintenance.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { matches, matchesRegistration } from '../../shared/replicated/queries/filters.ts';
import { showsShared, type VisibleFilter } from '../../shared/replicated/queries/visible-filter.ts';
import { comparedFields, fields, type ShownField, type StoredField } from '../../shared/replicated/stored/fields.ts';
import { memoryOf } from '../../shared/replicated/stored/logged-registration.ts';
import { sortedJson } from '../../shared/replicated/validation/json-values.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { instanceOf, PackedRegistration } from '../../state/registry/catalog/packed-registration.ts';
import { RowFilter } from '../../state/registry/catalog/row-filter.ts';
import { newRecord, toRecord } from '../../state/registry/catalog/views.ts';
import { groupOfNameEvent, type InstanceGroup, nameEventMark } from '../../state/registry/name-events.ts';
import { isOmitted } from './omitted-events.ts';
import { visibleSideOf } from './visible-side.ts';

/**
 * Whether a watcher with `filter` must receive an event: the instance matches after the change, or matched before it.
 * The second case tells the watcher that an instance left its selection.
 */
export function concerns(stored: RegistryEvent, filter: InstanceFilter): boolean {
  if (isOmitted(stored)) return false;
  const group = groupOfNameEvent(stored);
  if (group) return followsName(group, filter);
  const event = visibleSideOf(stored, filter);
  const { type, instance, previous } = eventHeaderOf(event);
  const gone = type === 'deregistered' || type === 'expired';
  if (gone ? matchesRemoved(event.previous ?? event.instance, filter) : matchesHeader(instance, filter)) return true;
  return previous !== null && matchesHeader(previous, filter);
}

/** The conditions on instances do not apply, because the instances that they hide still decide which environment is reached. */
function followsName({ service, environment, region }: InstanceGroup, filter: VisibleFilter): boolean {
  const { followsNames, services, name = '', visibility } = filter;
  if (!followsNames || services?.includes(service) === false || !service.startsWith(name)) return false;
  if (region !== undefined && !readsRegion(datacenterOf(filter), region)) return false;
  return !visibility || showsShared(visibility, { name: service, metadata: environment ? { environment } : {} });
}

const rowFilterOf = memoize(
  new WeakMap<InstanceFilter, RowFilter>(),
  (filter: InstanceFilter) => new RowFilter(filter),
);

/** Works like `matches`, but parses a registration only if the filter needs that. */
export function matchesHeader(header: InstanceHeader, filter: InstanceFilter): boolean {
  const { registration } = header;
  if (!(registration instanceof PackedRegistration)) return matches(instanceOf(header), filter);
  return rowFilterOf(filter).matches(registration, header);
}

/** A removed instance has the status `down`, and counts as a leader if it led until its removal. */
function matchesRemoved({ registration, leaderToken }: Instance, filter: InstanceFilter): boolean {
  return matchesRegistration(registration, 'down', leaderToken !== undefined, filter);
}

/** Watchers subscribe to topics, so that an event wakes only the watchers of its own topics (watch fan-out). */
export type Topic = string;

export const everyEvent: Topic = 'all';

/** Returns the narrowest topics that together cover every event that `filter` can match. No event is in two of them. */
export function topicsFor({ services, dependency, tags, followsNames }: VisibleFilter): readonly Topic[] {
  if (services !== undefined) return services.map((service) => `service ${service}`);
  const tag = tags?.[0];
  if (dependency === undefined && tag === undefined) return [everyEvent];
  const topic = dependency === undefined ? `tag ${tag}` : `dependency ${dependency}`;
  return followsNames ? [topic, `tag ${nameEventMark}`] : [topic];
}

/** Returns the topics of an event, for the instance both before and after the change. */
export function topicsOf(event: RegistryEvent): ReadonlySet<Topic> {
  const { instance, previous } = eventHeaderOf(event);
  const { registration } = instance;
  const isSame = !previous || previous.registration === registration;
  const known = isSame ? knownTopics.get(registration.metadata) : undefined;
  if (known?.name === registration.name) return known.topics;
  const topics = new Set<Topic>([everyEvent]);
  visitTopics(event, (kind, name) => topics.add(`${kind} ${name}`));
  if (isSame) knownTopics.set(registration.metadata, { name: registration.name, topics });
  return topics;
}

/** Every topic except `everyEvent` consists of its kind, a space and a name. */
export type TopicKind = 'service' | 'tag' | 'dependency';

/** Visits the service of an event first, and then its tags and dependencies, some of which may be visited twice. */
export function visitTopics(event: RegistryEvent, visit: (kind: TopicKind, name: string) => void): void {
  const { instance, previous } = eventHeaderOf(event);
  const { name, metadata } = instance.registration;
  visit('service', name);
  visitLists(metadata, visit);
  if (previous && previous.registration.metadata !== metadata) visitLists(previous.registration.metadata, visit);
}

function visitLists({ tags, dependencies }: MetadataHeader, visit: (kind: TopicKind, name: string) => void): void {
  if (tags) for (const tag of tags) visit('tag', tag);
  if (dependencies) for (const dependency of dependencies) visit('dependency', dependency);
}

/** The instances of a service usually share one metadata object, and then they also share their topics. */
const knownTopics = new RecentWeakMap<object, { readonly name: string; readonly topics: ReadonlySet<Topic> }>(
  4_096,
  (_, { topics }) => weightOfBytes(64 * topics.size),
);

/**
 * Converts an event for a watcher with `filter`. Watchers share the object, so that it is encoded only once.
 * @param event a result of `visibleSideOf`
 */
export function toChangeEvent(event: RegistryEvent, filter: InstanceFilter): ChangeEvent {
  const change = changeOf(event);
  return change.record.status === 'down' || matches(event.instance, filter) ? change : leftOf(change);
}

const leftOf = memoize(new WeakMap<ChangeEvent, ChangeEvent>(), (change: ChangeEvent): ChangeEvent => {
  return { ...change, record: { ...change.record, matches: false } };
});

/**
 * Watchers that keep up ask for an event at about the same time. The converted event and its encodings are not kept as long as
 * the history keeps the event: for 50,000 events, they would take more memory than the state.
 */
const changeOf = memoize(
  new RecentWeakMap<RegistryEvent, ChangeEvent>(1_024, ({ instance }) =>
    weightOfBytes(memoryOf(instance.registration)),
  ),
  (event: RegistryEvent): ChangeEvent => ({
    type: event.type,
    revision: event.revision,
    record: watchedRecord(event),
  }),
);

function watchedRecord({ type, revision, instance, previous }: RegistryEvent): WatchedRecord {
  const gone = type === 'deregistered' || type === 'expired';
  const record = gone ? { ...newRecord(instance), status: 'down' as const, revision } : newRecord(instance);
  return previous === null ? record : Object.assign(record, { changed: changedFields(instance, previous, gone) });
}

/** Whether the records differ only in the status, the presumption, the revision and the last heartbeat. */
export function isStatusOnly(instance: InstanceHeader, previous: InstanceHeader): boolean {
  return (
    instance.status !== previous.status &&
    instance.registration === previous.registration &&
    instance.leaseId === previous.leaseId &&
    instance.maintenance === previous.maintenance &&
    instance.leaderToken === previous.leaderToken &&
    instance.checks === previous.checks
  );
}

const onlyStatus: readonly string[] = Object.freeze(['status']);

/**
 * Lists the record's fields that differ. Timestamps and the revision are omitted, because they change with every event.
 */
function changedFields(instance: Instance, previous: Instance, gone: boolean): readonly string[] {
  if (isStatusOnly(instance, previous)) return onlyStatus;
  return comparedFields.filter((field) => (gone && field === 'status') || differs(field, instance, previous));
}

function differs(field: ShownField, instance: Instance, previous: Instance): boolean {
  if (field === 'status') return instance.status !== previous.status;
  if (field === 'lease_id') return instance.leaseId !== previous.leaseId;
  if (field === 'leader') return instance.leaderToken !== previous.leaderToken;
  // A change of the status implies what becomes of the presumption.
  if (field === 'presumed')
    return instance.status === previous.status && shownPresumption(instance) !== shownPresumption(previous);
  if (field === 'maintenance') return isInMaintenance(instance) !== isInMaintenance(previous);
  if (field === 'warning') return instance.registration.reported?.warning !== previous.registration.reported?.warning;
  if (field === 'checks') {
    const mayDiffer =
      instance.checks !== previous.checks || instance.registration.checks !== previous.registration.checks;
    return mayDiffer && !isEqual(toRecord(instance).checks, toRecord(previous).checks);
  }
  if (fields[field].setBy === 'operator') {
    const setting = field as keyof Maintenance;
    return (instance.maintenance ?? inService)[setting] !== (previous.maintenance ?? inService)[setting];
  }
  const stored = field as StoredField;
  return (
    instance.registration !== previous.registration &&
    !isEqual(instance.registration[stored], previous.registration[stored])
  );
}

function isEqual(a: unknown, b: unknown): boolean {
  return a === b || sortedJson(a) === sortedJson(b);
}
