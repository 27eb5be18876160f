/** Composes the answer about the present: the verdict with its count, the current facts, and then the guesses. */

import type { Sliced } from '../../base/slices.ts';
import { currentMs, hasMostlyFailed } from '../../model/causes/call-reports.ts';
import type { Cause, Explanation, Fact } from '../../model/causes/explanation.ts';
import { serviceFactKinds } from '../../model/causes/service-facts.ts';
import { isServing } from '../../model/traffic.ts';
import { hasCount, type Verdict, verdictText, workingText } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import type { ReadonlyClaimTable } from '../../registry/locks/claim-table.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import type { FoundFact } from '../facts/scene.ts';
import { findingPastCalls } from '../verdict/call-texts.ts';
import type { Records } from '../verdict/index.ts';
import { productionFirst } from '../verdict/needs.ts';
import { scopesOf } from '../verdict/scopes.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { tallying } from '../verdict/tally.ts';
import type { Inquiry, Investigation } from './investigation.ts';
import { counted, quoted, timeOf } from './sentences.ts';
import { shortlyMs } from './timeline.ts';

/** What the history says. Its `summary` has the recorded facts, and `period` follows the name of the service. */
export interface Account extends Explanation {
  readonly period?: string;
  readonly suspects?: readonly string[];
}

interface Present {
  readonly records: Records;
  readonly verdict: Verdict;
  readonly facts: readonly FoundFact[];
  readonly claims: ReadonlyClaimTable;
  readonly inquiry: Inquiry;
  readonly investigation: Investigation;
  /** Whether the investigation has found an outage that has not ended. */
  readonly lasts: boolean;
}

/** Narrows an inquiry to the instances of the verdict. Among several environments, it chooses one that needs attention. */
export function* focusing(catalog: ReadonlyCatalog, verdict: Verdict, inquiry: Inquiry): Sliced<Inquiry> {
  const { needs_attention, others, environment, environment_assumed } = verdict;
  const listed = catalog.service(inquiry.service);
  const isChosen = needs_attention && others !== undefined;
  const isOfOne = isChosen || (inquiry.environment !== undefined && verdict.serving + verdict.failed > 0);
  const [scope] = scopesOf(
    new Set([environment_assumed ? undefined : environment]),
    listed ? yield* tallying(listed) : new Map(),
  );
  return { ...inquiry, ...(isChosen && { environment }), covers: isOfOne ? scope?.covers : undefined };
}

export function* answeringPresent(
  present: Present,
  { period, suspects = [], ...account }: Account,
): Sliced<Explanation> {
  const { verdict, facts, inquiry, records, lasts } = present;
  const sinceMs = sinceMsOf(present);
  const ofCalls = verdict.failing_calls && !lasts ? guessesFromCalls(present) : [];
  const likely = [...new Set([...(account.likely_causes ?? []), ...ofCalls.map(({ cause }) => cause)])];
  // The guesses follow the facts about the dependencies, and come before the advice and the other environments.
  const [ownEnd, othersEnd] = (['dependency', 'environment'] as const).map((first) => {
    const at = facts.findIndex(({ kind }) => serviceFactKinds.indexOf(kind) >= serviceFactKinds.indexOf(first));
    return at < 0 ? facts.length : at;
  });
  const texts = facts.map(({ text }) => text);
  const { service } = inquiry;
  const calls = (yield* findingPastCalls(records, service, inquiry.environment)).map(
    (each): Fact => ({ kind: 'effect', service, ...each }),
  );
  const sentences = [
    headlineOf(present, sinceMs, facts.length + calls.length > 0),
    period && `It ${inquiry.environment ? period.replace(` in ${inquiry.environment} `, ' ') : period}`,
    ...texts.slice(0, ownEnd),
    account.summary,
    ...texts.slice(ownEnd, othersEnd),
    ...suspects,
    ...ofCalls.map(({ text }) => text),
    ...texts.slice(othersEnd),
    ...sentencesOnLocks(present),
  ];
  const isOfPresent = verdict.state === 'flapping' || verdict.state === 'failing_calls';
  return {
    ...account,
    summary: sentences.filter(Boolean).join(' '),
    ...(isOfPresent && sinceMs ? { began_at: formatTimestamp(Math.round(sinceMs)) } : {}),
    ...(likely[0] && { cause: likely[0], likely_causes: likely }),
    facts: [...account.facts, ...calls],
  };
}

