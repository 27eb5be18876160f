import { memoize } from '../../shared/base/memoize.ts';
import { RecentWeakMap } from '../../shared/base/recent-weak-map.ts';
import { isVisible } from '../../shared/model/visibility.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import type { VisibleFilter } from '../../shared/replicated/queries/visible-filter.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';

/**
 * Returns an event as the reader with this filter may see it. An instance that moves in from a hidden environment seems to
 * register, and one that moves to a hidden environment seems to deregister. Every other event stays as it is.
 */
export function visibleSideOf(event: RegistryEvent, { visibility }: VisibleFilter): RegistryEvent {
  if (!visibility) return event;
  const { instance, previous } = eventHeaderOf(event);
  if (!previous || previous.registration.metadata.environment === instance.registration.metadata.environment)
    return event;
  const isShown = isVisible(visibility, instance.registration);
  if (isShown === isVisible(visibility, previous.registration)) return event;
  return isShown ? asRegistration(event) : asDeregistration(event);
}

/** Watchers share the events, so that each is converted and encoded only once. */
const shared = (convert: (event: RegistryEvent) => RegistryEvent) =>
  memoize(new RecentWeakMap<RegistryEvent, RegistryEvent>(256), convert);

const asRegistration = shared(({ revision, atMs, instance, actor }) => {
  return { type: 'registered', revision, atMs, instance, previous: null, actor };
});

/** The actor is omitted, because it names the address of a caller in the hidden environment. */
const asDeregistration = shared(({ revision, atMs, previous }) => {
  return { type: 'deregistered', revision, atMs, instance: previous as Instance, previous };
});
