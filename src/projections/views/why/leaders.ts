/** This file says which instance leads a service, and why. A change of the leader alone is no outage. */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { joinPhrases, type Phrase, phrase, timeOf, type Wording } from '../../../shared/base/text/phrases.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { Leadership } from '../../../shared/model/causes/explanation.ts';
import { maxReasonCharacters } from '../../../shared/replicated/causes/reasons.ts';
import { readReason, writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp, standingOf } from '../../../shared/replicated/conditions.ts';
import { electionOf } from '../../../shared/replicated/locks/election-groups.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import type { RegistryState } from '../../../state/registry/registry-state.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { EventReader, ReadBudget } from './event-reader.ts';
import type { Inquiry } from './investigation.ts';
import { kindOfChange } from './losses.ts';
import { environmentOf } from './outages.ts';
import type { ServicePast } from './past-rosters.ts';
import { clauseOf, labelOf, listOf } from './sentences.ts';
import { shortlyMs } from './timeline.ts';

/** The search for the last change of a leader reads at most this many events beyond those of the outage. */
const maxEvents = 5_000;

/** A change with which an instance was elected, or lost its place. */
interface Change {
  readonly event: RegistryEvent;
  /** The elected instance, or the former leader as it was before the change. */
  readonly instance: Instance;
  readonly isElection: boolean;
}

/** The candidates of one environment at the time of the question. */
interface Group {
  /** It is absent if none of the candidates names an environment. */
  environment: string | undefined;
  readonly candidates: Instance[];
  leader?: Instance;
  /** The last change of the leader up to that time. */
  last?: Change;
}

interface Groups {
  readonly byElection: ReadonlyMap<string | undefined, Group>;
  /** Returns the election in which an instance takes part. */
  keyOf(instance: Instance): string | undefined;
}

/** Returns the leader of each environment that has candidates at the time of the question. */
export async function findLeaders(
  reader: EventReader,
  inquiry: Inquiry,
  past: ServicePast,
  state: Pick<RegistryState, 'clusterEvents' | 'position'>,
  budget: ReadBudget,
): Promise<readonly Leadership[]> {
  const { service, revision } = inquiry;
  const isMerged = state.position.has.mergedElections;
  const keyOf = (instance: Instance) => (isMerged ? electionOf(environmentOf(instance)) : environmentOf(instance));
  const groups = await reader.run(groupingCandidates(past, inquiry, keyOf));
  const isComplete = () => [...groups.byElection.values()].every(({ last }) => last);
  if (groups.byElection.size === 0) return [];
  await reader.run(notingLastChanges(groups, past.events.toReversed(), revision));
  const from = Math.min(revision, (past.events[0]?.revision ?? Number.POSITIVE_INFINITY) - 1);
  const batches = reader.walk({ service, budget, from, direction: -1 });
  for (let read = 0; read < maxEvents && !isComplete(); ) {
    const step = await batches.next();
    if (step.done) break;
    read += step.value.events.length;
    await reader.run(notingLastChanges(groups, step.value.events, revision));
  }
  const askedMs = inquiry.atMs ?? inquiry.nowMs;
  const isAfterRestore = state
    .clusterEvents()
    .some(
      (event) => event.type === 'restored' && event.revision <= revision && askedMs - Date.parse(event.at) < shortlyMs,
    );
  const circumstances = { isPast: inquiry.atMs !== undefined, isPartial: past.unseen > 0, isAfterRestore };
  const leaders: Leadership[] = [];
  for (const group of groups.byElection.values()) leaders.push(await reader.run(describing(group, circumstances)));
  return leaders.sort((one, other) => (one.environment ?? '').localeCompare(other.environment ?? ''));
}

function* groupingCandidates(
  { initial, events }: ServicePast,
  inquiry: Inquiry,
  keyOf: Groups['keyOf'],
): Sliced<Groups> {
  const candidates = new Map<string, Instance>();
  for (const instance of initial) {
    if (slice.isOver()) yield;
    if (instance.registration.candidate) candidates.set(instance.registration.id, instance);
  }
  for (const event of events) {
    if (slice.isOver()) yield;
    if (event.revision > inquiry.revision) break;
    const { id, candidate } = event.instance.registration;
    if (candidate && !isRemoval(event)) candidates.set(id, event.instance);
    else candidates.delete(id);
  }
  const groups = new Map<string | undefined, Group>();
  for (const candidate of candidates.values()) {
    if (slice.isOver()) yield;
    const key = keyOf(candidate);
    if (inquiry.environment && key !== inquiry.environment) continue;
    const group = groups.get(key) ?? { environment: undefined, candidates: [] };
    groups.set(key, group);
    group.environment ??= environmentOf(candidate);
    group.candidates.push(candidate);
    if (candidate.leaderToken !== undefined) group.leader = candidate;
  }
  return { byElection: groups, keyOf };
}

/** @param events have the latest event first */
function* notingLastChanges(groups: Groups, events: readonly RegistryEvent[], revision: number): Sliced<void> {
  for (const event of events) {
    if (slice.isOver()) yield;
    const change = event.revision <= revision ? changeIn(event) : undefined;
    const group = change && groups.byElection.get(groups.keyOf(change.instance));
    if (!change || !group) continue;
    // An upgrade can merge two elections, so the changes of a second leader can follow the election of the present one.
    const { id } = (group.leader ?? change.instance).registration;
    if (id === change.instance.registration.id) group.last ??= change;
  }
}

