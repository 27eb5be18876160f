import type { Entry, EntryKind } from '../raft/types.ts';
import { checksum } from './checksum.ts';

/*
 * A block is consecutive log entries as bytes. The leader encodes it once. The same bytes then go to other members and to the
 * disk, and entries in memory are views of them. So each member verifies the checksums that the leader computed.
 *
 * Each entry has its own checksum, because Raft can divide a block anywhere: for a follower that lags, or when a later leader
 * replaces its end. The checksum begins with the entry's index, so an entry does not fit at another position.
 *
 * Entry, little-endian:
 *    0 size of the data     4 kind     5 term (6 bytes)     11 data     then the checksum of all of this (4 bytes)
 */

const kindAt = 4;
const termAt = 5;
const headerBytes = 11;
const checksumBytes = 4;

/** The bytes that an entry takes in a block in addition to its data. */
export const entryOverheadBytes = headerBytes + checksumBytes;

const kinds: readonly EntryKind[] = ['command', 'term-opening', 'membership'];

/** A flag in the kind byte. Builds before the first release wrote entries without this flag and without a checksum. */
const hasChecksum = 0x80;

export class DamagedBlockError extends Error {}

/** A log entry that remembers its position in an encoded block, so that it need not be encoded again. */
class SealedEntry implements Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
  readonly #block: Buffer;
  readonly #at: number;

  constructor(index: number, term: number, kind: EntryKind, block: Buffer, at: number, end: number) {
    this.index = index;
    this.term = term;
    this.kind = kind;
    this.data = block.subarray(at + headerBytes, end - checksumBytes);
    this.#block = block;
    this.#at = at;
  }

  /** Returns the slices of blocks that contain these entries. An entry that is in no block yet is encoded first. */
  static partsOf(entries: readonly Entry[]): Buffer[] {
    const parts: { readonly block: Buffer; readonly at: number; end: number }[] = [];
    for (const each of entries) {
      const entry = #block in each ? each : (sealBlock([each])[0] as SealedEntry);
      const end = entry.#at + entryOverheadBytes + entry.data.length;
      const last = parts.at(-1);
      if (last?.block === entry.#block && last.end === entry.#at) last.end = end;
      else parts.push({ block: entry.#block, at: entry.#at, end });
    }
    return parts.map(({ block, at, end }) => block.subarray(at, end));
  }
}

/** Encodes entries as one block. @returns the same entries, as views of it */
export function sealBlock(entries: readonly Entry[]): readonly Entry[] {
  // The block avoids Node's buffer pool: the log keeps the block, and a 24-byte entry would keep 8 KB in memory.
  const block = Buffer.allocUnsafeSlow(entries.reduce((sum, { data }) => sum + entryOverheadBytes + data.length, 0));
  let end = 0;
  return entries.map(({ index, term, kind, data }) => {
    const at = end;
    const checksumAt = at + headerBytes + data.length;
    end = checksumAt + checksumBytes;
    block.writeUInt32LE(data.length, at);
    block[at + kindAt] = hasChecksum + kinds.indexOf(kind);
    block.writeUIntLE(term, at + termAt, 6);
    block.set(data, at + headerBytes);
    block.writeUInt32LE(checksumOf(index, block.subarray(at, checksumAt)), checksumAt);
    return new SealedEntry(index, term, kind, block, at, end);
  });
}

/** Returns the encoded bytes of entries as slices of their blocks, without copying or encoding them again. */
export const partsOf = SealedEntry.partsOf;

/**
 * Decodes a block and verifies its checksums.
 * @param most the limit for the number of entries, because a decoded entry can take ten times its encoded size
 * @returns entries whose data are views of `block`
 * @throws DamagedBlockError
 */
export function readBlock(block: Buffer, firstIndex: number, most = Number.POSITIVE_INFINITY): Entry[] {
  const entries: Entry[] = [];
  for (let at = 0, end = 0; at < block.length; at = end) {
    const index = firstIndex + entries.length;
    if (entries.length >= most) throw new DamagedBlockError('it has too many entries');
    end = at + entryOverheadBytes + (at + headerBytes <= block.length ? block.readUInt32LE(at) : 0);
    if (end > block.length) throw new DamagedBlockError(`entry ${index} is incomplete`);
    const checksumAt = end - checksumBytes;
    if (checksumOf(index, block.subarray(at, checksumAt)) !== block.readUInt32LE(checksumAt)) {
      throw new DamagedBlockError(`entry ${index} fails the checksum that its leader computed`);
    }
    const kind = decodeKind(index, block.readUInt8(at + kindAt) - hasChecksum);
    entries.push(new SealedEntry(index, block.readUIntLE(at + termAt, 6), kind, block, at, end));
  }
  return entries;
}

/**
 * Decodes a verified block from this member's own disk. Unlike `readBlock`, it accepts old entries without a checksum,
 * and adds the checksums.
 */
export function readStoredBlock(block: Buffer, firstIndex: number): readonly Entry[] {
  if ((block[kindAt] ?? hasChecksum) >= hasChecksum) return readBlock(block, firstIndex);
  const entries: Entry[] = [];
  for (let at = 0, end = 0; at < block.length; at = end) {
    const index = firstIndex + entries.length;
    end = at + headerBytes + block.readUInt32LE(at);
    const kind = decodeKind(index, block.readUInt8(at + kindAt));
    entries.push({ index, term: block.readUIntLE(at + termAt, 6), kind, data: block.subarray(at + headerBytes, end) });
  }
  return sealBlock(entries);
}

function decodeKind(index: number, code: number): EntryKind {
  const kind = kinds[code];
  if (!kind) throw new DamagedBlockError(`entry ${index} is of a kind that this version does not know`);
  return kind;
}

function checksumOf(index: number, bytes: Uint8Array): number {
  return checksum(bytes, index >>> 0);
}
