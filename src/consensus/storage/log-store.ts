import type { HardState } from '../raft/types.ts';
import type { DataFile, Files } from './files.ts';
import { encodeFrame, type FrameContent, nextSector } from './frame.ts';
import type { LogPositions } from './log-positions.ts';
import { acknowledgedPath, encodeNote, type RecoveredLog, type Segment, segmentPath } from './log-recovery.ts';

/** Creates a log file that is filled with zeros, so that later writes need no change of file system metadata. */
export async function createSegment(files: Files, number: number, sizeBytes: number): Promise<DataFile> {
  const path = segmentPath(number);
  const file = await files.create(`${path}.new`, sizeBytes);
  await files.rename(`${path}.new`, path);
  return file;
}

/** Appends frames to the log, in preallocated files. The caller must run only one write at a time. */
export class LogStore {
  readonly positions: LogPositions;
  hardState: HardState;
  readonly #files: Files;
  readonly #seed: number;
  readonly #segmentBytes: number;
  /** The files of the log, oldest first. Writes go to the last file. */
  readonly #segments: Segment[];
  #current: DataFile;
  #offset: number;
  #frame: RecoveredLog['frame'];
  #next: Promise<DataFile> | null = null;
  #nextFailure: unknown = null;

  private constructor(files: Files, seed: number, segmentBytes: number, log: RecoveredLog, current: DataFile) {
    this.#files = files;
    this.#seed = seed;
    this.#segmentBytes = segmentBytes;
    this.positions = log.positions;
    this.hardState = log.hardState;
    this.#segments = log.segments.filter(({ number }) => number <= log.end.segment.number);
    this.#current = current;
    this.#offset = log.end.offset;
    this.#frame = log.frame;
  }

  /**
   * Opens a recovered log for writing. New writes overwrite the remains of an interrupted write. Those remains have a
   * header only in their first sector, so no part of them can be mistaken for a frame.
   */
  static async open(files: Files, seed: number, segmentBytes: number, log: RecoveredLog): Promise<LogStore> {
    const { segment, frameAt, offset } = log.end;
    for (const { number } of log.segments) if (number > segment.number) await files.remove(segmentPath(number));
    const current = await files.open(segmentPath(segment.number));
    // The last frame is written again. If its write failed in an earlier process, it may be only in the page cache, and
    // a sync would not retry it.
    await current.write(await current.read(frameAt, offset - frameAt), frameAt);
    // The last frame is noted as completed, because this member may acknowledge it to others from now on.
    files.note(acknowledgedPath, encodeNote(log.frame.number));
    return new LogStore(files, seed, segmentBytes, log, current);
  }

  async write(content: FrameContent): Promise<void> {
    const { hardState } = content;
    const isPromise = hardState.term !== this.hardState.term || hardState.votedFor !== this.hardState.votedFor;
    await this.#writeFrame(content);
    // A new term or vote is written twice, because a damaged last frame is dropped like an interrupted write.
    if (isPromise) await this.#writeFrame({ hardState, before: this.positions.last, entries: [] });
  }

  async #writeFrame(content: FrameContent): Promise<void> {
    if (this.#nextFailure) throw this.#nextFailure;
    const number = this.#frame.number + 1;
    const bytes = encodeFrame(this.#seed, number, this.#frame.checksum, content);
    const segment = await this.#segmentFor(bytes.length);
    await this.#current.write(bytes, this.#offset);
    this.#offset = nextSector(this.#offset + bytes.length);
    this.#frame = { number, checksum: bytes.readUInt32LE() };
    this.#files.note(acknowledgedPath, encodeNote(number));
    segment.firstIndex = Math.min(segment.firstIndex, content.before.index + 1);
    this.positions.replaceAfter(content.before, content.entries);
    this.hardState = content.hardState;
    // The next file is created early, so that a full disk is reported before the log needs the space.
    if (this.#offset > segment.sizeBytes / 2) this.#prepareNext();
  }

  async #segmentFor(frameBytes: number): Promise<Segment> {
    const last = this.#segments.at(-1);
    if (!last) throw new Error('The log has no file.');
    if (this.#offset + frameBytes <= last.sizeBytes) return last;
    const number = last.number + 1;
    // A frame is never split, so a large one gets a larger file.
    const sizeBytes = Math.ceil(frameBytes / this.#segmentBytes) * this.#segmentBytes;
    const prepared = await this.#next;
    this.#next = null;
    const isPrepared = prepared && sizeBytes === this.#segmentBytes;
    if (!isPrepared) await prepared?.close();
    const file = isPrepared ? prepared : await createSegment(this.#files, number, sizeBytes);
    await this.#current.close();
    this.#current = file;
    this.#offset = 0;
    const segment = { number, sizeBytes, firstIndex: Number.POSITIVE_INFINITY };
    this.#segments.push(segment);
    return segment;
  }

  #prepareNext(): void {
    if (this.#next) return;
    this.#next = createSegment(this.#files, (this.#segments.at(-1)?.number ?? 0) + 1, this.#segmentBytes);
    this.#next.catch((error) => {
      this.#nextFailure = error;
    });
  }

  /** Deletes the files that only contain entries up to `throughIndex`, the oldest first. */
  async compact(throughIndex: number): Promise<void> {
    this.positions.compact(throughIndex);
    // Recovery can start at the last file that has a write at or before `throughIndex + 1`, so older files can go.
    const kept = this.#segments.findLastIndex(({ firstIndex }) => firstIndex <= throughIndex + 1);
    for (const { number } of this.#segments.splice(0, Math.max(0, kept))) await this.#files.remove(segmentPath(number));
  }

  async close(): Promise<void> {
    await (await this.#next?.catch(() => null))?.close();
    await this.#current.close();
  }
}
