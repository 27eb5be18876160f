/*
 * A release, a dependency and the registry are suspects only because of the order in time. A suspect is likely if it
 * accounts for everything that failed together, and if nothing comparable has kept serving.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import type { Cause } from '../../../shared/model/causes/explanation.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { gapClauseOf } from './causes.ts';
import { dependenciesOf, type FailedDependency } from './dependencies.ts';
import { isUnplanned, type Loss, latestMsOf, nameOf, type Release } from './losses.ts';
import { findingLast, type Outage } from './outages.ts';
import { labelOf, releaseClauseOf, timeOf } from './sentences.ts';
import { togetherMs } from './surroundings.ts';
import type { Span } from './timeline.ts';

export interface Suspect {
  readonly cause: Cause;
  /** What has happened, and the fact that speaks against it as the cause. Both are clauses. */
  readonly clause: string;
  readonly against?: string | undefined;
  /** The part of the trouble that the suspect explains, if the rest is older. */
  readonly of?: string | undefined;
}

interface Theory extends Suspect {
  /** Returns whether the suspect can have led to a failure. */
  reaches(failure: Loss): boolean;
  /** Returns whether an instance that served for this span should have failed too. */
  exposes(span: Span): boolean;
}

function suspectOfRelease(release: Release): Suspect {
  return { cause: 'release', clause: `${releaseClauseOf(release)} at ${timeOf(release.event.atMs)}` };
}

export function suspectOfDependency({ service, link }: FailedDependency): Suspect {
  const clause = link ? `calls from ${link.caller} to ${service} fail` : `its dependency ${service} had gone down`;
  return { cause: 'dependency', clause };
}

/** The instances of a service that serve, and what their callers report about them. */
export interface Called {
  readonly failing: readonly InstanceHeader[];
  readonly survivors: readonly InstanceHeader[];
  /** The registrations whose failures began the outage. Some of them may be gone. */
  readonly firstFailed: readonly InstanceHeader[];
}

/** Judges the suspects of failing calls. A release is one only if each instance that fails, or failed first, has its version. */
export function contrastCalls(
  { failing, survivors, firstFailed }: Called,
  root: FailedDependency | undefined,
  release: Release | undefined,
): Suspect[] {
  const against = (survivor: InstanceHeader | undefined, words = '') =>
    survivor && `instance ${instanceLabel(unpackRegistration(survivor.registration))} has no such failures${words}`;
  const hasVersion = ({ registration }: InstanceHeader) =>
    registration.version === release?.event.instance.registration.version;
  const suspects = root ? [{ ...suspectOfDependency(root), against: against(survivors[0]) }] : [];
  if (!release || !failing.every(hasVersion) || !firstFailed.every(hasVersion)) return suspects;
  return [
    ...suspects,
    { ...suspectOfRelease(release), against: against(survivors.find(hasVersion), ' with that version') },
  ];
}

export function ofRelease(loss: Loss, release: Release, dependents: ReadonlySet<string>): Theory {
  const { name, version } = loss.instance.registration;
  const lifeMs = latestMsOf(loss) - Math.max(loss.instance.registeredAtMs, release.event.atMs);
  return {
    ...suspectOfRelease(release),
    reaches: ({ instance: { registration: other } }) =>
      other.name === name ? other.version === version : dependents.has(other.name),
    // A survivor proves nothing until it has clearly outlived the instance that failed.
    exposes: ({ instance, fromMs, untilMs }) =>
      instance.registration.version === version && untilMs - fromMs > lifeMs + togetherMs,
  };
}

export function ofDependency(loss: Loss, root: FailedDependency, dependents: ReadonlySet<string>): Theory {
  // Whatever took the dependency down may have taken its neighbours and its own dependencies as well.
  const nodes = new Set(root.outage?.losses.map(({ instance }) => nodeNameOf(instance.registration)));
  const needs = dependenciesOf(root.outage?.loss.instance);
  const names = new Set([nameOf(loss), root.service, ...dependents, ...needs]);
  return {
    ...suspectOfDependency(root),
    reaches: (other) => names.has(nameOf(other)) || nodes.has(nodeNameOf(other.instance.registration) ?? ''),
    exposes: ({ untilMs }) => untilMs > latestMsOf(loss) + togetherMs,
  };
}

export function ofRegistry(gap: ClusterEvent, dependents: ReadonlySet<string>): Theory {
  const [sinceMs, endMs] = [Date.parse(gap.since ?? gap.at), Date.parse(gap.at) + togetherMs / 2];
  const isInGap = (atMs: number) => sinceMs <= atMs && atMs <= endMs;
  return {
    cause: 'registry',
    clause: gapClauseOf(gap),
    reaches: (other) => (other.kind === 'heartbeats' && isInGap(latestMsOf(other))) || dependents.has(nameOf(other)),
    exposes: ({ instance, fromMs }) => fromMs <= sinceMs && !instance.presumed,
  };
}

/** @param together the failures of other services that were too close to this one to be chance */
export function* contrasting(theory: Theory, outage: Outage, together: readonly Loss[]): Sliced<Suspect> {
  const { loss, timeline, end } = outage;
  const failedMs = latestMsOf(loss);
  const isComparable = ({ instance }: Loss | Span) =>
    instance.registration.metadata.environment === loss.instance.registration.metadata.environment;
  const isUnexplained = (other: Loss) =>
    Math.abs(latestMsOf(other) - failedMs) <= togetherMs &&
    (nameOf(other) !== nameOf(loss) || (isUnplanned(other) && isComparable(other))) &&
    !theory.reaches(other);
  const failures = together.concat(timeline.losses);
  const failed = failures[yield* findingLast(failures, isUnexplained)];
  if (failed) {
    const of = nameOf(failed) === nameOf(loss) ? `version ${failed.instance.registration.version}` : nameOf(failed);
    return { ...theory, against: `instance ${labelOf(failed.instance)} of ${of} failed at about the same time` };
  }
  const survives = (span: Span) =>
    span.fromMs <= failedMs &&
    (span.isOpen || (!!end && span.untilMs > end.atMs)) &&
    isComparable(span) &&
    theory.exposes(span);
  const survivor = timeline.spans[yield* findingLast(timeline.spans, survives)]?.instance;
  const same = theory.cause === 'release' ? ' with that version' : '';
  return { ...theory, against: survivor && `instance ${labelOf(survivor)} kept serving${same}` };
}
