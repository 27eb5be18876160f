import { type Sliced, slice } from '../base/slices.ts';
import { endpointsOf } from '../model/endpoints.ts';
import type { Instance } from '../model/machine.ts';
import { membersService } from '../model/members-service.ts';
import type { Unserved } from '../model/overview.ts';
import {
  choiceOf,
  conditionOf,
  never,
  type TrafficInterface,
  type TrafficState,
  trafficInterfaces,
} from '../model/traffic.ts';
import { xdsEndpointOf } from '../model/xds/endpoint.ts';
import type { ReadonlyCatalog } from '../registry/catalog/catalog.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';

const always = () => true;

/**
 * Whether an interface can return an instance at all. A service without any such instance, for example a command, is not
 * missing at that interface.
 */
const canList: Readonly<Record<TrafficInterface, (instance: Instance) => boolean>> = {
  clients: always,
  dns: hasPort,
  xds: ({ registration }) => xdsEndpointOf(registration.interfaces) !== null,
  consul: hasPort,
  prometheus: hasPort,
  mcp: always,
};

/**
 * Finds the services of which some interface has no instance to return. It skips the services whose instances are all unhealthy,
 * because the overview lists those as `down`.
 */
export function* findingUnserved(catalog: ReadonlyCatalog): Sliced<ReadonlyMap<string, Unserved>> {
  const found = new Map<string, Unserved>();
  for (const service of catalog.allServices()) {
    if (slice.isOver()) yield;
    if (service.name === membersService || service.status === 'unhealthy') continue;
    const unserved = yield* examining(service);
    if (unserved) found.set(service.name, unserved);
  }
  return found;
}

function* examining(service: ListedService): Sliced<Unserved | null> {
  const states = new Set<TrafficState>();
  let lacking = trafficInterfaces;
  const applicable = new Set<TrafficInterface>();
  for (const { instance } of service.entries()) {
    const condition = conditionOf(instance);
    const state = condition.drain ?? condition.health;
    // Nearly every service returns here, at its first instance.
    if (state === 'up' && (service.size === 1 || hasPort(instance))) return null;
    const listing = lacking.filter((each) => canList[each](instance));
    for (const each of listing) applicable.add(each);
    states.add(state);
    lacking = lacking.filter((each) => choiceOf(condition, each) === never || !listing.includes(each));
    if (lacking.length === 0) return null;
    if (slice.isOver()) yield;
  }
  const interfaces = lacking.filter((each) => applicable.has(each));
  return interfaces.length > 0 && states.size > 0 ? { interfaces, states: [...states].sort() } : null;
}

function hasPort({ registration }: Instance): boolean {
  return registration.compat !== undefined || endpointsOf(registration.interfaces).length > 0;
}
