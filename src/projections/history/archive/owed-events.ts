import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { OwedEvent } from '../mass-restarts.ts';
import { isOmitted } from '../omitted-events.ts';
import { type Database, keyOf, pagesOf, putsOf } from './archive-pages.ts';
import type { ArchiveReader } from './archive-reader.ts';

/** One call rewrites at most this many pages, so that new events do not wait for long. */
const maxPages = 20;

/**
 * Writes owed events over their placeholders (`mass-restarts.ts`), and removes them from `owed`. Writing an event again
 * changes nothing, so a start can owe the same events when it replays the log.
 * @param revisions stored revisions in descending order. The call takes some from the end, and leaves the others
 */
export async function writeOwed(
  database: Database,
  reader: ArchiveReader,
  owed: Map<number, OwedEvent>,
  revisions: number[],
): Promise<void> {
  const withOwed = (event: RegistryEvent): RegistryEvent => {
    const own = owed.get(event.revision);
    owed.delete(event.revision);
    return own && isOmitted(event) ? own(event.atMs) : event;
  };
  for (let count = 0; count < maxPages && revisions.length > 0; count++) {
    const revision = revisions.pop() as number;
    // This read bypasses the cache, where a concurrent reader may have put an outdated copy of the page.
    const stored = (await reader.unlessDamaged(() => reader.lastPage({ lte: keyOf(revision) }))) ?? [];
    const events = stored.map(withOwed);
    // The page of this revision may have been deleted, or be damaged.
    owed.delete(revision);
    while (revisions.length > 0 && !owed.has(revisions.at(-1) as number)) revisions.pop();
    if (events.every((event, at) => event === stored[at])) continue;
    const pages = pagesOf(events);
    reader.willRewrite(pages[0] ?? []);
    await database.batch(pages.flatMap(putsOf));
    reader.forgetRecentPages();
  }
}
