/** Composes the answer about the present: the verdict with its count, the current facts, and then the guesses. */

import type { Sliced } from '../../../shared/base/slices.ts';
import type { Explanation, Fact } from '../../../shared/model/causes/explanation.ts';
import { serviceFactKinds } from '../../../shared/model/causes/service-facts.ts';
import {
  hasCount,
  servingText,
  type Verdict,
  verdictsOutsidePreviews,
  verdictText,
} from '../../../shared/model/verdict.ts';
import { baseOf, standardEnvironments } from '../../../shared/replicated/environment-names.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import type { ReadonlyClaimTable } from '../../../state/registry/locks/claim-table.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import type { FoundFact } from '../facts/scene.ts';
import { findingPastCalls } from '../verdict/call-texts.ts';
import type { Records } from '../verdict/index.ts';
import { inReportOrder } from '../verdict/needs.ts';
import { scopesOf } from '../verdict/scopes.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { tallying } from '../verdict/tally.ts';
import type { CallerGroup } from './caller-groups.ts';
import type { Inquiry, Investigation } from './investigation.ts';
import { counted, listOf, quoted, timeOf } from './sentences.ts';

/** The fact about the calls also names the callers that began still later. */
const maxCallerGroups = 3;

/** What the history says. Its `summary` has the recorded facts, and `period` follows the name of the service. */
export interface Account extends Explanation {
  readonly period?: string;
  readonly suspects?: readonly string[];
  /** Whether the suspects name a release of the last service in `cause_path`. */
  readonly hasRootRelease?: boolean;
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
  readonly callerGroups: readonly CallerGroup[];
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
  const { verdict, facts, inquiry, records } = present;
  const sinceMs = sinceMsOf(present);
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
    ...texts.slice(othersEnd),
    ...sentencesOnLocks(present),
  ];
  const isOfPresent = verdict.state === 'flapping' || verdict.state === 'failing_calls';
  return {
    ...account,
    summary: sentences.filter(Boolean).join(' '),
    ...(isOfPresent && sinceMs ? { began_at: formatTimestamp(Math.round(sinceMs)) } : {}),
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
  { verdict, inquiry, investigation, callerGroups }: Present,
  sinceMs: number | undefined,
  hasFacts: boolean,
): string {
  const { service, environment } = inquiry;
  const count = hasCount(verdict) ? servingText(verdict) : '';
  const isOfBase = verdict.environment !== undefined && verdict.environment === baseOf(environment);
  const named = isOfBase || (verdict.others && (verdict.state !== 'up' || count)) ? verdict.environment : environment;
  const where = named ? ` in ${named}` : '';
  if (verdict.state === 'failing_calls' && sinceMs) {
    const [first, ...later] = callerGroups.slice(0, maxCallerGroups);
    const calls = first ? `Calls from ${listOf(first.callers)} to` : 'Calls from';
    const times = [
      timeOf(first?.sinceMs ?? sinceMs),
      ...later.map((each) => `those from ${listOf(each.callers)} since ${timeOf(each.sinceMs)}`),
    ];
    return `${calls} ${service}${where} have been failing since ${times.join(', and ')}${count && `, while ${count}`}.`;
  }
  const words = verdictText(verdict).includes(where) ? verdictText(verdict) : verdictText(verdict) + where;
  const isCalm = !verdict.needs_attention && !investigation.outage && investigation.timeline.latest && !hasFacts;
  const calm = isCalm ? `, with no outage since ${timeOf(investigation.searchedMs)}` : '';
  return `${service} ${sinceMs ? `has been ${words} since ${timeOf(sinceMs)}` : `is ${words}${calm}`}${count && `: ${count}`}.`;
}

function sentencesOnLocks({ claims, verdict, inquiry }: Present): readonly string[] {
  const name = inquiry.service;
  const named = [inquiry, ...verdictsOutsidePreviews(verdict)].flatMap(({ environment }) => environment ?? []);
  return [undefined, ...inReportOrder(new Set([...standardEnvironments, ...named]))].flatMap((environment) => {
    const lock = claims.lock({ name, environment });
    if (!lock) return [];
    const holder = lock.holder ? `is held by ${quoted(lock.holder.owner)}` : 'has no holder';
    return `The lock ${name}${environment ? ` in ${environment}` : ''} ${holder}, with ${counted(lock.waiting, 'waiting claim')}.`;
  });
}
