/** Adds the count, and whatever else is not normal about a name, whichever cause the explanation gives. */

import { type Sliced, slice } from '../../base/slices.ts';
import type { Fact } from '../../model/causes/explanation.ts';
import { addressOf } from '../../model/drains/addresses.ts';
import { nodeNameOf } from '../../model/nodes/nodes.ts';
import { countText, expectAdvice, type Verdict } from '../../model/verdict.ts';
import type { ReadonlyClaimTable } from '../../registry/locks/claim-table.ts';
import { lapseMs } from '../../roster/roster.ts';
import { productionFirst } from '../verdict/needs.ts';
import { grouping } from '../verdict/shortage.ts';
import type { Inquiry, Investigation } from './investigation.ts';
import { isCrash, isServing, isUnplanned, type Loss } from './losses.ts';
import { clauseOf, counted, listOf, quoted, releaseClauseOf, timeOf } from './sentences.ts';

const maxOfSort = 3;

/** @param said the explanation so far, whose failures are not repeated */
export function* remarking(
  claims: ReadonlyClaimTable,
  { service, atMs, nowMs, environment }: Inquiry,
  investigation: Investigation,
  verdict: Verdict | undefined,
  said: string,
): Sliced<{ readonly sentences: readonly string[]; readonly facts: readonly Fact[] }> {
  const { timeline, past, outage } = investigation;
  const isRecent = (ms = 0) => ms <= (atMs ?? nowMs) && ms > (atMs ?? nowMs) - lapseMs;
  const ofOutage = new Set(outage?.losses);
  const isInLoop = ({ event }: Loss) =>
    outage?.loop &&
    (event?.revision ?? 0) >= (outage.begin?.revision ?? 0) &&
    (event?.revision ?? 0) <= (outage.loop.latest.event?.revision ?? 0);
  const failures = timeline.losses
    .filter((loss) => !ofOutage.has(loss) && !isInLoop(loss))
    .map((loss): Loss => (isCrash(loss.removal) ? { ...loss, kind: 'crash', event: loss.removal } : loss))
    .filter(
      (loss) =>
        isRecent(loss.event?.atMs) && (loss.kind === 'crash' || (isUnplanned(loss) && (loss.end ?? loss.removal))),
    );
  const shown = failures.slice(-maxOfSort).filter((loss) => !said.includes(clauseOf(loss)));
  const sentences = [
    yield* describingCount(investigation, verdict),
    ...shown.map(
      (loss) =>
        `At ${timeOf(loss.event?.atMs ?? 0)}, ${clauseOf(loss)}${loss.release ? `, after ${releaseClauseOf(loss.release)}` : ''}.`,
    ),
    failures.length > maxOfSort && `The same hour had ${counted(failures.length - maxOfSort, 'earlier failure')}.`,
    ...(yield* describingSharedIds(investigation, isRecent)),
    ...(verdict ? [...sentencesOnLocks(claims, service), expectAdvice(service, verdict)] : []),
  ];
  const stated = past.expectations.filter((each) => !environment || each.environment === environment);
  return {
    sentences: sentences.flatMap((each) => each || []),
    facts: stated
      .slice(-maxOfSort)
      .map(({ at, actor, text }) => ({ kind: 'change', at, service, ...(actor && { actor }), text })),
  };
}

function* describingCount({ timeline }: Investigation, verdict: Verdict | undefined): Sliced<string | undefined> {
  const { serving, usual, vacancies } = timeline.census;
  const groups = yield* grouping(vacancies);
  const newest = groups.find(({ fate }) => fate === 'stopped');
  const stop = newest && serving > 0 ? ` The latest stop was at ${timeOf(Date.parse(newest.since))}.` : '';
  if (usual === 0) return undefined;
  if (!verdict) return `At that time, ${serving} of usually ${counted(usual, 'instance')} served.${stop}`;
  // The rosters can change while the history is read, so the count of a verdict comes first.
  const replayed = { ...verdict, serving, served_before: usual > serving ? usual : undefined, vacancies: groups };
  const counts = verdict.served_before && !verdict.others ? verdict : replayed;
  return `Now ${countText(counts) ?? `${counted(serving, 'instance')} ${serving === 1 ? 'serves' : 'serve'}`}.${stop}`;
}

/** Names the ids that a process at another address took from a serving instance. */
function* describingSharedIds({ past, timeline }: Investigation, isRecent: (ms: number) => boolean): Sliced<string[]> {
  const byId = new Map<string, Set<string>>();
  for (const { instance, previous, atMs } of past.events) {
    if (slice.isOver()) yield;
    if (!previous || previous.leaseId === instance.leaseId || !isServing(previous) || !isRecent(atMs)) continue;
    const [before, after] = [previous, instance].map(({ registration }) => addressOf(registration));
    const { id, source } = instance.registration;
    // A host agent or a source gives each process its own id, so another address there is only a move.
    if (source !== undefined || nodeNameOf(instance.registration) !== undefined) continue;
    if (before && after && before !== after && timeline.includes(instance))
      byId.set(id, (byId.get(id) ?? new Set<string>()).add(quoted(before)).add(quoted(after)));
  }
  return [...byId]
    .slice(-maxOfSort)
    .map(
      ([id, addresses]) =>
        `The addresses ${listOf([...addresses])} registered in turn with the id ${id}. If several processes use this id, only one gets traffic, so give each of them its own.`,
    );
}

function sentencesOnLocks(claims: ReadonlyClaimTable, name: string): readonly string[] {
  return [undefined, ...productionFirst].flatMap((environment) => {
    const lock = claims.lock({ name, environment });
    if (!lock) return [];
    const holder = lock.holder ? `is held by ${quoted(lock.holder.owner)}` : 'has no holder';
    return `The lock ${name}${environment ? ` in ${environment}` : ''} ${holder}, with ${counted(lock.waiting, 'waiting claim')}.`;
  });
}
