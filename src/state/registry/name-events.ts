/**
 * A lookup depends on which environments have a service or keep its name (`kept-names.ts`). A change of that set can move
 * callers between instances that have not changed themselves, so it has an event and a revision of its own: a *name event*.
 * Only the readers that choose among environments ask for these events, and no other filter matches them.
 *
 * A name event has the form of any other event, so the history stores and indexes it alike. Its instance is a placeholder
 * with the name of the service and the environment, in a region that cannot exist.
 */

import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { registrationFromJson } from '../../shared/replicated/stored/logged-registration.ts';
import { eventHeaderOf } from './catalog/packed-events.ts';

/** The instances of one service that have the same label and the same region. */
export interface InstanceGroup {
  readonly service: string;
  /** It is absent for the instances without a label. */
  readonly environment?: Environment | undefined;
  /** The peer region from which the instances are copied. It is absent for local instances. */
  readonly region?: string | undefined;
}

/** The region and the only tag of every placeholder. No client can register either. */
export const nameEventMark = '(names)';

export function nameEventOf(group: InstanceGroup, revision: number, atMs: number): RegistryEvent {
  const { service, environment, region = '' } = group;
  const place = { source: nameEventMark, datacenter: nameEventMark, distance: 0 };
  const metadata = { tags: [nameEventMark], environment };
  const fields = { name: service, id: region, version: '', interfaces: {}, ...place, metadata, ttl: {} };
  const instance: Instance = {
    registration: registrationFromJson(JSON.stringify(fields)),
    status: 'up',
    leaseId: 0,
    registeredAtMs: 0,
    lastHeartbeatMs: 0,
    leaseRenewedAtMs: 0,
    lastHeartbeatIndex: 0,
    revision,
  };
  return { type: 'status', revision, atMs, instance, previous: instance };
}

/** Returns the group that a name event is about, or `undefined` for any other event. */
export function groupOfNameEvent(event: RegistryEvent): InstanceGroup | undefined {
  const { name, id, datacenter, metadata } = eventHeaderOf(event).instance.registration;
  if (datacenter !== nameEventMark) return undefined;
  return { service: name, environment: metadata.environment, region: id || undefined };
}
