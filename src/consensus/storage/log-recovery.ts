import { checksum } from '../log-encoding/checksum.ts';
import type { Entry, HardState, LogStart } from '../raft/types.ts';
import type { Files } from './files.ts';
import { logFolder } from './folders.ts';
import { type FrameHeader, nextSector, readEntries, readHeader, sectorBytes } from './frame.ts';
import { LogPositions } from './log-positions.ts';
import { StorageDamagedError } from './storage.ts';

export const acknowledgedPath = `${logFolder}/acknowledged`;
export const segmentPath = (number: number) => `${logFolder}/${String(number).padStart(8, '0')}.log`;

/** Returns the numbers of the log's files, in ascending order. */
export async function listSegments(files: Files): Promise<readonly number[]> {
  const names = (await files.list(logFolder)).filter((name) => /^\d{8}\.log$/.test(name));
  return names.map((name) => Number.parseInt(name, 10));
}

const zeros = Buffer.alloc(64 * 1024);

export function isBlank(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += zeros.length) {
    const part = bytes.subarray(at, at + zeros.length);
    if (!part.equals(zeros.subarray(0, part.length))) return false;
  }
  return true;
}

const noteBytes = 10;

/**
 * Encodes the content of the file `acknowledged`: the number of a completed frame. Without this note, a log that lost
 * its end would look like a log whose last write was interrupted.
 */
export function encodeNote(frameNumber: number): Buffer {
  const note = Buffer.alloc(noteBytes);
  note.writeUIntLE(frameNumber, 4, 6);
  note.writeUInt32LE(checksum(note.subarray(4)));
  return note;
}

/** Returns the frame number in the note, or 0 if the note is missing or damaged. */
export function readNote(note: Buffer | null): number {
  if (note?.length !== noteBytes || checksum(note.subarray(4)) !== note.readUInt32LE()) return 0;
  return note.readUIntLE(4, 6);
}

/** A file of the log. */
export interface Segment {
  readonly number: number;
  readonly sizeBytes: number;
  /** The lowest index that a frame in this file wrote or replaced; infinite if there is no frame. */
  firstIndex: number;
}

export interface RecoveredLog {
  readonly hardState: HardState;
  readonly positions: LogPositions;
  readonly entries: readonly Entry[];
  readonly segments: readonly Segment[];
  /** Number and header checksum of the last frame. */
  readonly frame: { readonly number: number; readonly checksum: number };
  /** Where the last frame begins and ends. */
  readonly end: { readonly segment: Segment; readonly frameAt: number; readonly offset: number };
}

/**
 * Reads the log and checks that nothing is missing. Only the last frame can be incomplete, because a frame is written
 * after the one before it is durable. So an incomplete frame is ignored at the end, and is damage anywhere else.
 * @param start the position at which the log begins if it has no frames
 * @param compactedIndex the result may lack the entries before this index, which the log is known to have reached
 * @throws StorageDamagedError
 */
export async function recoverLog(
  files: Files,
  seed: number,
  segmentBytes: number,
  start: LogStart = { index: 0, term: 0 },
  compactedIndex = 0,
): Promise<RecoveredLog> {
  const log = new LogReader(seed, start, compactedIndex);
  for (const number of await listSegments(files)) {
    const bytes = (await files.read(segmentPath(number))) ?? Buffer.alloc(0);
    // Segments are preallocated in multiples of `segmentBytes`. A truncated file must not pass for a shorter log.
    if (bytes.length === 0 || bytes.length % segmentBytes !== 0) {
      throw new StorageDamagedError(`${segmentPath(number)} is cut short: it has ${bytes.length} bytes`);
    }
    log.read(number, bytes);
  }
  log.check(readNote(await files.read(acknowledgedPath)));
  return log;
}

class LogReader implements RecoveredLog {
  readonly segments: Segment[] = [];
  readonly entries: Entry[] = [];
  positions: LogPositions;
  hardState: HardState = { term: 0, votedFor: null, commitIndex: 0 };
  frame = { number: 0, checksum: 0 };
  #end: RecoveredLog['end'] | null = null;
  readonly #seed: number;
  readonly #compactedIndex: number;
  /** The error text for a damaged or incomplete frame after the last complete frame; `null` if only zeros follow. */
  #incompleteAt: string | null = null;

