/** Explains why a service is below its `min_up`, or why its minimum blocks every drain. */

import { longStep, type Sliced, slice } from '../base/slices.ts';
import { TopN } from '../base/top-n.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { nativeId } from '../model/consul/native-names.ts';
import { environmentOf } from '../model/drains/guard.ts';
import type { Instance, RegistryEvent, Tombstone } from '../model/machine.ts';
import { hashAtEnd, instanceLabel } from '../model/nodes/instance-names.ts';
import { nodeKey } from '../model/nodes/nodes.ts';
import type { MinimumNote, Overview } from '../model/overview.ts';
import { assumedEnvironment } from '../model/records.ts';
import { type EnvironmentVerdict, type Verdict, verdictsOf } from '../model/verdict.ts';
import type { ReadonlyCatalog } from '../registry/catalog/catalog.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { nodesIn } from '../registry/catalog/node-instances.ts';
import { isRemoval } from '../roster/sightings.ts';
import type { VerdictContext } from './verdict/index.ts';
import { counted, listOf } from './why/sentences.ts';

const maxNotes = 10;

/** The node is searched for at most this many tombstones of a service, because each search reads all nodes. */
const maxLabels = 5;

/** The search for the causes reads at most this many events of the service. */
const maxEvents = 1_000;

interface Noted {
  readonly service: ListedService;
  readonly verdict: EnvironmentVerdict;
}

/** Collects the overview's notes on minimums. Only the notes that the overview shows are put into words. */
export class MinimumNotes {
  readonly #first = new TopN<Noted>(maxNotes, comesFirst);

  *adding(service: ListedService | undefined, whole: Verdict): Sliced<void> {
    if (!service?.declaresMinimum) return;
    for (const verdict of verdictsOf(whole)) {
      const { min_up: minimum, counting: serving = verdict.serving } = verdict;
      if (!minimum || serving > minimum) continue;
      if (serving < minimum || (yield* counting(service, filterFor(verdict))) <= minimum)
        this.#first.take({ service, verdict });
    }
  }

