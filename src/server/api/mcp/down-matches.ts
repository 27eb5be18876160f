/**
 * This file finds the services that fit a task but are down. The search index cannot find them, because it has only
 * instances that are up, and because the instances of such a service are often removed already.
 */

import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import type { WatchedRecord } from '../../../shared/model/results.ts';
import type { CapabilityQuery } from '../../../shared/model/service.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { descriptionIn } from '../../../shared/search/description.ts';
import { searchedTextOf } from '../../../shared/search/searched-text.ts';
import { fitOf, weightedTermsOf } from '../../../shared/search/terms.ts';
import { findReached } from '../traffic-lookup.ts';
import { latestRemovals, oneOfEachService } from './lookups.ts';
import type { McpReader } from './reader.ts';
import { cut, cutName, failingCheckOf, type ToolOutput } from './results.ts';

/** These limits keep a search cheap during a large outage. */
const maxReadsPerStatus = 5;
const maxLookups = 20;

/** A service that is down is named only if it fits the task at least this well, relative to the best service. */
const minShareOfBestFit = 0.6;

/**
 * Returns the services that fit a task and have no matching instance that is up, with the best first.
 * @param running the result of the search for the same query
 */
export async function downMatches(
  reader: McpReader,
  { task, limit, ...filter }: CapabilityQuery,
  running: readonly InstanceRecord[],
): Promise<ToolOutput[]> {
  const removals = await latestRemovals(reader, filter);
  const candidates = new Map<string, WatchedRecord>([
    ...[...removals].map(([name, { record }]) => [name, record] as const),
    ...(await oneOfEachService(reader, { ...filter, status: 'unknown' }, maxReadsPerStatus)),
    ...(await oneOfEachService(reader, { ...filter, status: 'unhealthy' }, maxReadsPerStatus)),
  ]);
  for (const { name } of running) candidates.delete(name);
  if (candidates.size === 0) return [];

  const fitting = await processScheduler.inSlices(ranking(task, candidates.values(), running), reader);
  const matches: ToolOutput[] = [];
  for (const record of fitting.slice(0, maxLookups)) {
    const { reached } = await findReached(reader, { name: record.name, filter: { ...filter, status: 'up' } });
    if (reached.length > 0) continue;
    const removal = record.status === 'down' ? removals.get(record.name) : undefined;
    matches.push({
      service: record.name,
      description: cut(descriptionIn(record.metadata)),
      status: record.status,
      owner: cutName(record.metadata.owner),
      failing_check: failingCheckOf(record),
      removed_at: removal?.at,
      reason: cut(removal?.reason),
    });
    if (matches.length === limit) break;
  }
  return matches;
}

function* ranking(
  task: string,
  candidates: Iterable<WatchedRecord>,
  running: readonly InstanceRecord[],
): Sliced<WatchedRecord[]> {
  const weights = weightedTermsOf(task);
  const scored: { readonly record: WatchedRecord; readonly fit: number }[] = [];
  let best = 0;
  for (const record of [...running, ...candidates]) {
    const fit = fitOf(searchedTextOf(record), weights);
    best = Math.max(best, fit);
    if (fit > 0 && !isTakenAsUp(record)) scored.push({ record, fit });
    if (slice.isOver(longStep)) yield;
  }
  return scored
    .filter(({ fit }) => fit >= minShareOfBestFit * best)
    .sort((one, other) => other.fit - one.fit)
    .map(({ record }) => record);
}
