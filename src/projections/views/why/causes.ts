import { type Phrase, phrase, timeOf, type Wording } from '../../../shared/base/text/phrases.ts';
import type { Cause } from '../../../shared/model/causes/explanation.ts';
import type { Refusals, RefusedHeartbeats } from '../../../shared/model/causes/refused-heartbeats.ts';
import { listOwnChecks } from '../../../shared/model/checks/not-checked.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import { isCrash, readReason, writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import type { Sources } from './investigation.ts';
import type { Loss, LossKind } from './losses.ts';
import { nodeClauseOf } from './node-cause.ts';
import { clauseOf, labelOf, refusalClauseOf, silenceClauseOf } from './sentences.ts';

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
  readonly clause: Wording;
  /** The period in which the heartbeats stopped, if the registry could not accept them then. */
  readonly gap?: ClusterEvent | undefined;
  /** Heartbeats that were refused while the instance seemed silent. */
  readonly refusal?: RefusedHeartbeats;
}

/** What the registry knows about itself. */
export type RegistryFacts = Pick<Sources, 'clusterEvents' | 'refusals'>;

/**
 * Names the recorded cause of an outage. `contrast.ts` judges the guesses.
 * @param bootedNode the node that rebooted under the instance
 */
export function ownCauseOf(loss: Loss, { clusterEvents, refusals }: RegistryFacts, bootedNode?: string): OwnCause {
  const { kind, instance } = loss;
  if (bootedNode) return { cause: 'node', clause: `the node ${bootedNode} rebooted` };
  // A port that has not opened yet says less than the crash that has ended the start.
  const isStart = !!loss.event && !isServing(loss.event.previous);
  if (isStart && isCrash(loss.removal) && failingCheckOf(instance)?.type === 'tcp')
    return { cause: 'crash', clause: clauseOf({ ...loss, kind: 'crash', event: loss.removal }) };
  const refusal = refusalOf(loss, refusals);
  const gap = kind === 'heartbeats' ? clusterEvents.findLast((event) => endedHeartbeats(event, loss)) : undefined;
  // A registry that is starting or has no leader refuses all heartbeats, which says nothing about this instance.
  if (refusal && !(refusal.error && (gap || kind === 'restart')))
    return { cause: 'heartbeats', clause: silenceClauseOf(instance), refusal };
  if (kind === 'restart') return { cause: 'registry', clause: restartClauseOf(loss) };
  if (kind === 'stop' && instance.registration.source) return { cause: 'source', clause: clauseOf(loss) };
  const ofNode = nodeClauseOf(loss);
  return { cause: ofNode ? 'node' : findCause(loss), clause: ofNode ?? clauseOf(loss), gap };
}

/** Nobody has stopped an id that a new one has replaced. The service was down until the new id passed its check. */
function findCause({ kind, event, instance }: Loss): Cause | undefined {
  if (kind !== 'stop' || readReason(event?.reason)?.kind !== 'replaced-by-new-id') return causeOfKind[kind];
  return listOwnChecks(instance.registration).length > 0 ? 'check' : undefined;
}

/** Describes what was recorded about instances and their node, without a guess. */
export function ownClauseOf(loss: Loss, refusals: Refusals, labels?: string[]): Wording {
  const refusal = refusalOf(loss, refusals);
  if (refusal) return refusalClauseOf(refusal, loss.instance);
  return loss.kind === 'restart' && loss.event
    ? restartClauseOf(loss, labels)
    : (nodeClauseOf(loss) ?? clauseOf(loss, labels));
}

export function refusalOf({ kind, instance, event, removal }: Loss, refusals: Refusals): RefusedHeartbeats | undefined {
  if (kind === 'heartbeats') return refusals.of(instance, event?.atMs);
  return kind === 'restart' && removal?.type === 'expired' ? refusals.of(instance, removal.atMs) : undefined;
}

function restartClauseOf(loss: Loss, labels?: string[]): Phrase {
  const { event, removal, instance } = loss;
  // The event has a reason only if something other than a restart made the status `unknown`.
  const restart = event?.reason ?? writeReason({ kind: 'registry-restarted' });
  if (removal?.type !== 'expired') return phrase`${restart}, and ${clauseOf(loss, labels)}`;
  const { source } = instance.registration;
  if (source !== undefined) return phrase`${restart}, and the source ${source} was not renewed after that`;
  return phrase`${restart}, and instance ${labelOf(instance)} sent no heartbeat after that`;
}

/** Returns whether the registry accepted no request during the period of this event, or has lost that period. */
export function isGap({ type, since }: ClusterEvent): boolean {
  return since !== undefined && (type === 'no_leader' || type === 'restarted' || type === 'restored');
}

export function gapClauseOf({ type, at, since = at }: ClusterEvent): Phrase {
  const others = type === 'restored' ? 'was restored from a backup, and lost the time' : 'was down';
  const state = type === 'no_leader' ? 'had no leader' : others;
  return phrase`the registry ${state} from ${timeOf(Date.parse(since))} to ${timeOf(Date.parse(at))}`;
}

/** Returns whether the heartbeats of an instance ended just when the registry could not accept them. */
function endedHeartbeats(event: ClusterEvent, { instance, event: noticed }: Loss): boolean {
  if (!isGap(event) || !noticed) return false;
  const [sinceMs, atMs] = [Date.parse(event.since ?? ''), Date.parse(event.at)];
  const intervalMs = instance.registration.ttl.heartbeat_interval * 1_000;
  const dueMs = instance.lastHeartbeatMs + intervalMs;
  return atMs - sinceMs >= intervalMs && sinceMs <= dueMs && dueMs <= atMs && atMs <= noticed.atMs;
}
