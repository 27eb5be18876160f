/** Puts into words what the history adds to the current facts: when an outage was, and which suspects it has. */

import {
  joinPhrases,
  type Phrase,
  phrase,
  timeOf,
  toSentence,
  typed,
  type Wording,
} from '../../../shared/base/text/phrases.ts';
import { recordingMs } from '../../../shared/model/causes/call-reports.ts';
import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import { verdictStates } from '../../../shared/model/verdict.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { clauseOfAll, reasonKeyOf } from '../facts/reasons.ts';
import type { FoundFact } from '../facts/scene.ts';
import { gapClauseOf, type OwnCause, ownCauseOf, type RegistryFacts } from './causes.ts';
import type { DependencySearch, FailedDependency } from './dependencies.ts';
import { earliestMsOf, type Loss, nameOf } from './losses.ts';
import { isPassing, type Outage } from './outages.ts';
import { listOf, refusalClauseOf } from './sentences.ts';
import { fellInMassSilence } from './shared-silence.ts';
import type { OutageSurroundings } from './surroundings.ts';

const maxEarlier = 3;

/** The likely causes of an outage or of failing calls. */
export interface Guesses extends Pick<DependencySearch, 'earlier'> {
  readonly service: string;
  /** The trouble did not begin before this time. */
  readonly earliestMs: number;
  readonly chain: readonly FailedDependency[];
  /** A time in which the registry accepted no heartbeats. */
  readonly gap?: ClusterEvent | undefined;
  readonly release: RegistryEvent | undefined;
}

export interface Story extends RegistryFacts, Guesses, Pick<OutageSurroundings, 'affected' | 'silence' | 'together'> {
  readonly outage: Outage;
  readonly own: OwnCause;
  /** The current facts, which are not repeated. A question about an earlier time has none. */
  readonly facts: readonly FoundFact[];
}

/**
 * Returns a phrase such as "was partly down in staging from … to …".
 * @param environment is given if the answer has not named it yet
 */
export function periodOf(outage: Outage, searchedMs: number, environment: string | undefined): Phrase {
  const { isPartial, begin, end, loss, laterFailure, loop } = outage;
  // A drained instance that stayed registered, and did not fail, was not down.
  const hasStayed = !loss.removal || (end !== undefined && loss.removal.revision > end.revision);
  const state = isPassing(loss) ? 'unknown' : loss.kind === 'drain' && hasStayed && !laterFailure ? 'draining' : 'down';
  const from = begin ? timeOf(begin.atMs) : phrase`before ${timeOf(searchedMs)}`;
  const where = environment && ` in ${environment}`;
  return phrase`was ${loop ? 'repeatedly ' : ''}${isPartial ? 'partly ' : ''}${verdictStates[state].word}${where} from ${from}${end ? phrase` to ${timeOf(end.atMs)}` : ' on'}`;
}

/** Returns whether a current fact states this loss, or another one with its reason. */
export function isStated(loss: Loss, story: Story): boolean {
  const key = reasonKeyOf(loss, story);
  const hasOwnOutput = loss.kind === 'check' && Boolean(failingCheckOf(loss.instance)?.output);
  const isSame = (other: Loss): boolean => {
    if (other.kind !== loss.kind || other.instance.leaseId !== loss.instance.leaseId)
      return reasonKeyOf(other, story) === key;
    // The replay also takes an awaited instance for a starting one, which does not change the reason.
    return !hasOwnOutput || reasonKeyOf({ ...loss, instance: other.instance }, story) === key;
  };
  return story.facts.some(({ losses = [] }) => losses.slice(0, 100).some(isSame));
}

/** Returns the first reason of the outage, with all instances that share it. */
export function reasonOf(story: Story): Wording {
  const { outage, own } = story;
  const key = reasonKeyOf(outage.loss, story);
  const same = outage.losses.filter((each) => reasonKeyOf(each, story) === key);
  return same.length > 1 && !own.refusal ? phrase`${clauseOfAll(story, outage.loss, same)}`.text : own.clause;
}

/** Returns what the history adds to the first reason of the outage, and what the table of changes does not show. */
export function describeOutage(story: Story, isPast: boolean): Wording[] {
  const { outage, own } = story;
  const { loss, loop, begin } = outage;
  const mayRun = !isPast && loss.kind === 'unconfirmed' && loss.removal?.type !== 'deregistered';
  return [
    !begin && 'The history that was searched does not reach back to the start of this outage.',
    isPast && loop && `It failed ${loop.failures} times in a row.`,
    own.refusal && !isStated(loss, story) && toSentence(refusalClauseOf(own.refusal, loss.instance)),
    mayRun &&
      phrase`The instance itself may still run. ${typed('command', 'chora-manifest sources')} shows the state of its source.`,
    sentenceOnPresumption(story),
  ];
}

