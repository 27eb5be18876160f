/** Recognises by their addresses the processes that a restart affects, whatever their ids are. */

import { owningNodeOf } from '../access/node-limits.ts';
import { needsHeartbeats } from '../checks/checks.ts';
import { endpointsOf, endpointText } from '../endpoints.ts';
import { type InstanceHeader, unpackRegistration } from '../instance-header.ts';
import type { Instance } from '../machine.ts';
import { holdersOf } from '../maintenance.ts';
import { nodeNameOf } from '../nodes/nodes.ts';
import { assumedEnvironment, type InstanceRecord } from '../records.ts';

export type Located = Pick<InstanceRecord, 'interfaces' | 'metadata'>;

/** Returns `host:port` of an instance's main interface. */
export function addressOf({ interfaces, metadata }: Located): string | undefined {
  const [main] = endpointsOf(interfaces, metadata, 1);
  return main && endpointText(main);
}

function locationOf({ metadata }: Located, address: string | undefined): string {
  const environment = metadata.environment ?? assumedEnvironment;
  return [environment, address, nodeNameOf({ metadata }) ?? owningNodeOf({ metadata })].join(' ').trimEnd();
}

/** Returns the environment, the address and the node of an instance. A successor with a new id must have the same ones. */
export function siteOf(instance: Located): string | undefined {
  const address = addressOf(instance);
  return address && locationOf(instance, address);
}

export const nodeOfSite = (site: string | undefined): string | undefined => site?.split(' ')[2];

/** Works like `siteOf`. Use it in a loop over a service, because it parses only what it needs. */
export function siteOfHeader({ registration }: InstanceHeader): string | undefined {
  return siteOf(registration.locate?.() ?? unpackRegistration(registration));
}

/** Returns the site of an instance without its port. It identifies no process, and only shows where one may have returned. */
export function machineOf(instance: Located): string {
  return locationOf(instance, endpointsOf(instance.interfaces, instance.metadata)[0]?.host);
}

/**
 * Whether another instance has run at the same site at the same time, as behind a load balancer. Such an address identifies
 * no process, so the instance has no successor. The state machine uses this rule, so a change needs a feature level.
 */
export function sharesAddress<Each extends Instance | InstanceRecord>(own: Each, instances: readonly Each[]): boolean {
  const { id, site, from, until } = lifeOf(own);
  return (
    site !== undefined &&
    instances
      .map(lifeOf)
      .some((each) => each.id !== id && each.site === site && each.from <= until && from <= each.until)
  );
}

/**
 * Like `sharesAddress`, for instances that are all listed now. Nothing shows when an instance without heartbeats last ran,
 * so it counts as running unless a successor has replaced it. A record does not show why it drains, so any drain may mean that.
 */
export function hasPeerAtAddress<Each extends Instance | InstanceRecord>(own: Each, listed: readonly Each[]): boolean {
  const { id, site } = lifeOf(own);
  const isSilentPeer = (each: Instance | InstanceRecord): boolean => {
    const other = 'registration' in each ? each.registration : each;
    const isReplaced = 'registration' in each ? holdersOf(each.maintenance).includes('successor') : each.draining;
    return other.id !== id && !needsHeartbeats(other) && !isReplaced && siteOf(other) === site;
  };
  return sharesAddress(own, listed) || (site !== undefined && listed.some(isSilentPeer));
}

/** Returns the instances that have sent no heartbeat since another id registered at their site, and so are probably dead. */
export function findSuperseded(records: readonly InstanceRecord[]): InstanceRecord[] {
  const newest = new Map<string | undefined, Life>();
  for (const life of records.map(lifeOf))
    if (life.site && life.from > (newest.get(life.site)?.from ?? '')) newest.set(life.site, life);
  return records.filter((each) => {
    const successor = needsHeartbeats(each) && newest.get(siteOf(each));
    return successor && successor.id !== each.id && each.last_heartbeat < successor.from;
  });
}

/** Where and when an instance is known to have run. The times of a record are timestamps, which sort as text. */
interface Life {
  readonly id: string;
  readonly site: string | undefined;
  readonly from: number | string;
  readonly until: number | string;
}

function lifeOf(each: Instance | InstanceRecord): Life {
  return 'registration' in each
    ? {
        id: each.registration.id,
        site: siteOf(each.registration),
        from: each.registeredAtMs,
        until: each.lastHeartbeatMs,
      }
    : { id: each.id, site: siteOf(each), from: each.registered_at, until: each.last_heartbeat };
}
