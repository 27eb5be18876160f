import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import snappy from 'snappyjs';
import { checksum } from '../log-encoding/checksum.ts';

/*
 * LevelDB writes a checksum after each block of a table, but `level` cannot make it verify them. A damaged block can then fail
 * an assertion, which ends the process. So the tables are verified before the database is opened.
 *
 * Format: https://github.com/google/leveldb/blob/main/doc/table_format.md
 */

const footerBytes = 48;
const magic = Buffer.from('57fb808b247547db', 'hex');
const snappyType = 1;

/** @returns the name of a table that is damaged or cannot be read; `null` if there is none */
export async function findDamagedTable(folder: string): Promise<string | null> {
  for (const name of await listTables(folder)) if ((await verifyTable(folder, name)) === 'damaged') return name;
  return null;
}

export async function listTables(folder: string): Promise<readonly string[]> {
  // An unreadable folder is ignored here, because LevelDB reports it when it opens the database.
  const names = await readdir(folder).catch(() => []);
  return names.filter((each) => each.endsWith('.ldb'));
}

export function verifyTable(folder: string, name: string): Promise<'intact' | 'damaged' | 'unknown'> {
  return readFile(join(folder, name)).then(
    (table) => (isIntact(table) ? 'intact' : 'damaged'),
    (error: NodeJS.ErrnoException) => (error.code === 'EIO' ? 'damaged' : 'unknown'),
  );
}

function isIntact(table: Buffer): boolean {
  // A table without a footer is left to LevelDB, which deletes it if a crash left it behind, or else reports it.
  if (!table.subarray(-magic.length).equals(magic)) return true;
  try {
    // The footer points to the metaindex block and the index block, which point to all other blocks.
    const footer = new Cursor(table.subarray(-footerBytes));
    for (const { bytes, type } of [blockAt(footer, table), blockAt(footer, table)]) {
      const index = type === snappyType ? snappy.uncompress(bytes) : bytes;
      const restarts = index.readUInt32LE(index.length - 4);
      const entries = new Cursor(index.subarray(0, index.length - 4 * (restarts + 1)));
      while (!entries.isAtEnd) blockAt(entries.toValue(), table);
    }
    return true;
  } catch {
    return false;
  }
}

/** Reads the position and size of a block from `handle`. @throws Error if the block is damaged */
function blockAt(handle: Cursor, table: Buffer): { readonly bytes: Buffer; readonly type: number } {
  const start = handle.varint();
  const end = start + handle.varint();
  const sum = checksum(table.subarray(start, end + 1));
  const masked = (((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0;
  if (masked !== table.readUInt32LE(end + 1)) throw new Error('A block fails its checksum.');
  return { bytes: table.subarray(start, end), type: table.readUInt8(end) };
}

class Cursor {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  varint(): number {
    const byte = this.#bytes.readUInt8(this.#at++);
    return byte < 128 ? byte : byte - 128 + 128 * this.varint();
  }

  /** Moves from the start of a block entry to its value, past its three lengths and its key. */
  toValue(): this {
    const [, keyBytes] = [this.varint(), this.varint(), this.varint()];
    this.#at += keyBytes;
    return this;
  }
}