/** An election is always an event of its own. A loss is part of the event that caused it. */
function changeIn(event: RegistryEvent): Change | undefined {
  const { instance, previous } = event;
  const leads = !isRemoval(event) && instance.leaderToken !== undefined;
  if (previous?.leaderToken === undefined) return leads ? { event, instance, isElection: true } : undefined;
  return leads ? undefined : { event, instance: previous, isElection: false };
}

interface Circumstances {
  readonly isPast: boolean;
  /** This is true if the events that were read do not show all instances of that time. */
  readonly isPartial: boolean;
  /** This is true if the registry was restored shortly before that time. */
  readonly isAfterRestore: boolean;
}

function* describing(group: Group, circumstances: Circumstances): Sliced<Leadership> {
  const { environment, candidates, last } = group;
  const { isPast, isPartial } = circumstances;
  const leader = group.leader ?? (last?.isElection && isPartial ? last.instance : undefined);
  const change = last?.isElection === (leader !== undefined) ? last : undefined;
  const where = environment ? ` in ${environment}` : '';
  const scope = phrase`${where}${change && phrase` since ${timeOf(change.event.atMs)}`}`;
  const known = { ...(environment && { environment }), ...(change && { since: formatTimestamp(change.event.atMs) }) };
  if (leader) {
    const words = describeLeader(leader, change, scope, isPast);
    return { ...known, instance: leader.registration.id, leader_token: leader.leaderToken, ...words };
  }
  if (isPartial && !change)
    return { ...known, text: `The changes that were read do not show which instance led${where}.` };
  const obstacle = !isPartial && obstacleOf(yield* countingChances(candidates), change, circumstances);
  return { ...known, ...joinPhrases([describeVacancy(change, scope, isPast), obstacle]) };
}

/** @param scope says where and since when */
function describeLeader(leader: Instance, election: Change | undefined, scope: Phrase, isPast: boolean): Phrase {
  const verb = isPast ? (election ? 'had been' : 'was') : election ? 'has been' : 'is';
  const reason = election
    ? electionSentenceOf(election.event)
    : 'Its election is older than the changes that were read.';
  return phrase`Instance ${labelOf(leader)} ${verb} the leader${scope}, with the fencing token ${leader.leaderToken}. ${reason}`;
}

function describeVacancy(loss: Change | undefined, scope: Phrase, isPast: boolean): Phrase {
  if (!loss) return phrase`No instance ${isPast ? 'led' : 'leads'}${scope}.`;
  return phrase`No instance ${isPast ? 'had led' : 'has led'}${scope}, when ${lossClauseOf(loss)}.`;
}

function* countingChances(candidates: readonly Instance[]): Sliced<Counts> {
  const counts = { eligible: 0, draining: 0, unhealthy: 0, unknown: 0 };
  for (const candidate of candidates) {
    if (slice.isOver()) yield;
    counts[chanceOf(candidate)]++;
  }
  return counts;
}

function electionSentenceOf({ reason = 'elected' }: RegistryEvent): string {
  return `It was ${shortLine(reason, 2 * maxReasonCharacters)}.`;
}

/** Tests whether a change ended a leadership and did nothing else, as a resignation and a restore do. */
function isDeposition({ event: { type, instance, reason } }: Change): boolean {
  return type === 'updated' && reason !== undefined && !instance.maintenance?.draining;
}

function lossClauseOf(loss: Change): Wording {
  const { event, instance: leader } = loss;
  const { instance } = event;
  const subject = `instance ${labelOf(leader)}`;
  if (instance.leaseId !== leader.leaseId) return `${subject} registered again`;
  if (environmentOf(instance) !== environmentOf(leader)) return `${subject} moved to another environment`;
  const reason = isDeposition(loss) ? readReason(event.reason) : undefined;
  if (reason?.kind === 'leader-lost') return `instance ${writeReason(reason)}`;
  if (reason?.kind === 'resigned') return `${subject} resigned`;
  if (reason?.kind === 'registry-restored') return 'the registry was restored';
  const kind = kindOfChange(event);
  return kind ? clauseOf({ kind, instance, event, release: undefined }) : `${subject} lost its place`;
}

type Counts = Readonly<Record<'eligible' | 'draining' | 'unhealthy' | 'unknown', number>>;

/** An election needs an observed status, so a candidate that is only presumed to be up cannot lead. */
function chanceOf(candidate: Instance): keyof Counts {
  const { serves, hasFailed } = standingOf(candidate);
  if (hasFailed) return 'unhealthy';
  if (candidate.presumed || !isTakenAsUp(candidate)) return 'unknown';
  return serves ? 'eligible' : 'draining';
}

/** Says why none of the candidates was elected. */
function obstacleOf({ eligible, ...others }: Counts, loss: Change | undefined, circumstances: Circumstances): string {
  const { isPast, isAfterRestore } = circumstances;
  const is = (count: number) => (count === 1 ? (isPast ? 'was' : 'is') : isPast ? 'were' : 'are');
  if (eligible === 0) {
    const states = Object.entries(others).flatMap(([state, count]) => (count ? `${count} ${is(count)} ${state}` : []));
    return `A leader must be up and not draining, but of the candidates, ${listOf(states)}.`;
  }
  const wait = `The election ${isPast ? 'waited' : 'waits'}`;
  const former = loss?.instance.registration;
  if (
    loss &&
    former?.confirms_handover &&
    (!isDeposition(loss) || readReason(loss.event.reason)?.kind === 'leader-lost')
  ) {
    const limit = `${former.ttl.unhealthy_after} s after its last heartbeat as the leader`;
    return `${wait} until ${former.id} confirms that it has stopped, at most until ${limit}.`;
  }
  return isAfterRestore
    ? `${wait} for 30 s after the restore of the registry, because an earlier leader may still run.`
    : `${wait} until the previous leader has stopped.`;
}