/** Returns since when the service has had the state of its verdict, if that is known. */
function sinceMsOf({ verdict, records, inquiry, investigation: { outage }, lasts }: Present): number | undefined {
  const { state, failing_calls, region } = verdict;
  if (state === 'failing_calls') return failing_calls && Date.parse(failing_calls.since);
  const roster = rosterIn(records.rosters.of(inquiry.service), verdict);
  const loops = roster?.failureSeries.filter(isFlapping).map(({ sinceMs }) => sinceMs) ?? [];
  if (state === 'flapping') return loops.length > 0 ? Math.min(...loops) : undefined;
  const isElsewhere =
    !verdict.environment_assumed &&
    outage?.environment &&
    verdict.environment &&
    outage.environment !== verdict.environment;
  if (!lasts || !outage || isElsewhere) return undefined;
  const isState = outage.isPartial
    ? state === 'degraded'
    : !region && ['down', 'missing', 'unknown', 'draining'].includes(state);
  return isState ? outage.begin?.atMs : undefined;
}

function headlineOf(
  { verdict, inquiry, investigation }: Present,
  sinceMs: number | undefined,
  hasFacts: boolean,
): string {
  const { service, environment } = inquiry;
  const { failing_calls } = verdict;
  const count = hasCount(verdict) ? workingText(verdict) : '';
  const named = verdict.others && (verdict.state !== 'up' || count) ? verdict.environment : environment;
  const where = named ? ` in ${named}` : '';
  if (verdict.state === 'failing_calls' && sinceMs) {
    const direction = failing_calls?.callers.length ? 'to' : 'from';
    return `Calls ${direction} ${service}${where} have been failing since ${timeOf(sinceMs)}${count && `: ${count}`}.`;
  }
  const words = verdictText(verdict).includes(where) ? verdictText(verdict) : verdictText(verdict) + where;
  const isCalm = !verdict.needs_attention && !investigation.outage && investigation.timeline.latest && !hasFacts;
  const calm = isCalm ? `, with no outage since ${timeOf(investigation.searchedMs)}` : '';
  return `${service} ${sinceMs ? `has been ${words} since ${timeOf(sinceMs)}` : `is ${words}${calm}`}${count && `: ${count}`}.`;
}

/** An instance with an alarm from callers has the same suspects as one that has failed a check. */
function guessesFromCalls({ verdict, facts, records, inquiry }: Present): { cause: Cause; text: string }[] {
  const { instances = [], since = '' } = verdict.failing_calls ?? {};
  const own = facts.filter(({ environment }) => environment === verdict.environment);
  if (instances.length === 0 || own.some(({ kind }) => kind === 'node')) return [];
  const guesses: { cause: Cause; text: string }[] = [];
  // The record keeps the last failure of an instance that works again, so a survivor is one without a current failure.
  const { callReports, nowMs = 0 } = records.calls ?? {};
  const heard = [...(callReports?.about(inquiry.service) ?? [])];
  const failing = new Set(
    heard.flatMap((each) => (hasMostlyFailed(each) && nowMs - each.atMs < currentMs ? each.id : [])),
  );
  const headerOf = (id = '') => records.catalog.service(inquiry.service)?.headerOf(id);
  const { environment } = headerOf(instances[0])?.registration.metadata ?? {};
  const survivors = heard.flatMap(({ id, lease_id, failures }) => {
    const other = failing.has(id) ? undefined : headerOf(id);
    const isComparable = other && isServing(other) && other.registration.metadata.environment === environment;
    return isComparable && (failures > 0 || other.leaseId === lease_id) ? id : [];
  });
  const path = survivors.length > 0 ? undefined : own.findLast((fact) => fact.path)?.path;
  if (path) {
    const through = path.length > 2 ? ` (${path.join(' → ')})` : '';
    guesses.push({
      cause: 'dependency',
      text: `The likely cause is ${path.at(-1)}, where the failing calls end${through}.`,
    });
  }
  const { event } = own.find(({ release }) => release)?.release ?? {};
  const hasVersion = (id: string): boolean =>
    headerOf(id)?.registration.version === event?.instance.registration.version;
  const hasSurvivor = survivors.some(hasVersion);
  if (event && Math.abs(Date.parse(since) - event.atMs) <= shortlyMs && instances.every(hasVersion) && !hasSurvivor)
    guesses.push({ cause: 'release', text: `That release ${path ? 'can also be the' : 'is the likely'} cause.` });
  return guesses;
}

function sentencesOnLocks({ claims, inquiry: { service: name } }: Present): readonly string[] {
  return [undefined, ...productionFirst].flatMap((environment) => {
    const lock = claims.lock({ name, environment });
    if (!lock) return [];
    const holder = lock.holder ? `is held by ${quoted(lock.holder.owner)}` : 'has no holder';
    return `The lock ${name}${environment ? ` in ${environment}` : ''} ${holder}, with ${counted(lock.waiting, 'waiting claim')}.`;
  });
}
