/** This file says which instance leads a service, and why. A change of the leader alone is no outage. */

import { filtering, groupingBy, type Sliced, slice } from '../../../shared/base/slices.ts';
import { joinPhrases, type Phrase, phrase, timeOf, type Wording } from '../../../shared/base/text/phrases.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { Leadership } from '../../../shared/model/causes/explanation.ts';
import { maxReasonCharacters } from '../../../shared/replicated/causes/reasons.ts';
import { readReason, writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp, standingOf } from '../../../shared/replicated/conditions.ts';
import { electionOf } from '../../../shared/replicated/locks/election-groups.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { Inquiry, Sources } from './investigation.ts';
import { environmentOf, idOf, kindOfChange } from './losses.ts';
import type { ServicePast } from './past-rosters.ts';
import { clauseOf, labelOf, listOf } from './sentences.ts';
import { shortlyMs } from './timeline.ts';

/** The search for the last change of a leader reads at most this many events beyond those of the outage. */
const maxEvents = 5_000;
const budgetOfSearch = 50;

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
  readonly environment: string | undefined;
  readonly candidates: Instance[];
  readonly leader: Instance | undefined;
  /** The last change of the leader up to that time. */
  last?: Change;
}

/** Returns the election in which an instance takes part. */
type KeyOf = (instance: Instance) => string | undefined;
type Groups = ReadonlyMap<string | undefined, Group>;

/** Returns the leader of each environment that has candidates at the time of the question. */
export async function findLeaders(sources: Sources, inquiry: Inquiry, past: ServicePast): Promise<Leadership[]> {
  const { reader, clusterEvents } = sources;
  const { service, revision } = inquiry;
  const keyOf = (instance: Instance) => electionOf(environmentOf(instance));
  const groups = await reader.run(groupingCandidates(past, inquiry, keyOf));
  const isComplete = () => [...groups.values()].every(({ last }) => last);
  if (groups.size === 0) return [];
  await reader.run(notingLastChanges(groups, keyOf, past.events.filter((each) => each.revision <= revision).reverse()));
  const from = Math.min(revision, (past.events[0]?.revision ?? Number.POSITIVE_INFINITY) - 1);
  const batches = reader.walk({ service, budget: { left: budgetOfSearch }, from, direction: -1 });
  for (let read = 0; read < maxEvents && !isComplete();) {
    const step = await batches.next();
    if (step.done) break;
    read += step.value.events.length;
    await reader.run(notingLastChanges(groups, keyOf, step.value.events));
  }
  const askedMs = inquiry.atMs ?? inquiry.nowMs;
  const restores = clusterEvents.filter((event) => event.type === 'restored' && event.revision <= revision);
  const isAfterRestore = restores.some(({ at }) => askedMs - Date.parse(at) < shortlyMs);
  const circumstances = { isPast: inquiry.atMs !== undefined, isPartial: past.unseen > 0, isAfterRestore };
  const leaders: Leadership[] = [];
  for (const group of groups.values()) leaders.push(await reader.run(describing(group, circumstances)));
  return leaders.sort((one, other) => (one.environment ?? '').localeCompare(other.environment ?? ''));
}

function* groupingCandidates({ initial, events }: ServicePast, inquiry: Inquiry, keyOf: KeyOf): Sliced<Groups> {
  const first = yield* filtering(initial, ({ registration }) => registration.candidate);
  const candidates = new Map(first.map((instance) => [idOf(instance), instance]));
  for (const event of events) {
    if (slice.isOver()) yield;
    if (event.revision > inquiry.revision) break;
    const { id, candidate } = event.instance.registration;
    if (candidate && !isRemoval(event)) candidates.set(id, event.instance);
    else candidates.delete(id);
  }
  const groups = new Map<string | undefined, Group>();
  for (const [key, own] of yield* groupingBy(candidates.values(), keyOf)) {
    if (inquiry.environment && key !== inquiry.environment) continue;
    const leader = own.findLast(({ leaderToken }) => leaderToken !== undefined);
    groups.set(key, { environment: own.map(environmentOf).find(Boolean), candidates: own, leader });
  }
  return groups;
}

/** @param events have the latest event first */
function* notingLastChanges(groups: Groups, keyOf: KeyOf, events: readonly RegistryEvent[]): Sliced<void> {
  for (const event of events) {
    if (slice.isOver()) yield;
    const change = changeIn(event);
    const group = change && groups.get(keyOf(change.instance));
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
  const obstacle = !isPartial && obstacleOf(yield* groupingBy(candidates, chanceOf), change, circumstances);
  return { ...known, ...joinPhrases([describeVacancy(change, scope, isPast), obstacle]) };
}

/** @param scope says where and since when */
function describeLeader(leader: Instance, election: Change | undefined, scope: Phrase, isPast: boolean): Phrase {
  const verb = isPast ? (election ? 'had been' : 'was') : election ? 'has been' : 'is';
  const reason = election
    ? `It was ${shortLine(election.event.reason ?? 'elected', 2 * maxReasonCharacters)}.`
    : 'Its election is older than the changes that were read.';
  return phrase`Instance ${labelOf(leader)} ${verb} the leader${scope}, with the fencing token ${leader.leaderToken}. ${reason}`;
}

function describeVacancy(loss: Change | undefined, scope: Phrase, isPast: boolean): Phrase {
  if (!loss) return phrase`No instance ${isPast ? 'led' : 'leads'}${scope}.`;
  return phrase`No instance ${isPast ? 'had led' : 'has led'}${scope}, when ${lossClauseOf(loss)}.`;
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
  return kind ? clauseOf({ kind, instance, event }) : `${subject} lost its place`;
}

const obstacles = ['draining', 'unhealthy', 'unknown'] as const;
type Chance = 'eligible' | (typeof obstacles)[number];

/** An election needs an observed status, so a candidate that is only presumed to be up cannot lead. */
function chanceOf(candidate: Instance): Chance {
  const { serves, hasFailed } = standingOf(candidate);
  if (hasFailed) return 'unhealthy';
  if (candidate.presumed || !isTakenAsUp(candidate)) return 'unknown';
  return serves ? 'eligible' : 'draining';
}

/** Says why none of the candidates was elected. */
function obstacleOf(byChance: Map<Chance, Instance[]>, loss: Change | undefined, circumstances: Circumstances): string {
  const { isPast, isAfterRestore } = circumstances;
  const is = (count: number) => (count === 1 ? (isPast ? 'was' : 'is') : isPast ? 'were' : 'are');
  if (!byChance.has('eligible')) {
    const counts = obstacles.map((state) => [state, byChance.get(state)?.length] as const);
    const states = counts.flatMap(([state, count]) => (count ? `${count} ${is(count)} ${state}` : []));
    return `A leader must be up and not draining, but of the candidates, ${listOf(states)}.`;
  }
  const wait = `The election ${isPast ? 'waited' : 'waits'}`;
  const former = loss?.instance.registration;
  const mayStillRun = loss && (!isDeposition(loss) || readReason(loss.event.reason)?.kind === 'leader-lost');
  if (mayStillRun && former?.confirms_handover) {
    const limit = `${former.ttl.unhealthy_after} s after its last heartbeat as the leader`;
    return `${wait} until ${former.id} confirms that it has stopped, at most until ${limit}.`;
  }
  return isAfterRestore
    ? `${wait} for 30 s after the restore of the registry, because an earlier leader may still run.`
    : `${wait} until the previous leader has stopped.`;
}
