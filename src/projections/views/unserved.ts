import { type Sliced, slice } from '../../shared/base/slices.ts';
import { leaderLookupOf } from '../../shared/model/advice/unserved.ts';
import { canList } from '../../shared/model/listability.ts';
import type { Unserved } from '../../shared/model/overview.ts';
import { choiceOf, never, type TrafficInterface, traffic, trafficInterfaces } from '../../shared/model/traffic.ts';
import { conditionOf, isServing, type TrafficState } from '../../shared/replicated/conditions.ts';
import { type InstanceHeader, unpackRegistration } from '../../shared/replicated/instance-header.ts';
import { electionOf } from '../../shared/replicated/locks/election-groups.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { covering } from './subject.ts';

/** A handover with the default times has ended 30 s after the former leader's last heartbeat. */
const handoverMs = 35_000;

type IsIncluded = (instance: InstanceHeader) => boolean;

/** Finds the interfaces, and the lookups of a leader, that return none of a service's instances in an environment. */
export function* findingUnserved(service: ListedService, environment?: Environment): Sliced<Unserved | null> {
  const covers = covering(environment ?? assumedEnvironment);
  const unserved = yield* examining(service, (each) => covers(each.registration.metadata.environment));
  const leaderless = service.hasCandidates ? yield* examiningCandidates(service, inElectionOf(environment)) : null;
  // The states of all instances include those of the candidates.
  const states = (unserved ?? leaderless)?.states;
  return states ? { interfaces: [...(unserved?.interfaces ?? []), ...(leaderless?.interfaces ?? [])], states } : null;
}

/** Returns whether this instance alone gives every interface something to return. @param size that of its service */
export function isReturnedEverywhere(instance: InstanceHeader, size: number): boolean {
  const { drain, health } = conditionOf(instance);
  return (
    !drain &&
    traffic[health].consul === 'passing' &&
    (size === 1 || canList.dns(unpackRegistration(instance.registration)))
  );
}

function* examining(service: ListedService, isIncluded: IsIncluded): Sliced<Unserved | null> {
  const states = new Set<TrafficState>();
  let lacking = trafficInterfaces;
  const applicable = new Set<TrafficInterface>();
  for (const instance of service.headers()) {
    if (slice.isOver()) yield;
    if (!isIncluded(instance)) continue;
    if (isReturnedEverywhere(instance, service.size)) return null;
    const condition = conditionOf(instance);
    const state = condition.drain ?? condition.health;
    const registration = unpackRegistration(instance.registration);
    const listing = lacking.filter((each) => canList[each](registration));
    for (const each of listing) applicable.add(each);
    states.add(state);
    lacking = lacking.filter((each) => choiceOf(condition, each) === never || !listing.includes(each));
    if (lacking.length === 0) return null;
  }
  const interfaces = lacking.filter((each) => applicable.has(each));
  return interfaces.length > 0 && states.size > 0 ? { interfaces, states: [...states].sort() } : null;
}

/**
 * Finds the environments in which no candidate leads or can be elected. `findingLongVacancy` reports those in which a
 * candidate waits for its election.
 */
function* examiningCandidates(service: ListedService, isIncluded: IsIncluded): Sliced<Unserved | null> {
  const obstacles = new Map<string, Set<TrafficState>>();
  const elections = new Map<string, string>();
  const served = new Set<string | undefined>();
  for (const instance of service.headers()) {
    if (instance.registration.candidate && isIncluded(instance)) {
      const { environment } = instance.registration.metadata;
      const lookup = leaderLookupOf(environment);
      elections.set(lookup, electionOf(environment));
      const { drain, health } = conditionOf(instance);
      if (instance.leaderToken !== undefined || (isServing(instance) && !instance.presumed))
        served.add(elections.get(lookup));
      else obstacles.set(lookup, (obstacles.get(lookup) ?? new Set()).add(drain ?? health));
    }
    if (slice.isOver()) yield;
  }
  const interfaces = [...obstacles.keys()].filter((lookup) => !served.has(elections.get(lookup))).sort();
  const states = new Set(interfaces.flatMap((lookup) => [...(obstacles.get(lookup) ?? [])]));
  return interfaces.length > 0 ? { interfaces, states: [...states].sort() } : null;
}

/**
 * Reports an environment without a leader, if its candidates have waited for longer than a handover normally takes.
 * @param waitingSinceMs when the oldest serving candidate registered
 * @param events the events of the service, with the latest first
 */
export function* findingLongVacancy(
  environment: Environment | undefined,
  waitingSinceMs: number,
  events: Iterable<RegistryEvent>,
  nowMs: number,
): Sliced<Unserved | null> {
  if (waitingSinceMs > nowMs - handoverMs) return null;
  for (const { previous, atMs } of events) {
    if (slice.isOver()) yield;
    if (atMs <= nowMs - handoverMs) break;
    if (previous?.leaderToken !== undefined && inElectionOf(environment)(previous)) return null;
  }
  return { interfaces: [leaderLookupOf(environment)], states: ['unelected'] };
}

function inElectionOf(environment: Environment | undefined): IsIncluded {
  return ({ registration }) => electionOf(registration.metadata.environment) === electionOf(environment);
}
