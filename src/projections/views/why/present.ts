/** Composes the answer about the present: the verdict with its count, the current facts, and then the guesses. */

import { counted } from '../../../shared/base/text/formats.ts';
import { type Phrase, phrase, timeOf, type Wording } from '../../../shared/base/text/phrases.ts';
import type { Explanation, Statement } from '../../../shared/model/causes/explanation.ts';
import { serviceFactKinds } from '../../../shared/model/causes/service-facts.ts';
import { hasCount, namesEnvironment, servingText, type Verdict, verdictText } from '../../../shared/model/verdict.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import type { FoundFact } from '../facts/scene.ts';
import { coveringVerdict, environmentOfVerdict } from '../subject.ts';
import { rosterIn } from '../verdict/shortage.ts';
import type { Inquiry, Investigation, Sources } from './investigation.ts';
import { quoted } from './sentences.ts';

/** These facts are problems even while the verdict is calm, so they come before such a verdict. */
const problemKinds: readonly FoundFact['kind'][] = ['node', 'silence', 'calls', 'warning', 'dependency'];

/** An explanation whose statements have not been joined to a summary yet. */
export interface Draft extends Omit<Explanation, 'service' | 'summary'> {
  readonly statements: readonly Statement[];
}

/** What the history says about a service. */
export interface Account extends Omit<Draft, 'statements'> {
  /** The time of an outage that is over, in words that follow the name of the service. */
  readonly period?: Phrase;
  /** The sentences on what was recorded, and those on the likely causes. */
  readonly history: readonly Wording[];
  readonly guesses?: readonly Wording[];
}

export interface Present extends Sources {
  readonly verdict: Verdict;
  readonly facts: readonly FoundFact[];
  readonly inquiry: Inquiry;
  readonly investigation: Investigation;
  /** Whether the investigation has found an outage that has not ended. */
  readonly lasts: boolean;
  readonly hasPastCalls: boolean;
}

/**
 * Narrows an inquiry to the instances of the verdict. If the service does not run anywhere and none has failed, the
 * verdict names no instances, and the history decides.
 */
export function focusedOn(verdict: Verdict, inquiry: Inquiry): Inquiry {
  const isBlank = verdict.serving + verdict.failed === 0 && !verdict.environment && !verdict.vacancies;
  const environment = inquiry.environment ?? (isBlank ? undefined : environmentOfVerdict(verdict));
  const hasInstances = inquiry.environment ? verdict.serving + verdict.failed > 0 : !isBlank;
  const covers = hasInstances ? coveringVerdict(verdict) : undefined;
  return { ...inquiry, environment, covers };
}

/** Omits the pieces that have no text. */
export function toStatements(kind: Statement['kind'], pieces: readonly Wording[]): Statement[] {
  return pieces.map((piece) => ({ kind, ...phrase`${piece}` })).filter(({ text }) => text !== '');
}

export function answerPresent(present: Present, { period, history, guesses = [], ...account }: Account): Draft {
  const { verdict, facts } = present;
  const sinceMs = sinceMsOf(present);
  // The guesses follow the facts about the dependencies, and come before the advice and the other environments.
  const [ownEnd, othersEnd] = (['dependency', 'environment'] as const).map((first) => {
    const at = facts.findIndex(({ kind }) => serviceFactKinds.indexOf(kind) >= serviceFactKinds.indexOf(first));
    return at < 0 ? facts.length : at;
  });
  const leading = verdict.needs_attention
    ? []
    : facts.slice(0, othersEnd).filter(({ kind, isOver }) => problemKinds.includes(kind) && !isOver);
  const state = (some: readonly FoundFact[]) =>
    some.flatMap((fact) => toStatements(fact.kind === 'advice' ? 'advice' : 'fact', [fact]));
  const stateRest = (from?: number, to?: number) =>
    state(facts.slice(from, to).filter((fact) => !leading.includes(fact)));
  const statements = [
    ...state(leading),
    ...toStatements('verdict', [headlineOf(present, sinceMs)]),
    ...toStatements('history', [period && phrase`It ${period}`]),
    ...stateRest(0, ownEnd),
    ...toStatements('history', history),
    ...stateRest(ownEnd, othersEnd),
    ...toStatements('history', guesses),
    ...stateRest(othersEnd),
    ...toStatements('fact', sentencesOnLocks(present)),
  ];
  const isOfPresent = verdict.state === 'flapping' || verdict.state === 'failing_calls';
  if (!isOfPresent || !sinceMs) return { ...account, statements };
  // The problem lasts, even if its latest outage has ended.
  const { ended_at: _, ...lasting } = account;
  return { ...lasting, statements, began_at: formatTimestamp(Math.round(sinceMs)) };
}

/** Returns since when the service has had the state of its verdict, if that is known. */
function sinceMsOf({ verdict, rosters, inquiry, investigation: { outage }, lasts }: Present): number | undefined {
  const { state, failing_calls, region } = verdict;
  if (state === 'failing_calls') return failing_calls && Date.parse(failing_calls.since);
  const roster = rosterIn(rosters.of(inquiry.service), verdict);
  const loops = roster?.failureSeries.filter(isFlapping).map(({ sinceMs }) => sinceMs) ?? [];
  if (state === 'flapping') return loops.length > 0 ? Math.min(...loops) : undefined;
  if (!lasts || !outage) return undefined;
  const isState = outage.isPartial
    ? state === 'degraded'
    : !region && ['down', 'missing', 'unknown', 'draining'].includes(state);
  // Instances have served between the failures of a crash loop.
  return isState ? (outage.loop ? outage.loop.latestBegin : outage.begin)?.atMs : undefined;
}

function headlineOf(present: Present, sinceMs: number | undefined): Phrase {
  const { verdict, inquiry, investigation, facts, hasPastCalls } = present;
  const { service, environment } = inquiry;
  const count = hasCount(verdict) ? servingText(verdict) : '';
  const isElsewhere = verdict.environment !== undefined && verdict.environment !== (environment ?? assumedEnvironment);
  const named = isElsewhere || verdict.others ? verdict.environment : environment;
  const where = named ? ` in ${named}` : '';
  if (verdict.state === 'failing_calls' && sinceMs) {
    // The facts name the callers, whose failures can have begun at different times.
    const direction = verdict.failing_calls?.callers.length ? 'to' : 'from';
    return phrase`Calls ${direction} ${service}${where} have been failing since ${timeOf(sinceMs)}${count && `, while ${count}`}.`;
  }
  const words = verdictText(verdict) + (namesEnvironment(verdict) && named === verdict.environment ? '' : where);
  const hasFacts = facts.length > 0 || hasPastCalls;
  const isCalm = !verdict.needs_attention && !investigation.outage && investigation.timeline.latest && !hasFacts;
  const calm = isCalm && phrase`, with no outage since ${timeOf(investigation.searchedMs)}`;
  const state = sinceMs ? phrase`has been ${words} since ${timeOf(sinceMs)}` : phrase`is ${words}${calm}`;
  return phrase`${service} ${state}${count && `: ${count}`}.`;
}

function sentencesOnLocks({ state: { claims }, verdict, inquiry }: Present): readonly string[] {
  const name = inquiry.service;
  const own = inquiry.environment ?? environmentOfVerdict(verdict);
  return [undefined, own].flatMap((environment) => {
    const lock = claims.lock({ name, environment });
    if (!lock) return [];
    const holder = lock.holder ? `is held by ${quoted(lock.holder.owner)}` : 'has no holder';
    return `The lock ${name}${environment ? ` in ${environment}` : ''} ${holder}, with ${counted(lock.waiting, 'waiting claim')}.`;
  });
}
