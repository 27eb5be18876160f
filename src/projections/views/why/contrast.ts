/*
 * A release, a dependency and the registry are suspects only because of the order in time. A suspect is likely if it
 * accounts for everything that failed together, and if nothing comparable has kept serving.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import { finding } from '../../../shared/base/slices.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { covering } from '../subject.ts';
import { dependenciesOf, type FailedDependency } from './dependencies.ts';
import { environmentOf, idOf, isUnplanned, type Loss, latestMsOf, nameOf } from './losses.ts';
import type { Outage } from './outages.ts';
import { togetherMs } from './surroundings.ts';
import type { Span } from './timeline.ts';

export interface Suspect {
  /** Returns whether the suspect can have led to a failure. */
  reaches(failure: Loss): boolean;
  /** Returns whether an instance that served for this span should have failed too. */
  exposes(span: Span): boolean;
}

export function ofRelease(
  { loss, timeline }: Outage,
  release: RegistryEvent,
  dependents: ReadonlySet<string>,
): Suspect {
  const { name, version } = loss.instance.registration;
  const failedMs = latestMsOf(loss);
  // A safe restart begins a new process, even if the instance keeps its registration.
  const restart = timeline.losses.findLast(
    ({ kind, instance, event }) =>
      kind === 'drain' &&
      idOf(instance) === idOf(loss.instance) &&
      (event?.atMs ?? failedMs) < failedMs &&
      holdersOf(instance.maintenance).includes('restart'),
  );
  const lifeMs = failedMs - Math.max(loss.instance.registeredAtMs, release.atMs, restart?.event?.atMs ?? 0);
  return {
    reaches: ({ instance: { registration: other } }) =>
      other.name === name ? other.version === version : dependents.has(other.name),
    // A survivor proves nothing until it has clearly outlived the instance that failed.
    exposes: ({ instance, fromMs, untilMs }) =>
      instance.registration.version === version && untilMs - fromMs > lifeMs + togetherMs,
  };
}

export function ofDependency(loss: Loss, root: FailedDependency, dependents: ReadonlySet<string>): Suspect {
  // Whatever took the dependency down may have taken its neighbours and its own dependencies as well.
  const nodes = new Set(root.outage?.losses.map(({ instance }) => nodeNameOf(instance.registration)));
  const needs = dependenciesOf(root.outage?.loss.instance);
  const names = new Set([nameOf(loss), root.service, ...dependents, ...needs]);
  return {
    reaches: (other) => names.has(nameOf(other)) || nodes.has(nodeNameOf(other.instance.registration) ?? ''),
    exposes: ({ untilMs }) => untilMs > latestMsOf(loss) + togetherMs,
  };
}

export function ofRegistry(gap: ClusterEvent, dependents: ReadonlySet<string>): Suspect {
  const [sinceMs, endMs] = [Date.parse(gap.since ?? gap.at), Date.parse(gap.at) + togetherMs / 2];
  const isInGap = (atMs: number) => sinceMs <= atMs && atMs <= endMs;
  return {
    reaches: (other) => (other.kind === 'heartbeats' && isInGap(latestMsOf(other))) || dependents.has(nameOf(other)),
    exposes: ({ instance, fromMs }) => fromMs <= sinceMs && !instance.presumed,
  };
}

/**
 * Returns whether a suspect is a likely cause of the outage.
 * @param together the failures of other services that were too close to this one to be chance
 */
export function* judgingSuspect(suspect: Suspect, outage: Outage, together: readonly Loss[]): Sliced<boolean> {
  const { loss, timeline, end } = outage;
  const failedMs = latestMsOf(loss);
  const covers = covering(environmentOf(loss.instance) ?? assumedEnvironment);
  const isComparable = ({ instance }: Loss | Span) => covers(environmentOf(instance));
  const isUnexplained = (other: Loss) =>
    Math.abs(latestMsOf(other) - failedMs) <= togetherMs &&
    (nameOf(other) !== nameOf(loss) || (isUnplanned(other) && isComparable(other))) &&
    !suspect.reaches(other);
  if (yield* finding(together.concat(timeline.losses), isUnexplained)) return false;
  const survives = (span: Span) =>
    span.fromMs <= failedMs &&
    (span.isOpen || (!!end && span.untilMs > end.atMs)) &&
    isComparable(span) &&
    suspect.exposes(span);
  return !(yield* finding(timeline.spans, survives));
}
