import type { Requester, Scheduler } from '../../../shared/base/runtime/scheduler.ts';
import type { HistoryPage, HistoryQuery } from '../../../shared/model/history.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { IndexSearch } from '../event-index.ts';
import { defaultHistoryLimit, describingChanges, instanceFilterOf, wantedBy } from '../past-changes.ts';
import { maxPageBytes, memoryOfEvents } from './archive-pages.ts';
import type { EventArchive } from './event-archive.ts';

/** The most archive pages, of up to 100 events each, that one search request reads. */
const maxArchiveReads = 50;

/** The fraction of a read that a page costs if only the events of some services are decoded. */
const shareOfNamedRead = 1 / 4;

/** The most index rows that one search request reads. They cover up to 200,000 events. */
const maxIndexRows = 2_000;

/** The limit for the estimated memory of the changes that one search finds. */
export const maxFoundBytes = maxArchiveReads * maxPageBytes;

/**
 * Searches the archive for a page of changes before a revision. The work for one response is limited, so the page can
 * be empty although older changes match.
 * @param memoryStartMs the time after which the caller has already searched the events in memory
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
export async function searchArchive(
  archive: EventArchive,
  query: HistoryQuery & { readonly before: number },
  memoryStartMs: number,
  scheduler: Scheduler,
  requester: Requester,
): Promise<Pick<HistoryPage, 'changes' | 'next' | 'searched_back_to'>> {
  const { client } = requester;
  const { before, grouped = false, limit = defaultHistoryLimit } = query;
  const filter = instanceFilterOf(query);
  const isWanted = wantedBy(query);
  const search = new IndexSearch(query);
  const rows = search.canSkip ? await archive.index(before, maxIndexRows, client) : [];
  const events: RegistryEvent[] = [];
  let position = before;
  let searchedMs = memoryStartMs;
  let [reads, bytes, nextRow] = [0, 0, 0];
  const hasRoom = () => reads < maxArchiveReads && bytes < maxFoundBytes && nextRow < maxIndexRows;
  while (hasRoom() && (grouped || events.length < limit) && searchedMs >= search.sinceMs) {
    // Some rows may be obsolete, because short pages can have been merged since the index was read.
    while ((rows[nextRow]?.firstRevision ?? -1) >= position) nextRow++;
    // The latest events, and those that earlier builds have stored, are not in the index.
    let row = (rows[nextRow]?.lastRevision ?? 0) >= position - 1 ? rows[nextRow++] : undefined;
    if (row && !search.mayMatch(row)) {
      [position, searchedMs] = [row.firstRevision, row.firstMs];
      continue;
    }
    reads += row && search.names.length > 0 ? shareOfNamedRead : 1;
    const ofRow = row && (await archive.pageOf(row, search.names, client));
    if (!ofRow) row = undefined;
    const part = ofRow ?? (await archive.around(position - 1, client));
    if (!part) {
      const isAtStart = position <= archive.startRevision + 1;
      if (isAtStart) searchedMs = archive.startMs;
      // Otherwise a page is damaged or missing. This response ends there, and the next one continues before the gap.
      position = isAtStart ? 0 : await archive.startOfGap(position - 1, client);
      break;
    }
    const found = part.filter((event) => event.revision < position && isWanted(event)).reverse();
    for (const event of found) events.push(event);
    bytes += memoryOfEvents(found);
    position = row?.firstRevision ?? part[0]?.revision ?? 0;
    searchedMs = row?.firstMs ?? part[0]?.atMs ?? searchedMs;
    await scheduler.next(requester);
  }
  if (searchedMs < search.sinceMs) position = 0;
  const { changes, taken } = await scheduler.inSlices(describingChanges(events, filter, grouped, limit), requester);
  const last = taken < events.length ? events[taken - 1] : undefined;
  return {
    changes,
    next: (last?.revision ?? position) > archive.startRevision + 1 ? (last?.revision ?? position) : null,
    searched_back_to: formatTimestamp(last?.atMs ?? searchedMs),
  };
}