  *describing(
    catalog: ReadonlyCatalog,
    history: LocalEvents,
    { removed }: VerdictContext,
  ): Sliced<Pick<Overview, 'minimum_notes' | 'minimum_notes_total'>> {
    const notes: MinimumNote[] = [];
    for (const { service, verdict } of this.#first.items) {
      const tombstones = removed?.drainedTombstones(service.name) ?? [];
      const events = history.ofService(service.name);
      const text = yield* describingMinimum(catalog, service.name, verdict, events, tombstones);
      const { environment } = verdict;
      // The service can have got another instance between two slices.
      if (text !== '') notes.push({ service: service.name, ...(environment && { environment }), text });
    }
    return notes.length > 0 ? { minimum_notes: notes, minimum_notes_total: this.#first.total } : {};
  }
}

function comesFirst(one: Noted, other: Noted): boolean {
  const keyOf = ({ service, verdict: { serving, counting = serving, min_up = 0, environment } }: Noted) =>
    `${counting < min_up ? 0 : 1} ${service.name} ${environment}`;
  return keyOf(one) < keyOf(other);
}

function filterFor({ environment = assumedEnvironment }: EnvironmentVerdict): (instance: Instance) => boolean {
  return (instance) => environmentOf(instance) === environment;
}

/**
 * Returns an empty text if the service has no minimum, or has a spare instance. Other facts say why instances lack.
 * @param events the events of the service, latest first
 * @param tombstones the tombstones of the service that keep a drain, oldest first
 */
export function* describingMinimum(
  catalog: ReadonlyCatalog,
  name: string,
  verdict: EnvironmentVerdict,
  events: Iterable<RegistryEvent>,
  tombstones: readonly Tombstone[],
): Sliced<string> {
  const { min_up: minimum, counting: serving = verdict.serving, environment } = verdict;
  const service = catalog.service(name);
  if (!service || !minimum) return '';
  const isThere = filterFor(verdict);
  const size = yield* counting(service, isThere);
  const needs = `${service.name} needs ${counted(minimum, 'instance')} up${environment ? ` in ${environment}` : ''}`;
  if (serving >= minimum && size > minimum) return '';
  const latest = yield* takingLatest(events, isThere);
  const left = yield* findingUnreplaced(service, verdict, tombstones);
  const warned = serving < verdict.serving ? `, and has ${serving} without a warning` : '';
  if (size > minimum) return `${needs}${warned}.`;
  return `${needs}${warned}${describeBlock(size, verdict, yield* findingAbsent(catalog, latest, left))}`;
}

/** A lower minimum would let a broken release continue, so it is not advised while an instance is absent or has failed. */
function describeBlock(
  size: number,
  { failed, served_before: usual = size }: EnvironmentVerdict,
  absent: readonly string[],
): string {
  const labels = listOf(absent);
  if (labels)
    return `, so further drains wait until ${labels} ${absent.length > 1 ? 'return' : 'returns'} or an instance is added.`;
  if (failed > 0) return ', which blocks every drain.';
  // A clean stop can be a scale-in or the beginning of a reboot, and only the operator knows which.
  const advice =
    usual > size
      ? `It usually has ${usual}. If it is meant to stay smaller, lower min_up.`
      : 'Add an instance or lower min_up.';
  return `, which blocks every drain. ${advice}`;
}

function* takingLatest(
  events: Iterable<RegistryEvent>,
  isThere: (instance: Instance) => boolean,
): Sliced<readonly RegistryEvent[]> {
  const latest: RegistryEvent[] = [];
  let read = 0;
  for (const event of events) {
    if (++read > maxEvents) break;
    if (slice.isOver()) yield;
    if (isThere(event.instance)) latest.push(event);
  }
  return latest;
}

/** Returns the tombstones of the verdict's environment after which no instance was added there. */
function* findingUnreplaced(
  service: ListedService,
  verdict: EnvironmentVerdict,
  tombstones: readonly Tombstone[],
): Sliced<readonly Tombstone[]> {
  const { environment = assumedEnvironment } = verdict;
  let addedMs = 0;
  for (const instance of tombstones.length > 0 ? service.outlines() : []) {
    if (environmentOf(instance) === environment) addedMs = Math.max(addedMs, instance.registeredAtMs);
    if (slice.isOver()) yield;
  }
  return tombstones.filter(
    ({ drain, atWallMs }) => (drain?.metadata.environment ?? assumedEnvironment) === environment && atWallMs >= addedMs,
  );
}

/**
 * Returns the labels of the instances that left while draining and have not returned, and that no new id has replaced, oldest first. Only
 * the drain of a restart leaves a tombstone, so the events come first. The tombstones add the restarts from before the
 * events, such as those in a restored backup.
 */
function* findingAbsent(
  catalog: ReadonlyCatalog,
  latestFirst: readonly RegistryEvent[],
  tombstones: readonly Tombstone[],
): Sliced<readonly string[]> {
  const absent = new Map<string, string>();
  const inEvents = new Set(latestFirst.map(({ instance }) => instance.registration.id));
  for (const tombstone of tombstones) {
    const { id } = tombstone;
    if (inEvents.has(id)) continue;
    absent.set(id, absent.size < maxLabels ? yield* findingLabel(catalog, tombstone) : id);
  }
  const known = new Set<string>();
  for (const event of latestFirst.toReversed()) {
    if (slice.isOver()) yield;
    const { id } = event.instance.registration;
    const [oldest = id] = absent.keys();
    if (event.previous === null) absent.delete(known.has(id) ? id : oldest);
    else if (isRemoval(event) && event.previous.maintenance?.draining)
      absent.set(id, instanceLabel(event.instance.registration));
    known.add(id);
  }
  return [...absent.values()];
}

/** A tombstone does not store its node, but the hash in the id of a host agent's instance fits only one node. */
function* findingLabel(catalog: ReadonlyCatalog, { name, id }: Tombstone): Sliced<string> {
  const definedId = id.replace(hashAtEnd, '');
  for (const { node } of definedId === id ? [] : nodesIn(catalog)) {
    if (slice.isOver(longStep)) yield;
    if (nativeId(node, definedId) === id) return instanceLabel({ name, id, metadata: { [nodeKey]: node } });
  }
  return id;
}

function* counting(service: ListedService, isThere: (instance: Instance) => boolean): Sliced<number> {
  let size = 0;
  for (const instance of service.instances()) {
    if (isThere(instance)) size++;
    if (slice.isOver()) yield;
  }
  return size;
}
