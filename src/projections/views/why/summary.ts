/** Puts into words what the history adds to the current facts: when an outage was, and which suspects it has. */

import type { Sliced } from '../../../shared/base/slices.ts';
import { phrase } from '../../../shared/base/text/phrases.ts';
import { verdictStates } from '../../../shared/model/verdict.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { clauseOfAll, describingLosses, reasonKeyOf } from '../facts/reasons.ts';
import type { FoundFact } from '../facts/scene.ts';
import { gapClauseOf, isGap, type OwnCause, ownCauseOf, type RegistryFacts } from './causes.ts';
import type { Suspect } from './contrast.ts';
import type { FailedDependency } from './dependencies.ts';
import { earliestMsOf, isCrash, type Loss, nameOf, type Release } from './losses.ts';
import { isPassing, type Outage } from './outages.ts';
import { listOf, quoted, refusalClauseOf, releaseClauseOf, removalClauseOf, sentence, timeOf } from './sentences.ts';
import { fellInMassSilence } from './shared-silence.ts';
import type { OutageSurroundings } from './surroundings.ts';

export interface Story extends RegistryFacts, Pick<OutageSurroundings, 'region' | 'silence' | 'together'> {
  readonly outage: Outage;
  readonly own: OwnCause;
  readonly chain: readonly FailedDependency[];
  readonly suspects: readonly Suspect[];
  /** The current facts, which are not repeated. A question about an earlier time has none. */
  readonly facts: readonly FoundFact[];
}

/** Returns a phrase such as "was partly down in staging from … to …". */
export function periodOf(outage: Outage, searchedMs: number): string {
  const { isPartial, environment, begin, end, loss, laterFailure } = outage;
  // A drained instance that stayed registered, and did not fail, was not down.
  const hasStayed = !loss.removal || (end !== undefined && loss.removal.revision > end.revision);
  const state = isPassing(loss) ? 'unknown' : loss.kind === 'drain' && hasStayed && !laterFailure ? 'draining' : 'down';
  const from = begin ? timeOf(begin.atMs) : `before ${timeOf(searchedMs)}`;
  const where = environment ? ` in ${environment}` : '';
  return `was ${isPartial ? 'partly ' : ''}${verdictStates[state].word}${where} from ${from}${end ? ` to ${timeOf(end.atMs)}` : ' on'}`;
}

/** Returns whether a current fact states this loss, or another one with its reason. */
export function isStated(loss: Loss, story: Story): boolean {
  const key = reasonKeyOf(loss, story);
  const hasOwnOutput = loss.kind === 'check' && Boolean(failingCheckOf(loss.instance)?.output);
  const isSame = (other: Loss) =>
    (other.kind === loss.kind && other.instance.leaseId === loss.instance.leaseId && !hasOwnOutput) ||
    reasonKeyOf(other, story) === key;
  return story.facts.some(({ losses = [] }) => losses.slice(0, 100).some(isSame));
}

/** Returns the first reason of the outage, with all instances that share it. */
export function reasonOf(story: Story): string {
  const { outage, own } = story;
  const key = reasonKeyOf(outage.loss, story);
  const same = outage.losses.filter((each) => reasonKeyOf(each, story) === key);
  return same.length > 1 && !own.refusal ? phrase`${clauseOfAll(story, outage.loss, same)}`.text : own.clause;
}

/** Returns what was recorded about the outage beside its first reason. @param isPast whether it covers all lost instances */
export function* describingOutage(story: Story, isPast: boolean): Sliced<string[]> {
  const { outage, own, clusterEvents, facts } = story;
  const { loss, loop, begin } = outage;
  const { removal } = loss;
  const hasSequel = isCrash(removal) || (loss.kind === 'unconfirmed' && removal?.type === 'deregistered');
  const isSequelStated = facts.some(({ losses = [] }) =>
    losses.some(({ event }) => event?.revision === removal?.revision),
  );
  const key = reasonKeyOf(loss, story);
  const others = isPast
    ? [...outage.losses, outage.laterFailure ?? loss].filter((each) => reasonKeyOf(each, story) !== key)
    : [];
  const away =
    loss.kind === 'restart' &&
    clusterEvents.findLast((each) => each.revision < (loss.event?.revision ?? 0) && isGap(each));
  const sentences = [
    !begin && 'The history that was searched does not reach back to the start of this outage.',
    removal && hasSequel && !isSequelStated && `At ${timeOf(removal.atMs)}, ${removalClauseOf(removal)}.`,
    ...(yield* describingLosses(
      story,
      others.flatMap((each) => (isStated(each, story) ? [] : { ...each, isStart: false })),
      [],
    )).map(({ text }) => text),
    isPast && loop && `It failed ${loop.failures} times in a row.`,
    own.refusal && !isStated(loss, story) && sentence(refusalClauseOf(own.refusal, loss.instance)),
    away && away.at === formatTimestamp(loss.event?.atMs ?? 0) && sentence(gapClauseOf(away)),
    !isPast &&
      loss.kind === 'unconfirmed' &&
      !hasSequel &&
      'The instance itself may still run. "chora-manifest sources" shows the state of its source.',
    sentenceOnPresumption(story),
  ];
  return sentences.flatMap((each) => each || []);
}

