import { RecentMap } from '../../../shared/base/recent-map.ts';
import { decodeIndexRow, type IndexRow } from '../event-index.ts';
import { type Database, indexKeyOf, unsealed } from './archive-pages.ts';

/** The index is read and cached in sections. Each has the rows of the pages that begin within this many revisions. */
export const revisionsPerSection = 8_000;

/** The estimated memory of a cached row, or of an empty section, apart from the stored bytes. */
const bytesPerEntry = 400;

interface Entry {
  readonly firstRevision: number;
  readonly value: Buffer;
  /** A row is decoded when it is first needed, so that a damaged row fails only the reads that include it. */
  row?: IndexRow;
}

interface Section {
  /** The latest row comes first. */
  readonly entries: readonly Entry[];
  isOutdated: boolean;
}

const sectionOf = (revision: number) => Math.floor(revision / revisionsPerSection);
const revisionOf = (indexKey: string) => Number(indexKey.slice(1));
const bytesOf = ({ entries }: Section) =>
  entries.reduce((sum, { value }) => sum + value.length + bytesPerEntry, bytesPerEntry);

/**
 * Reads the index of the stored pages, and keeps the recently read rows in memory. The database itself reports each of
 * its changes, so the code that stores, merges, copies or deletes pages need not know of this cache.
 */
export class StoredIndex {
  readonly #database: Database;
  readonly #maxBytes: number;
  #sections: RecentMap<number, Section>;
  /** Counts the changes of the database. */
  #changes = 0;

  /** Create this object before the first write to the database, and close it after the last read. */
  constructor(database: Database, maxBytes: number) {
    this.#database = database;
    this.#maxBytes = maxBytes;
    this.#sections = this.#noSections();
    database.on('write', this.#forgetWritten).on('clear', this.#forgetAll);
  }

  close(): void {
    this.#database.off('write', this.#forgetWritten).off('clear', this.#forgetAll);
    this.#forgetAll();
  }

  /**
   * Returns up to `limit` rows of the pages that begin after `after` and before `before`, latest first. If pages are
   * merged during the read, the rows can overlap or leave a gap.
   * @throws Error if one of the rows is damaged
   */
  async rows(after: number, before: number, limit: number): Promise<readonly IndexRow[]> {
    const rows: IndexRow[] = [];
    try {
      for (let number = sectionOf(before - 1); number >= sectionOf(after + 1) && rows.length < limit; number--) {
        for (const entry of await this.#entriesOf(number)) {
          if (rows.length === limit) break;
          if (!(after < entry.firstRevision && entry.firstRevision < before)) continue;
          entry.row ??= decodeIndexRow(entry.firstRevision, unsealed(entry.value));
          rows.push(entry.row);
        }
      }
      return rows;
    } catch (error) {
      // The failure may be transient, so the next read goes to the disk again.
      this.#forgetAll();
      throw error;
    }
  }

  async #entriesOf(number: number): Promise<readonly Entry[]> {
    const known = this.#sections.get(number);
    if (known && !known.isOutdated) return known.entries;
    const [first, changes] = [number * revisionsPerSection, this.#changes];
    const range = { gte: indexKeyOf(first), lt: indexKeyOf(first + revisionsPerSection), reverse: true };
    const options = { ...range, highWaterMarkBytes: 1024 ** 2 };
    const found = await this.#database.iterator(options).all();
    const entries = found.map(([key, value]) => ({ firstRevision: revisionOf(key), value }));
    // A read that overlaps with a change may have missed it.
    if (changes === this.#changes) this.#sections.set(number, { entries, isOutdated: false });
    return entries;
  }

  readonly #forgetWritten = (operations: readonly { readonly key: string | Buffer }[]): void => {
    this.#changes++;
    for (const key of operations.map((operation) => String(operation.key))) {
      const section = this.#sections.peek(sectionOf(revisionOf(key)));
      if (section && key === indexKeyOf(revisionOf(key))) section.isOutdated = true;
    }
  };

  readonly #forgetAll = (): void => {
    this.#changes++;
    this.#sections = this.#noSections();
  };

  #noSections(): RecentMap<number, Section> {
    return new RecentMap(this.#maxBytes, (_, section) => bytesOf(section));
  }
}
