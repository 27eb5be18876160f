import { readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { listTables, verifyTable } from './leveldb-tables.ts';

const roundEveryMs = 30_000;
/** A table has about 2 MiB, so a history of 1 GiB is verified within a quarter of an hour. */
const tablesPerRound = 20;

/**
 * Spares a start from reading the whole history. A running member verifies each table once in the background, and lists
 * the intact ones in the file `VERIFIED`. The next start verifies only the other tables.
 *
 * A table can decay after it was listed, and LevelDB can then end the process. So a list counts for only one start, and
 * a process lists only what it has verified itself. The start after the next one thus finds the damage.
 */
export class VerifiedTables {
  readonly #folder: string;
  readonly #listPath: string;
  readonly #verifyTable: typeof verifyTable;
  /** Whether each table that this process has read is intact, by its stamp. */
  readonly #verdicts = new Map<string, boolean>();
  #writtenList = '';
  #timer: NodeJS.Timeout | undefined;
  #round: Promise<void> | null = null;

  constructor(folder: string, verify = verifyTable) {
    this.#verifyTable = verify;
    this.#folder = folder;
    this.#listPath = join(folder, 'VERIFIED');
  }

  /** Returns the name of a damaged table, or `null`. Call it before the database is opened. */
  async findDamaged(): Promise<string | null> {
    const listed = new Set(await this.#takeList());
    for (const [stamp, name] of await this.#tables()) {
      if (listed.has(stamp)) continue;
      await this.#verify(stamp, name);
      if (this.#verdicts.get(stamp) === false) return name;
    }
    return null;
  }

  start(): void {
    this.#timer ??= setInterval(() => {
      this.#round ??= this.#verifySome().finally(() => {
        this.#round = null;
      });
    }, roundEveryMs).unref();
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#round;
  }

  async #takeList(): Promise<readonly string[]> {
    this.#writtenList = '';
    try {
      const text = await readFile(this.#listPath, 'utf8');
      await rm(this.#listPath);
      return text.split('\n');
    } catch {
      return [];
    }
  }

  async #verifySome(): Promise<void> {
    const tables = await this.#tables();
    for (const stamp of this.#verdicts.keys()) if (!tables.has(stamp)) this.#verdicts.delete(stamp);
    const unread = [...tables].filter(([stamp]) => !this.#verdicts.has(stamp));
    for (const [stamp, name] of unread.slice(0, tablesPerRound)) await this.#verify(stamp, name);
    const list = [...tables.keys()].filter((stamp) => this.#verdicts.get(stamp)).join('\n');
    if (list === this.#writtenList) return;
    this.#writtenList = list;
    // A missing or incomplete list only makes the next start slower.
    await writeFile(this.#listPath, list).catch(() => {});
  }

  async #verify(stamp: string, name: string): Promise<void> {
    const verdict = await this.#verifyTable(this.#folder, name);
    if (verdict !== 'unknown') this.#verdicts.set(stamp, verdict === 'intact');
  }

  /** Returns the names of the tables by their stamps. A stamp changes when the file is written, copied or replaced. */
  async #tables(): Promise<ReadonlyMap<string, string>> {
    const tables = new Map<string, string>();
    for (const name of await listTables(this.#folder)) {
      const facts = await stat(join(this.#folder, name)).catch(() => null);
      tables.set(JSON.stringify([name, facts?.ino, facts?.size, facts?.ctimeMs]), name);
    }
    return tables;
  }
}
