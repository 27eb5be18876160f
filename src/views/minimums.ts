/** Explains why a service is below its `min_up`, or why its minimum blocks every drain. `why` and the overview share it. */

import { type Sliced, slice } from '../base/slices.ts';
import { environmentOf, whyNotCounted } from '../model/drains/guard.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import type { EnvironmentVerdict } from '../model/verdict.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { isCrash } from './why/losses.ts';
import { clauseOf, counted, removalClauseOf, sentence } from './why/sentences.ts';

const maxNamedDrains = 3;

/** The search for the causes reads at most this many events of the service. */
const maxEvents = 1_000;

/**
 * Returns no sentence if the service has no minimum, or has a spare instance. The causes are the drains and the latest
 * removal. Failed instances are omitted, because the verdict names them.
 * @param events the events of the service, latest first
 */
export function* describingMinimum(
  service: ListedService | undefined,
  { min_up: minimum, serving, environment }: EnvironmentVerdict,
  events: Iterable<RegistryEvent>,
): Sliced<readonly string[]> {
  if (!service || !minimum) return [];
  const isThere = (instance: Instance) => environmentOf(instance) === (environment ?? 'production');
  const size = yield* counting(service, isThere);
  const needs = `${service.name} needs ${counted(minimum, 'instance')} up${environment ? ` in ${environment}` : ''}`;
  const blocks = `Its minimum blocks every drain, because it has only ${counted(size, 'instance')}. Add an instance or lower min_up.`;
  if (serving >= minimum) return size > minimum ? [] : [`${needs}.`, blocks];
  const causes = serving > 0 ? yield* findingCauses(service, isThere, events) : [];
  return [
    `${needs}, and ${serving} ${serving === 1 ? 'serves' : 'serve'}.`,
    ...causes,
    ...(size > minimum ? [] : [blocks]),
  ];
}

function* counting(service: ListedService, isThere: (instance: Instance) => boolean): Sliced<number> {
  let size = 0;
  for (const { instance } of service.entries()) {
    if (isThere(instance)) size++;
    if (slice.isOver()) yield;
  }
  return size;
}

function* findingCauses(
  service: ListedService,
  isThere: (instance: Instance) => boolean,
  events: Iterable<RegistryEvent>,
): Sliced<readonly string[]> {
  const drains = new Map<string, RegistryEvent>();
  /** The latest event that has added or removed an instance. */
  let resizing: RegistryEvent | undefined;
  let read = 0;
  for (const event of events) {
    if (++read > maxEvents) break;
    if (slice.isOver()) yield;
    const { type, instance, previous } = event;
    if (!isThere(instance)) continue;
    if (previous === null || type === 'deregistered') resizing ??= event;
    const { id } = instance.registration;
    if (instance.maintenance?.draining && !previous?.maintenance?.draining && !drains.has(id)) drains.set(id, event);
  }
  const draining: { readonly instance: Instance; readonly event: RegistryEvent | undefined }[] = [];
  for (const { instance } of service.entries()) {
    if (isThere(instance) && whyNotCounted(instance) === 'draining')
      draining.push({ instance, event: drains.get(instance.registration.id) });
    if (slice.isOver()) yield;
  }
  // The latest drains come first, because the earlier ones still had room.
  draining.sort((one, other) => (other.event?.revision ?? 0) - (one.event?.revision ?? 0));
  const named = draining.slice(0, maxNamedDrains);
  const more = draining.length - named.length;
  const stop = resizing?.type === 'deregistered' && !isCrash(resizing) ? resizing : undefined;
  return [
    ...named.map((each) => sentence(clauseOf({ ...each, kind: 'drain', release: undefined }))),
    ...(more > 0 ? [`${counted(more, 'other instance')} ${more === 1 ? 'drains' : 'drain'} too.`] : []),
    ...(stop ? [sentence(removalClauseOf(stop))] : []),
  ];
}
