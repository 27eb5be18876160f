/** Recognises instances of several services or nodes that fell silent together, and so probably have one cause. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { showsSilence } from '../../../shared/model/client-partition.ts';
import { type ClusterEvent, latestSilenceIn } from '../../../shared/replicated/causes/cluster-events.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { groupingSilent, isSilentSince } from '../silent-groups.ts';
import type { Loss } from './losses.ts';

export interface SharedSilence {
  /** The names of the other services, sorted. It is empty if the silent nodes run only one service. */
  readonly others: readonly string[];
  /** The host, if all the silent instances run on the same one. */
  readonly host: string | undefined;
}

/** @param failures the failures of all services around the time of the loss */
export function* findingSharedSilence(loss: Loss, failures: readonly Loss[]): Sliced<SharedSilence | undefined> {
  if (loss.kind !== 'heartbeats') return undefined;
  const own = loss.instance;
  const silent = failures.filter(({ kind, instance }) => kind === 'heartbeats' && instance.leaseId !== own.leaseId);
  const groups = yield* groupingSilent([own, ...silent.map(({ instance }) => instance)]);
  const { services = [], hosts = [] } = groups.find(({ instances }) => instances.includes(own)) ?? {};
  const others = [...services].filter((name) => name !== own.registration.name).sort();
  return hosts.length > 0 ? { others, host: hosts.length === 1 ? hosts[0] : undefined } : undefined;
}

/** Returns the beginning of the mass silence that lasted at some time between the last heartbeat of an instance and its loss. */
function massSilenceAround(loss: Loss, events: readonly ClusterEvent[]): ClusterEvent | undefined {
  const { kind, instance, event } = loss;
  if (kind !== 'heartbeats' || !event) return undefined;
  const { begin, end } = latestSilenceIn(events.filter(({ at }) => Date.parse(at) <= event.atMs)) ?? {};
  return !end || instance.lastHeartbeatMs < Date.parse(end.at) ? begin : undefined;
}

export function fellInMassSilence(loss: Loss, events: readonly ClusterEvent[]): boolean {
  const begin = massSilenceAround(loss, events);
  return begin !== undefined && isSilentSince(loss.instance, begin.at);
}

/** Returns whether the registry only lost contact with an instance, in the mass silence that also took its dependency. */
export function sharesMassSilence(loss: Loss, ofDependency: Loss, events: readonly ClusterEvent[]): boolean {
  const check = loss.kind === 'check' ? failingCheckOf(loss.instance) : undefined;
  return fellInMassSilence(ofDependency, events) && (check ? showsSilence(check) : fellInMassSilence(loss, events));
}
