/** Translates the instances and the events of the registry into the few facts that a roster needs. */

import { withoutPort } from '../../shared/base/text/brackets.ts';
import type { Failure, Fate } from '../../shared/model/verdict.ts';
import { isExpiry, isLoss } from '../../shared/replicated/causes/recorded-reasons.ts';
import { conditionOf, isServing, isTakenAsUp, standingOf } from '../../shared/replicated/conditions.ts';
import { addressOf, siteOf } from '../../shared/replicated/drains/addresses.ts';
import { minUpOf } from '../../shared/replicated/drains/min-up.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { holdersOf } from '../../shared/replicated/maintenance.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import { claimOf } from '../../shared/replicated/nodes/name-claims.ts';
import { nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { failureOfInstance, lastSignMsOf, namesOf, unhealthySince } from './failures.ts';
import { withShortTexts } from './footprint.ts';

export const briefMs = 60_000;

/** What one event says about an instance that does not serve. Snapshots store it, so it refers to no registration. */
export interface InstanceObservation {
  readonly id: string;
  /** The name for people, unless that is the id. */
  readonly label?: string | undefined;
  /** See `siteOf`, with which the roster and a safe restart both recognise a process that has a new id. */
  readonly site?: string | undefined;
  readonly environment?: Environment | undefined;
  readonly version: string;
  readonly fate: Fate;
  /** The time and the revision of the event. An instance keeps its first time for as long as it is `starting`. */
  readonly atMs: number;
  readonly revision: number;
  /** A safe restart of the instance or of its node expects the instance back, and any other drain gives the instance up. */
  readonly drain?: 'restart' | 'node-restart' | 'other' | undefined;
  /** The node of a stopped instance, or else the host of its address. */
  readonly host?: string | undefined;
  /** How a removed instance has failed. The catalog has that fact for a listed instance. */
  readonly failure?: Failure | undefined;
  /** True if the instance deregistered in its first minute and gave no reason, as many programs do when they crash. */
  readonly wasBrief?: true | undefined;
  /** When the instance registered, and until when it is known to have run. */
  readonly registeredAtMs: number;
  readonly lastSignMs: number;
  readonly minUp?: number | undefined;
  /** A roster's `last` has these names if it was lost, with spaces between them. A member's history can lack the loss. */
  readonly dependencies?: string | undefined;
}

export function isRemoval({ type }: Pick<RegistryEvent, 'type'>): boolean {
  return type === 'deregistered' || type === 'expired';
}

/** Returns whether the source of an instance reports that it drains, as Kubernetes does for a pod that terminates. */
export function isTerminating({ registration: { reported } }: InstanceHeader): boolean {
  return reported?.draining === true && !reported.maintenance;
}

/** Returns whether an event shows a listed instance as terminating and unhealthy, after it had already stopped serving. */
export function isEviction(event: RegistryEvent): boolean {
  const { instance, previous } = event;
  return isTerminating(instance) && standingOf(instance).hasFailed && !isRemoval(event) && !isServing(previous);
}

export function observationOf(event: RegistryEvent): InstanceObservation {
  const { instance, atMs, revision, reason } = event;
  const { registration, maintenance, registeredAtMs } = instance;
  const { id, version, metadata } = registration;
  const fate = fateAfter(event);
  const holders = holdersOf(maintenance);
  const restart = holders.find((holder) => holder === 'restart' || holder === 'node-restart');
  const label = instanceLabel(registration);
  const crash = fate === 'crashed' ? ({ kind: 'crash', ...namesOf({ id, label }), reason } as const) : undefined;
  return withShortTexts({
    id,
    label: label === id ? undefined : label,
    site: siteOf(registration),
    environment: metadata.environment,
    version,
    fate,
    atMs,
    revision,
    drain: restart ?? (holders.length > 0 ? 'other' : undefined),
    host: fate === 'stopped' ? hostOf(instance) : undefined,
    failure: fate === 'expired' ? failureOfInstance(instance) : crash,
    wasBrief: (fate === 'stopped' && wasBrief(event)) || undefined,
    registeredAtMs,
    lastSignMs: lastSignMsOf(event),
    minUp: minUpOf(metadata) || undefined,
  });
}

/** Describes a listed instance that does not serve, and whose events are unknown. */
export function observationOfListed(instance: Instance, nowMs: number): InstanceObservation {
  const { revision, maintenance, registeredAtMs } = instance;
  const sinceMs = standingOf(instance).hasFailed
    ? unhealthySince(instance)
    : (maintenance?.drainedAtMs ?? registeredAtMs);
  // A lease time can have a fraction of a millisecond, which no snapshot may store as a time.
  const atMs = Math.floor(Math.min(nowMs, sinceMs));
  return observationOf({ type: 'status', revision, atMs, instance, previous: instance });
}

/** Classifies an event after which its instance does not serve. The roster and all reports use this one rule. */
export function fateAfter(event: RegistryEvent): Fate {
  const { instance, previous } = event;
  if (isRemoval(event)) return isExpiry(event) ? 'expired' : isLoss(event) ? 'crashed' : 'stopped';
  if (isTakenAsUp(instance) || isTerminating(instance)) return 'drained';
  if (standingOf(instance).hasFailed) return previous?.leaseId === instance.leaseId ? 'unhealthy' : 'starting';
  return conditionOf(instance).health === 'unchecked' ? 'starting' : 'unknown';
}

/** A member deregisters only when an operator stops or drains it. */
function wasBrief({ instance: { registration, registeredAtMs }, atMs, reason }: RegistryEvent): boolean {
  return !reason && atMs < registeredAtMs + briefMs && registration.name !== membersService;
}

function hostOf({ registration }: Instance): string | undefined {
  const node = nodeNameOf(registration);
  if (node !== undefined) return node.toLowerCase();
  const address = addressOf(registration);
  return address ? withoutPort(address).toLowerCase() : undefined;
}

/**
 * Returns the name and the address of a node if this event of its own instance shows a boot, and otherwise nothing. An
 * agent keeps its claim through its own restart, and makes a new one after a boot.
 */
export function bootedHostsOf({ instance: { registration }, previous }: RegistryEvent): readonly string[] {
  const earlier = previous && claimOf(previous.registration);
  if (!earlier || earlier === claimOf(registration)) return [];
  const hosts = [nodeNameOf(registration), previous.registration.metadata.node_address];
  return hosts.flatMap((host) => (typeof host === 'string' ? host.toLowerCase() : []));
}