function sentenceOnPresumption({ outage: { loss }, own, clusterEvents, facts }: Story): string | undefined {
  if (fellInMassSilence(loss, clusterEvents))
    return facts.some(({ kind }) => kind === 'silence')
      ? undefined
      : 'The registry had recorded a mass silence of most hosts.';
  const wasPresumed = own.cause === 'heartbeats' && loss.event?.previous?.presumed;
  return wasPresumed
    ? 'The registry restarted after that heartbeat, and the instance kept its traffic until its next heartbeat was overdue.'
    : undefined;
}

/** Returns the fields that name the likely causes. The first of them is the `cause`. */
export function listLikelyCauses(guesses: Guesses): Pick<Explanation, 'cause' | 'likely_causes' | 'cause_path'> {
  const { chain, gap, release } = guesses;
  const suspects = { dependency: chain[0], registry: gap, release };
  const likely = (['dependency', 'registry', 'release'] as const).filter((cause) => suspects[cause]);
  return {
    ...(likely[0] && { cause: likely[0], likely_causes: likely }),
    ...(chain.length > 0 && { cause_path: pathOf(guesses) }),
  };
}

function pathOf({ service, chain }: Guesses): string[] {
  return [service, ...chain.flatMap((each) => [...each.through, each.service])];
}

/** A cause is only ever called likely. A dependency that failed too early for that is stated with both times. */
export function describeGuesses(guesses: Guesses, registry: RegistryFacts): Wording[] {
  const { chain, gap, release, earlier } = guesses;
  const root = chain.at(-1);
  const role = (isFirst: boolean) => (isFirst ? 'is the likely cause' : 'can also be the cause');
  return [
    root && describeDependency(guesses, root, registry),
    gap && toSentence(phrase`${gapClauseOf(gap)}, which ${role(!root)}`),
    release && `Version ${release.instance.registration.version} ${role(!root && !gap)}.`,
    ...[...earlier].slice(0, maxEarlier).map(([name, { failedMs, trouble }]) => {
      const own = trouble.instance.registration.name;
      const began = trouble.loss ? `${own} began to fail` : `calls to ${own} began to fail`;
      return phrase`${name} went down at ${timeOf(failedMs)}, and ${began} at ${timeOf(trouble.latestMs - (trouble.loss ? 0 : recordingMs))}.`;
    }),
  ];
}

export function describeOtherFailures({ together, chain, silence, facts }: Story): Wording {
  // These facts already say whether other services have lost instances too.
  if (facts.some(({ kind, losses = [] }) => kind === 'silence' || (kind === 'node' && losses.length > 0)))
    return undefined;
  const isNamed = (name: string) =>
    chain.some(({ service }) => service === name) ||
    facts.some(({ kind, subject }) => kind === 'dependency' && subject === name);
  const others = [...new Set([...together.map(nameOf), ...(silence?.others ?? [])])].filter((name) => !isNamed(name));
  const where = silence?.host ? ` on ${silence.host}` : '';
  return others.length > 0 && `Instances of ${listOf(others.sort())} failed at about the same time${where}.`;
}

function describeDependency(guesses: Guesses, root: FailedDependency, registry: RegistryFacts): Wording {
  const path = pathOf(guesses);
  const through = path.length > 2 ? ` (${path.join(' → ')})` : '';
  // The reports of one caller cannot tell whether the called service is at fault, or the way to it.
  if (root.link) return `The likely cause is that calls from ${root.link.caller} to ${root.service} fail${through}.`;
  const subject = `dependency ${root.service}${through}`;
  const { clause, refusal } = ownCauseOf(root.outage.loss, registry);
  // A failure is noticed only at the next heartbeat or probe, so the recorded times need not show the order.
  const isUnordered = earliestMsOf(root.outage.loss) > guesses.earliestMs;
  return joinPhrases([
    isUnordered
      ? phrase`Its ${subject} went down at about the same time, and the history cannot show which failed first: ${clause}.`
      : phrase`The likely cause is its ${subject}: ${clause}.`,
    refusal && toSentence(refusalClauseOf(refusal, root.outage.loss.instance)),
  ]);
}