function sentenceOnPresumption({ outage: { loss }, own, clusterEvents, facts }: Story): string | undefined {
  if (fellInMassSilence(loss, clusterEvents))
    return facts.some(({ kind }) => kind === 'silence')
      ? undefined
      : 'The registry had recorded a mass silence of most hosts.';
  const wasPresumed = own.cause === 'heartbeats' && loss.event?.previous?.presumed;
  return wasPresumed
    ? 'The registry restarted after that heartbeat, and presumed the instance to be up for a while.'
    : undefined;
}

/** Returns the sentences on what failed at the same time, and on the suspects. A cause is only ever called likely. */
export function sentencesOnSuspects(story: Story): string[] {
  const { loss } = story.outage;
  const guesses = { ...story, service: nameOf(loss), earliestMs: earliestMsOf(loss), release: loss.release };
  return [...sentencesOnOthers(story), ...sentencesOnGuesses(guesses)];
}

/** The suspects of an outage or of failing calls. */
export interface Guesses extends RegistryFacts, Pick<Story, 'chain' | 'suspects' | 'facts'> {
  readonly service: string;
  /** The trouble did not begin before this time. */
  readonly earliestMs: number;
  readonly release: Release | undefined;
}

export function pathOf({ service, chain }: Pick<Guesses, 'service' | 'chain'>): string[] {
  return [service, ...chain.flatMap((each) => [...each.through, each.service])];
}

export function sentencesOnGuesses(story: Guesses): string[] {
  const { suspects, chain, facts } = story;
  const root = chain.at(-1);
  const likely = suspects.find(({ against }) => !against);
  // "That release" means the last one that the facts state.
  const latest = facts.findLast(({ seen }) => seen === 'release')?.release;
  const isReleaseStated = latest && latest.event.revision === story.release?.event.revision;
  return suspects.flatMap((suspect) => {
    const { cause, clause, against, of } = suspect;
    if (cause === 'dependency' && root) return sentencesOnDependency(story, root);
    const stated = facts.find(
      ({ kind, subject }) => kind === 'dependency' && clause.includes(` dependency ${subject} `),
    );
    const known =
      cause === 'release' ? isReleaseStated && 'that release' : stated?.subject.replace(/^/, 'the failure of ');
    const subject = known || `${clause}, ${against ? 'but that' : 'which'}`;
    if (against) return sentence(`${subject} may not be the cause, because ${against}`);
    return sentence(
      `${subject} ${suspect === likely ? 'is the likely cause' : 'can also be the cause'}${of ? ` of ${of}` : ''}`,
    );
  });
}

function sentencesOnOthers({ together, suspects, chain, region, silence, facts }: Story): string[] {
  // These facts already say that other services have lost instances too.
  if (!region && facts.some(({ kind, text }) => kind === 'silence' || (kind === 'node' && text.includes('service'))))
    return [];
  const isNamed = (name: string) =>
    chain.some(({ service }) => service === name) ||
    facts.some(({ kind, subject }) => kind === 'dependency' && subject === name) ||
    suspects.some(({ against }) => against?.includes(` of ${name} `));
  const others = [...new Set([...together.map(nameOf), ...((region ?? silence)?.others ?? [])])].filter(
    (name) => !isNamed(name),
  );
  const where = region ? ` in the region ${quoted(region.name)}` : silence?.host ? ` on ${silence.host}` : '';
  return others.length > 0 ? [`Instances of ${listOf(others.sort())} failed at about the same time${where}.`] : [];
}

function sentencesOnDependency(story: Guesses, root: FailedDependency): string[] {
  const path = pathOf(story);
  const through = path.length > 2 ? ` (${path.join(' → ')})` : '';
  // The reports of one caller cannot tell whether the called service is at fault, or the way to it.
  if (root.link) return [`The likely cause is that calls from ${root.link.caller} to ${root.service} fail${through}.`];
  const subject = `its dependency ${root.service}${through}`;
  const { clause, gap, refusal } = ownCauseOf(root.outage, story);
  const { release, instance } = root.outage.loss;
  const before = gap ? gapClauseOf(gap) : release && `its ${releaseClauseOf(release)}`;
  // A failure is noticed only at the next heartbeat or probe, so the recorded times need not show the order.
  const isUnordered = earliestMsOf(root.outage.loss) > story.earliestMs;
  return [
    sentence(
      isUnordered
        ? `${subject} went down at about the same time, and the history cannot show which failed first: ${clause}`
        : `the likely cause is ${subject}: ${clause}`,
    ),
    ...(refusal ? [sentence(refusalClauseOf(refusal, instance))] : []),
    ...(before ? [`Shortly before that, ${before}.`] : []),
  ];
}
