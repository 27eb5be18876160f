import { copyOf } from '../../shared/base/own-memory.ts';
import { partsOf, readStoredBlock } from '../log-encoding/block.ts';
import { checksum } from '../log-encoding/checksum.ts';
import type { Entry, HardState, LogStart } from '../raft/types.ts';
import { StorageDamagedError } from './storage.ts';

/*
 * A frame is one write to the log: the hard state, and entries that replace everything after a position. It is valid as
 * a whole or not at all. Frames have consecutive numbers, and each contains the checksum of the frame before it.
 *
 * Header, little-endian:
 *    0 checksum of the rest of the header      24 number of the frame (6 bytes, like all numbers below)
 *    4 magic number                            30 term
 *    8 size of the entries in bytes            36 commit index
 *   12 checksum of the entries                 42 index before the first entry
 *   16 header checksum of the previous frame   48 term at that index
 *   20 size of the vote in bytes               54 vote: the name of a member, or nothing
 *
 * The entries follow as a block (`consensus/log-encoding/block.ts`).
 */

export interface FrameContent {
  readonly hardState: HardState;
  /** The position before the first entry. What the log contains after it is replaced. */
  readonly before: LogStart;
  readonly entries: readonly Entry[];
}

export interface FrameHeader extends Omit<FrameContent, 'entries'> {
  readonly number: number;
  readonly checksum: number;
  readonly previousChecksum: number;
  /** The offset in the file at which the entries begin. They end at `end`. */
  readonly entriesAt: number;
  readonly end: number;
}

/** A frame begins at a multiple of this, so that no sector contains parts of two frames. */
export const sectorBytes = 512;
export const nextSector = (offset: number) => Math.ceil(offset / sectorBytes) * sectorBytes;

const magic = 0x314d4643;
const headerBytes = 54;

/**
 * @param seed the initial value of the header checksum. It differs for each data directory, so foreign frames fail it.
 */
export function encodeFrame(
  seed: number,
  number: number,
  previousChecksum: number,
  { hardState, before, entries }: FrameContent,
): Buffer {
  const vote = Buffer.from(hardState.votedFor ?? '');
  const entriesAt = headerBytes + vote.length;
  const bytes = Buffer.concat([Buffer.allocUnsafe(entriesAt), ...partsOf(entries)]);
  bytes.writeUInt32LE(magic, 4);
  bytes.writeUInt32LE(bytes.length - entriesAt, 8);
  bytes.writeUInt32LE(checksum(bytes.subarray(entriesAt)), 12);
  bytes.writeUInt32LE(previousChecksum, 16);
  bytes.writeUInt32LE(vote.length, 20);
  bytes.writeUIntLE(number, 24, 6);
  bytes.writeUIntLE(hardState.term, 30, 6);
  bytes.writeUIntLE(hardState.commitIndex, 36, 6);
  bytes.writeUIntLE(before.index, 42, 6);
  bytes.writeUIntLE(before.term, 48, 6);
  bytes.set(vote, headerBytes);
  bytes.writeUInt32LE(checksum(bytes.subarray(4, entriesAt), seed), 0);
  return bytes;
}

/** Returns `null` if there is no complete and valid header at the offset `at`. */
export function readHeader(bytes: Buffer, at: number, seed: number): FrameHeader | null {
  if (at + headerBytes > bytes.length || bytes.readUInt32LE(at + 4) !== magic) return null;
  const entriesAt = at + headerBytes + bytes.readUInt32LE(at + 20);
  const ownChecksum = bytes.readUInt32LE(at);
  if (entriesAt > bytes.length || checksum(bytes.subarray(at + 4, entriesAt), seed) !== ownChecksum) return null;
  return {
    number: bytes.readUIntLE(at + 24, 6),
    checksum: ownChecksum,
    previousChecksum: bytes.readUInt32LE(at + 16),
    hardState: {
      term: bytes.readUIntLE(at + 30, 6),
      votedFor: bytes.toString('utf8', at + headerBytes, entriesAt) || null,
      commitIndex: bytes.readUIntLE(at + 36, 6),
    },
    before: { index: bytes.readUIntLE(at + 42, 6), term: bytes.readUIntLE(at + 48, 6) },
    entriesAt,
    end: entriesAt + bytes.readUInt32LE(at + 8),
  };
}

/**
 * Reads the entries of a frame. Returns `null` if they fail the frame's checksum, as after an interrupted write.
 * @param areNeeded if false, only the frame's checksum is verified, and the list is empty
 * @throws StorageDamagedError if they were already damaged when the frame was written
 */
export function readEntries(
  bytes: Buffer,
  at: number,
  { before, entriesAt, end }: FrameHeader,
  areNeeded = true,
): readonly Entry[] | null {
  if (checksum(bytes.subarray(entriesAt, end)) !== bytes.readUInt32LE(at + 12)) return null;
  if (!areNeeded) return [];
  try {
    // The bytes are copied, so that the entries do not keep the whole file in memory.
    return readStoredBlock(copyOf(bytes.subarray(entriesAt, end)), before.index + 1);
  } catch (error) {
    throw new StorageDamagedError(`in the log, ${(error as Error).message}`);
  }
}
