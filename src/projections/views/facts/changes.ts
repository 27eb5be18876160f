/** Finds the two kinds of changes that are current facts. The table of `why` lists all others. */

import { append } from '../../../shared/base/groups.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import { phrase, timeOf } from '../../../shared/base/text/phrases.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { findingUpHistory } from '../service-past.ts';
import { coveringVerdict } from '../subject.ts';
import { countingServingIds } from '../verdict/tally.ts';
import { findingChanges } from '../why/changes.ts';
import { noticeMs } from '../why/investigation.ts';
import { earliestMsOf, isFailureKind } from '../why/losses.ts';
import { labelOf, nameInstances } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import { maxReasons } from './reasons.ts';
import { aboutInstances, type FoundFact, type Scene } from './scene.ts';

/** Returns when the troubles among the facts began: the failures that last, and the failing calls. */
export function beginningsOf(facts: readonly FoundFact[]): number[] {
  return facts.flatMap(({ kind, seen, atMs, losses = [] }) => {
    if (seen === 'calls' || seen === 'some_calls' || seen === 'unsent_calls') return atMs ?? [];
    const failures =
      kind === 'restart' ? [] : losses.filter((loss) => isFailureKind(loss.kind) && loss.event && !loss.isStart);
    return failures.length > 0 ? failures.reduce((first, loss) => Math.min(first, earliestMsOf(loss)), Infinity) : [];
  });
}

/** States the instances that have left the environment of the scene for another one, while nothing has replaced them. */
export function* findingMoves({ allEvents, events, covers, roster, verdict }: Scene): Sliced<FoundFact[]> {
  const byWords = new Map<string, RegistryEvent[]>();
  const mayHaveMoved = verdict.vacancies && allEvents.length > events.length;
  const changes = mayHaveMoved ? yield* findingChanges(allEvents, new Set()) : [];
  for (const { kind, event, replaced, before, after } of changes) {
    const { id = '', metadata } = replaced?.registration ?? {};
    if (kind === 'move' && covers(metadata?.environment) && roster?.vacancies.get(id))
      append(byWords, `moved from ${before} to ${after}`, event);
  }
  return [...byWords].slice(-maxReasons).map(([words, moves]) => {
    const labels = [...new Set(moves.map(({ instance }) => labelOf(instance)))].sort();
    const atMs = moves.at(-1)?.atMs ?? 0;
    const moved = phrase`${moves.length > 1 ? 'By' : 'At'} ${timeOf(atMs)}, ${nameInstances(labels)} ${words}.`;
    const instances = aboutInstances(moves.map(({ instance }) => instance.registration.id));
    return { kind: 'change', seen: 'move', subject: labels[0] ?? '', atMs, ...instances, ...moved };
  });
}

/** States the latest time without a serving instance that was near one of the beginnings, if the service serves again. */
export function* findingEndedOutage(
  { service, verdict, history, catalog }: Pick<Scene, 'service' | 'verdict' | 'history' | 'catalog'>,
  beginnings: readonly number[],
): Sliced<FoundFact[]> {
  if (verdict.serving === 0 || beginnings.length === 0) return [];
  const now = { revision: history.lastRevision, wallMs: Math.min(...beginnings) + shortlyMs };
  const listed = catalog.service(service);
  const covers = coveringVerdict(verdict);
  const counts = yield* findingUpHistory(service, history, now, yield* countingServingIds(listed, covers), covers);
  const times = counts.map(({ at }) => Date.parse(at));
  const isNear = (fromMs = 0, toMs = -Infinity) =>
    beginnings.some((ms) => fromMs <= ms + noticeMs && ms <= toMs + shortlyMs);
  const position = counts.findLastIndex(({ up }, at) => up === 0 && at > 0 && isNear(times[at], times[at + 1]));
  const [atMs, untilMs] = [times[position], times[position + 1]];
  if (atMs === undefined || untilMs === undefined) return [];
  const words = phrase`No instance of ${service} served from ${timeOf(atMs)} to ${timeOf(untilMs)}, and it serves again.`;
  return [{ kind: 'dependency', seen: 'outage', subject: service, service, atMs, untilMs, ...words }];
}