  constructor(seed: number, start: LogStart, compactedIndex: number) {
    this.#compactedIndex = compactedIndex;
    this.#seed = seed;
    this.positions = new LogPositions(start);
  }

  get end(): RecoveredLog['end'] {
    if (!this.#end) throw new StorageDamagedError(`there is no file in the folder ${logFolder}`);
    return this.#end;
  }

  read(number: number, bytes: Buffer): void {
    const segment = { number, sizeBytes: bytes.length, firstIndex: Number.POSITIVE_INFINITY };
    this.segments.push(segment);
    this.#end ??= { segment, frameAt: 0, offset: 0 };
    let offset = 0;
    for (;;) {
      const header = readHeader(bytes, offset, this.#seed);
      const entries =
        header && this.#isNext(header) ? readEntries(bytes, offset, header, this.#isNeeded(bytes, header)) : null;
      if (!header || !entries) break;
      this.#add(header, entries);
      segment.firstIndex = Math.min(segment.firstIndex, header.before.index + 1);
      const frameAt = offset;
      offset = nextSector(header.end);
      this.#end = { segment, frameAt, offset };
    }
    const rest = readHeader(bytes, offset, this.#seed);
    const isIncomplete = rest ? this.#isNext(rest) : !isBlank(bytes.subarray(offset, offset + sectorBytes));
    if (isIncomplete) this.#incompleteAt ??= `${segmentPath(number)} is damaged at byte ${offset}`;
    // Any later header proves that the frame at `offset` was once complete, so the log is damaged. It is also damaged
    // if that frame's own header points past the end of the file.
    for (let at = offset; at < bytes.length; at += sectorBytes) {
      const header = readHeader(bytes, at, this.#seed);
      if (!header || (at === offset && this.#isNext(header) && header.end <= bytes.length)) continue;
      const problem =
        this.#incompleteAt ?? `write ${this.frame.number + 1} is missing before byte ${at} of ${segmentPath(number)}`;
      throw new StorageDamagedError(`${problem}, after entry ${this.positions.last.index}`);
    }
  }

  /** A file can begin with many compacted entries. They are not decoded, and the log then starts again at the next frame. */
  #isNeeded(bytes: Buffer, { before, end }: FrameHeader): boolean {
    if (before.index >= this.#compactedIndex) return true;
    const next = readHeader(bytes, nextSector(end), this.#seed);
    return !next || next.before.index >= this.#compactedIndex;
  }

  #isNext({ number, previousChecksum }: FrameHeader): boolean {
    // The first frame may have any number, because compaction may have deleted earlier files.
    if (this.frame.number === 0) return true;
    return number === this.frame.number + 1 && previousChecksum === this.frame.checksum;
  }

  #add({ number, checksum, hardState, before }: FrameHeader, entries: readonly Entry[]): void {
    if (this.frame.number === 0) this.positions = new LogPositions(before);
    this.positions.replaceAfter(before, entries);
    this.entries.length = before.index - this.positions.start.index;
    for (const entry of entries) this.entries.push(entry);
    this.hardState = hardState;
    this.frame = { number, checksum };
    this.#incompleteAt = null;
  }

  /**
   * Throws if the recovered log lacks something that it must contain.
   * @param acknowledged the number of a frame that is known to have been completed
   */
  check(acknowledged: number): void {
    const { last } = this.positions;
    const { term, commitIndex } = this.hardState;
    if (acknowledged > this.frame.number) {
      throw new StorageDamagedError(
        `the newest writes to the log are missing: it ends with write ${this.frame.number} at byte ${this.end.offset} of ` +
          `${segmentPath(this.end.segment.number)}, and write ${acknowledged} was completed`,
      );
    }
    // Compaction deletes a file only when a later file has a frame, so a log without frames must begin with file 1.
    if (this.frame.number === 0 && this.end.segment.number > 1) {
      throw new StorageDamagedError(`${segmentPath(1)} is missing, and the log has no complete write`);
    }
    if (commitIndex > last.index) {
      throw new StorageDamagedError(
        `the log ends at entry ${last.index}, but entries up to ${commitIndex} are committed`,
      );
    }
    if (term < last.term)
      throw new StorageDamagedError(`the log has entries of term ${last.term}, but the stored term is ${term}`);
  }
}
