import type { Entry, LogStart } from '../raft/types.ts';
import type { Files } from './files.ts';
import { type FrameHeader, nextSector, readEntries, readHeader, sectorBytes } from './frame.ts';
import { listSegments, segmentPath } from './log-recovery.ts';
import { StorageDamagedError } from './storage.ts';

/** What a damaged log still has after a snapshot. */
export interface SalvagedLog {
  /** The entries that follow the snapshot without a gap. */
  readonly entries: readonly Entry[];
  /** The log had at least reached this index. */
  readonly reachedIndex: number;
}

/**
 * Reads the intact part of a log that `recoverLog` refuses. A member must never continue with the result, because it can lack
 * votes and acknowledged entries.
 *
 * A frame is used if it begins at a position that the entries so far contain. By Raft's log matching property, it then
 * continues them. So damage costs nothing if it lies before the snapshot, or in a frame without entries.
 * @param start the position of the snapshot
 */
export async function salvageLog(files: Files, seed: number, start: LogStart): Promise<SalvagedLog> {
  const entries: Entry[] = [];
  let [lastFrame, reachedIndex] = [0, 0];
  for (const number of await listSegments(files)) {
    const bytes = (await files.read(segmentPath(number))) ?? Buffer.alloc(0);
    for (const { header, intact } of framesIn(bytes, seed)) {
      if (header.number <= lastFrame) continue;
      lastFrame = header.number;
      const { before, hardState } = header;
      reachedIndex = Math.max(hardState.commitIndex, before.index + (intact?.length ?? 0));
      // A frame with damaged entries still proves that all entries after `before` were replaced.
      replaceAfter(entries, start, before, intact ?? []);
    }
  }
  return { entries, reachedIndex };
}

/** Applies a frame to the entries after `start`, unless there is a gap before the frame. */
function replaceAfter(entries: Entry[], start: LogStart, before: LogStart, added: readonly Entry[]): void {
  const kept = before.index - start.index;
  if (kept > 0 && entries[kept - 1]?.term !== before.term) return;
  entries.length = Math.max(0, kept);
  const isContinued = kept > 0 || [before, ...added][-kept]?.term === start.term;
  if (isContinued) for (const entry of added) if (entry.index > start.index) entries.push(entry);
}

interface FoundFrame {
  readonly header: FrameHeader;
  /** The entries of the frame, or `null` if they are damaged. */
  readonly intact: readonly Entry[] | null;
}

/** Finds each frame that has a valid header, also behind damaged sectors. */
function* framesIn(bytes: Buffer, seed: number): Generator<FoundFrame> {
  for (let at = 0; at < bytes.length;) {
    const header = readHeader(bytes, at, seed);
    if (header) yield { header, intact: intactEntries(bytes, at, header) };
    at = header ? nextSector(header.end) : at + sectorBytes;
  }
}

function intactEntries(bytes: Buffer, at: number, header: FrameHeader): readonly Entry[] | null {
  try {
    return readEntries(bytes, at, header);
  } catch (error) {
    if (error instanceof StorageDamagedError) return null;
    throw error;
  }
}
