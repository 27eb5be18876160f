import type { Requester, Scheduler } from '../../base/runtime/scheduler.ts';
import type { HistoryPage, HistoryQuery } from '../../model/history.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { IndexSearch } from '../event-index.ts';
import { defaultHistoryLimit, describingChanges, instanceFilterOf, wantedBy } from '../past-changes.ts';
import { maxPageBytes, memoryOfEvents } from './archive-pages.ts';
import type { EventArchive } from './event-archive.ts';

/** Parts of the archive read for one page, of up to 100 events each. */
const maxArchiveReads = 50;

/** A part in which only the events of some services are decoded counts as this share of a read. */
const shareOfNamedRead = 1 / 4;

/** Rows of the index read for one page: those of up to 200,000 events. */
const maxIndexRows = 2_000;

/** Estimated memory of the changes that one search finds. */
export const maxFoundBytes = maxArchiveReads * maxPageBytes;

/**
 * A page of changes before a revision. It can be empty although there are more: a response must not take too long.
 * @param memoryStartMs everything after this time was searched already
 */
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
    // Short pages can have been joined since their rows were read.
    while ((rows[nextRow]?.firstRevision ?? -1) >= position) nextRow++;
    // The latest events, and those that earlier builds have stored, are not in the index.
    const row = (rows[nextRow]?.lastRevision ?? 0) >= position - 1 ? rows[nextRow++] : undefined;
    if (row && !search.mayMatch(row)) {
      [position, searchedMs] = [row.firstRevision, row.firstMs];
      continue;
    }
    reads += row && search.names.length > 0 ? shareOfNamedRead : 1;
    const part = await (row ? archive.pageOf(row, search.names, client) : archive.around(position - 1, client));
    if (!part) {
      // Otherwise this part is damaged or was not stored, and nothing before it was searched.
      if (position <= archive.startRevision + 1) searchedMs = archive.startMs;
      position = 0;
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
