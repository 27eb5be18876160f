import type { ClusterEvent } from '../../model/causes/cluster-events.ts';
import type { Cause } from '../../model/causes/explanation.ts';
import { writeReason } from '../../model/causes/recorded-reasons.ts';
import type { Refusals, RefusedHeartbeats } from '../../model/causes/refused-heartbeats.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { isFailureKind, type Loss, type LossKind } from './losses.ts';
import { nodeClauseOf } from './node-cause.ts';
import type { Outage } from './outages.ts';
import { clauseOf, labelOf, refusalClauseOf, releaseClauseOf, silenceClauseOf, timeOf } from './sentences.ts';
import { massSilenceAround } from './shared-silence.ts';
import { shortlyMs } from './timeline.ts';
import { changesVersion, switchingMs } from './version-changes.ts';

const causeOfKind: Readonly<Record<LossKind, Cause | undefined>> = {
  crash: 'crash',
  check: 'check',
  heartbeats: 'heartbeats',
  drain: 'drain',
  stop: 'deregistration',
  restart: 'registry',
  unchecked: undefined,
  reported: 'source',
  unconfirmed: 'source',
};

export interface OwnCause {
  readonly cause: Cause | undefined;
  /** What was recorded, as a clause that can follow "because". */
  readonly clause: string;
  /** A cause that follows only from the order in time, as a clause. It must be called likely. */
  readonly guess?: string;
  /** Heartbeats that were refused while the instance seemed silent. */
  readonly refusal?: RefusedHeartbeats;
}

/** What the registry knows about itself. */
export interface RegistryFacts {
  readonly clusterEvents: readonly ClusterEvent[];
  readonly refusals: Refusals;
}

/** Names the cause of an outage without regard to the dependencies of the service. */
export function ownCauseOf(outage: Outage, { clusterEvents, refusals }: RegistryFacts): OwnCause {
  const { loss, losses } = outage;
  const { kind, release, instance } = loss;
  const refusal = refusalOf(loss, refusals);
  const gap = kind === 'heartbeats' ? clusterEvents.findLast((event) => endedHeartbeats(event, loss)) : undefined;
  // A registry that is starting or has no leader refuses all heartbeats, which says nothing about this instance.
  if (refusal && !(refusal.error && (gap || kind === 'restart')))
    return { cause: 'heartbeats', clause: silenceClauseOf(instance), refusal };
  if (kind === 'restart') return { cause: 'registry', clause: restartClauseOf(loss) };
  if (kind === 'stop' && instance.registration.source) return { cause: 'source', clause: clauseOf(loss) };
  if (gap && !outlastedGrace(loss, gap, clusterEvents))
    return { cause: 'registry', clause: clauseOf(loss), guess: gapClauseOf(gap) };
  const ofNode = nodeClauseOf(loss);
  if (ofNode) return { cause: 'node', clause: ofNode };
  // The new version is not the cause if instances of another version failed in the same way, after its release
  // or shortly before it.
  const failsToo = (other: Loss) =>
    isFailureKind(other.kind) &&
    other.kind === kind &&
    other.instance.registration.version !== instance.registration.version &&
    other.instance.lastHeartbeatMs > (release?.event.atMs ?? 0);
  const failedBefore = ({ kind: otherKind, instance: other, event, release: otherRelease }: Loss) =>
    kind !== 'heartbeats' &&
    otherKind === kind &&
    !otherRelease &&
    other.registration.version === release?.previousVersion &&
    event !== undefined &&
    event.reason === loss.event?.reason &&
    Math.abs(release.event.atMs - event.atMs) <= shortlyMs;
  if (
    release &&
    !losses.some(failsToo) &&
    !outage.timeline.losses.some((each) => failedBefore(each) && !isSwitch(each))
  ) {
    const guess = `${releaseClauseOf(release)} at ${timeOf(release.event.atMs)}`;
    return { cause: 'release', clause: clauseOf(loss), guess };
  }
  return { cause: causeOfKind[kind], clause: clauseOf(loss) };
}

/** Returns whether a check failed only because the old process had stopped to make way for another version. */
function isSwitch({ kind, event, end }: Loss): boolean {
  return kind === 'check' && !!event && !!end && changesVersion(end) && end.atMs - event.atMs <= switchingMs;
}

/** Describes what was recorded about one instance and its node, without a guess. */
export function ownClauseOf(loss: Loss, { refusals }: Pick<RegistryFacts, 'refusals'>): string {
  const refusal = refusalOf(loss, refusals);
  return refusal ? refusalClauseOf(refusal, loss.instance) : (nodeClauseOf(loss) ?? clauseOf(loss));
}

function refusalOf({ kind, instance, event, removal }: Loss, refusals: Refusals): RefusedHeartbeats | undefined {
  if (kind === 'heartbeats') return refusals.of(instance, event?.atMs);
  return kind === 'restart' && removal?.type === 'expired' ? refusals.of(instance, removal.atMs) : undefined;
}

function restartClauseOf(loss: Loss): string {
  const { event, removal, instance } = loss;
  const restart = registryClauseOf(event);
  if (removal?.type !== 'expired') return `${restart}, and ${clauseOf(loss)}`;
  const { source } = instance.registration;
  if (source !== undefined) return `${restart}, and the source ${source} was not renewed after that`;
  return `${restart}, and instance ${labelOf(instance)} sent no heartbeat after that`;
}

/** Says what made a status `unknown`. The event has a reason only if that was not a restart. */
export function registryClauseOf(event: RegistryEvent | undefined): string {
  return event?.reason ?? writeReason({ kind: 'registry-restarted' });
}

/** Returns whether the registry accepted no request during the period of this event, or has lost that period. */
export function isGap({ type, since }: ClusterEvent): boolean {
  return since !== undefined && (type === 'no_leader' || type === 'restarted' || type === 'restored');
}

export function gapClauseOf({ type, at, since = at }: ClusterEvent): string {
  const others = type === 'restored' ? 'was restored from a backup, and lost the time' : 'was down';
  const state = type === 'no_leader' ? 'had no leader' : others;
  return `the registry ${state} from ${timeOf(Date.parse(since))} to ${timeOf(Date.parse(at))}`;
}

/** Returns whether the heartbeats of an instance ended just when the registry could not accept them. */
function endedHeartbeats(event: ClusterEvent, { instance, event: noticed }: Loss): boolean {
  if (!isGap(event) || !noticed) return false;
  const [sinceMs, atMs] = [Date.parse(event.since ?? ''), Date.parse(event.at)];
  const intervalMs = instance.registration.ttl.heartbeat_interval * 1_000;
  const dueMs = instance.lastHeartbeatMs + intervalMs;
  return atMs - sinceMs >= intervalMs && sinceMs <= dueMs && dueMs <= atMs && atMs <= noticed.atMs;
}

/** An instance that stayed silent through the grace of a mass silence had enough time to return after the gap. */
function outlastedGrace(loss: Loss, gap: ClusterEvent, events: readonly ClusterEvent[]): boolean {
  const waitedMs = (loss.event?.atMs ?? 0) - Date.parse(gap.at);
  return waitedMs > 2 * loss.instance.registration.ttl.unhealthy_after * 1_000 && !!massSilenceAround(loss, events);
}
