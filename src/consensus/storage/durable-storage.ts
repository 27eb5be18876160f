import { Sequence } from '../../shared/base/sequence.ts';
import { checksum } from '../log-encoding/checksum.ts';
import { initialMembership } from '../raft/membership.ts';
import type { Entry, Founder, HardState, LogWrite, Membership, NodeId, SnapshotMeta } from '../raft/types.ts';
import { damage, openFailure, writeFailure } from './failures.ts';
import type { Files } from './files.ts';
import { logFolder, snapshotFolder } from './folders.ts';
import type { LogPositions } from './log-positions.ts';
import { isBlank, recoverLog, segmentPath } from './log-recovery.ts';
import { createSegment, LogStore } from './log-store.ts';
import {
  decodeMember,
  levelFormat,
  type MemberRecord,
  memberPath,
  UnknownFormatError,
  writeMember,
} from './member-file.ts';
import { type Change, isRestored, listSnapshots, SnapshotFile, StagedSnapshot, snapshotPath } from './snapshot-file.ts';
import {
  type OpenedStorage,
  type SnapshotReader,
  type SnapshotWriter,
  type Storage,
  StorageDamagedError,
  type StorageFailedError,
  type StorageIdentity,
  type StoredSnapshot,
} from './storage.ts';
import { checkEntries, checkHardState } from './write-checks.ts';

/** The size of one file of the log. */
const defaultSegmentBytes = 16 * 1024 * 1024;

/** The open parts of a data directory that has been initialised for a member. */
interface Contents {
  member: MemberRecord;
  readonly log: LogStore;
  /** The current snapshot. `null` stands for the empty snapshot of a new cluster. */
  snapshot: SnapshotFile | null;
}

/**
 * Implements `Storage` with the file `member.json` and the folders `log` and `snapshots`
 * (docs/internals/architecture.md).
 */
export class DurableStorage implements Storage {
  readonly #files: Files;
  readonly #segmentBytes: number;
  #contents: Contents | null = null;
  /**
   * The new identity from `bypassDamage`. `found` moves the damaged data aside and initialises the directory with it.
   */
  #successor: { readonly identity: StorageIdentity; readonly membership: Membership } | null = null;
  #staged: StagedSnapshot | null = null;
  #stagedCount = 0;
  /** The changes of the current snapshot must never overlap. */
  readonly #snapshotChanges = new Sequence();
  #writing: Promise<unknown> = Promise.resolve();
  #failure: StorageFailedError | null = null;
  #closing: Promise<void> | null = null;

  constructor(files: Files, segmentBytes = defaultSegmentBytes) {
    this.#files = files;
    this.#segmentBytes = segmentBytes;
  }

  get backend(): string {
    return this.#files.backend;
  }

  async open(): Promise<OpenedStorage | null> {
    try {
      await this.#files.lock([logFolder, snapshotFolder]);
      const bytes = await this.#files.read(memberPath);
      if (bytes) return await this.#recover(decodeMember(bytes));
      await this.#refuseOtherData();
      return null;
    } catch (error) {
      // An error while closing must not hide why the directory could not be opened.
      await this.close().catch(() => {});
      throw openFailure(error, this.#files.place);
    }
  }

  async #refuseOtherData(): Promise<void> {
    if (await this.#files.read('CURRENT')) throw new UnknownFormatError(levelFormat);
    // Only two things are valid without `member.json`: the empty log of an interrupted `initialise`, and a backup.
    const first = await this.#files.read(segmentPath(1));
    const names = (await this.#files.list(logFolder)).map((name) => `${logFolder}/${name}`);
    const hasLog = names.some((name) => name !== segmentPath(1) && !name.endsWith('.new'));
    if (hasLog || (first && !isBlank(first)) || !(await listSnapshots(this.#files)).every(isRestored)) {
      throw new StorageDamagedError(`the file ${memberPath} is missing`);
    }
  }

  async #recover(member: MemberRecord): Promise<OpenedStorage> {
    if (member.condemned !== null) throw new StorageDamagedError(member.condemned);
    const seed = seedOf(member.identity);
    const listed = await listSnapshots(this.#files);
    const newest = listed[0] && (await SnapshotFile.open(this.#files, listed[0]));
    const compactedIndex = newest && isOwn(newest) ? newest.logStartIndex : 0;
    const recovered = await recoverLog(
      this.#files,
      seed,
      this.#segmentBytes,
      listed.find(isRestored),
      compactedIndex,
    ).catch((error) => {
      newest?.release();
      throw error;
    });
    const { positions, hardState } = recovered;
    const snapshot = await this.#findSnapshot(positions, newest);
    const firstIndex = (snapshot?.logStartIndex ?? 0) + 1;
    const unneeded = firstIndex - 1 - positions.start.index;
    if (unneeded < 0)
      throw new StorageDamagedError(`entries ${firstIndex} to ${positions.start.index} are missing from the log`);
    positions.compact(firstIndex - 1);
    const log = await LogStore.open(this.#files, seed, this.#segmentBytes, recovered);
    this.#contents = { member, log, snapshot };
    const current = snapshot && snapshotPath(snapshot.stored.meta);
    for (const path of (await listSnapshots(this.#files)).map(snapshotPath)) {
      if (path !== current) await this.#files.remove(path);
    }
    await this.#removeUnfinished();
    const { index, term, membership } = snapshot?.stored.meta ?? { index: 0, term: 0, membership: member.membership };
    // A backup (term 0) lists the members of the old cluster, so the membership comes from `member.json` instead.
    const meta = { index, term, membership: term === 0 ? member.membership : membership };
    return {
      identity: member.identity,
      restored: { hardState, snapshot: meta, logStart: positions.start, entries: recovered.entries.slice(unneeded) },
      snapshot: snapshot?.stored ?? null,
      founders: member.founders,
      displacedBy: member.displacedBy ?? [],
      ...(member.generation ? { generation: member.generation } : {}),
    };
  }

  /**
   * Opens the newest snapshot that ends at a position in the log. A snapshot that was received but never installed does
   * not match the log, and is skipped.
   */
  async #findSnapshot(log: LogPositions, newest?: SnapshotFile): Promise<SnapshotFile | null> {
    for (const [at, position] of (await listSnapshots(this.#files)).entries()) {
      const snapshot = at === 0 && newest ? newest : await SnapshotFile.open(this.#files, position);
      if (log.contains(position)) return snapshot;
      snapshot.release();
      // If the member's own snapshot is ahead of the log, the log has lost its end.
      if (position.index > log.last.index && isOwn(snapshot)) {
        throw new StorageDamagedError(
          `the log ends at entry ${log.last.index}, but this member took a snapshot at entry ${position.index}`,
        );
      }
    }
    return null;
  }

  async #removeUnfinished(): Promise<void> {
    for (const folder of ['.', logFolder, snapshotFolder]) {
      for (const name of await this.#files.list(folder)) {
        if (name.endsWith('.new')) await this.#files.remove(`${folder}/${name}`);
      }
    }
  }

  async initialise(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage> {
    if (this.#contents) throw new Error(`${this.#files.place} already holds the data of a member.`);
    const member: MemberRecord = { identity, membership, founders: [], condemned: null };
    return this.#change(async () => {
      await (await createSegment(this.#files, 1, this.#segmentBytes)).close();
      await writeMember(this.#files, member);
      return this.#recover(member);
    });
  }

  async bypassDamage(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage> {
    await this.close().catch(() => {});
    this.#closing = null;
    this.#contents = null;
    await this.#files.lock([logFolder, snapshotFolder]);
    this.#successor = { identity, membership };
    const start = { index: 0, term: 0 };
    const hardState = { term: 0, votedFor: null, commitIndex: 0 };
    const restored = { hardState, snapshot: { ...start, membership }, logStart: start, entries: [] };
    return { identity, restored, snapshot: null, founders: [], displacedBy: [] };
  }

  /**
   * Moves the member's files to the folder `target`. The order makes a crash harmless: `member.json` goes first, so the
   * rest cannot be opened, and the log goes last, because snapshots without a log could pass for a backup.
   */
  async #setAside(target: string): Promise<void> {
    const paths: string[] = (await this.#files.list('.')).filter((name) => name === memberPath);
    for (const folder of [snapshotFolder, logFolder]) {
      paths.push(...(await this.#files.list(folder)).map((name) => `${folder}/${name}`));
    }
    for (const path of paths) await this.#files.rename(path, `${target}/${path}`);
  }

  async found(founders: readonly Founder[], generation = 0): Promise<void> {
    if (this.#successor) {
      const { identity, membership } = this.#successor;
      this.#successor = null;
      await this.#change(() => this.#setAside(`damaged-${identity.incarnation.slice(0, 8)}`));
      await this.initialise(identity, membership);
    }
    const { member: stored, log } = this.#current();
    const member = generation > 0 ? { ...stored, generation } : stored;
    if (log.positions.last.term > 0) throw new Error('Only an empty log can get founders.');
    const membership = initialMembership(founders.map(({ id }) => id));
    await this.#replaceMember({ ...member, membership, founders });
  }

  async displace(displacedBy: readonly NodeId[]): Promise<void> {
    await this.#replaceMember({ ...this.#current().member, displacedBy });
  }

  async condemn(reason: string): Promise<StorageDamagedError> {
    await this.#replaceMember({ ...this.#current().member, condemned: reason });
    return damage(new StorageDamagedError(reason), this.#files.place);
  }

  async #replaceMember(member: MemberRecord): Promise<void> {
    await this.#change(() => writeMember(this.#files, member));
    this.#current().member = member;
  }

  async write({ hardState, entries, snapshot }: Pick<LogWrite, 'hardState' | 'entries' | 'snapshot'>): Promise<void> {
    if (snapshot && entries.length > 0) throw new RangeError('A write that installs a snapshot has no entries.');
    const written = snapshot ? this.#install(snapshot, hardState) : this.#append(hardState, entries);
    this.#writing = written.catch(() => {});
    return written;
  }

  async #append(hardState: HardState | null, entries: readonly Entry[]): Promise<void> {
    const { log } = this.#current();
    const { last } = log.positions;
    const [first] = entries;
    if (!first && !hardState) return;
    const { term, votedFor, commitIndex } = hardState ?? log.hardState;
    const next = { term, votedFor, commitIndex: Math.min(commitIndex, entries.at(-1)?.index ?? last.index) };
    checkHardState(log.hardState, next);
    checkEntries(log.positions, this.#committedIndex, next.term, entries);
    const before = first ? log.positions.at(first.index - 1) : last;
    await this.#change(() => log.write({ hardState: next, before, entries }));
  }

  async #install({ index, term }: SnapshotMeta, hardState: HardState | null): Promise<void> {
    const staged = this.#takeStaged((each) => each.meta.index === index && each.meta.term === term);
    await this.#snapshotChanges.run(async () => {
      const { log } = this.#current();
      // The commit index is limited to the snapshot, because a value past the stored log would look like lost entries.
      const next = { ...(hardState ?? log.hardState), commitIndex: index };
      await this.#checked(staged, () => {
        if (index <= this.#committedIndex) {
          throw new RangeError(`A snapshot at ${index} would undo what is committed up to ${this.#committedIndex}.`);
        }
        if (term > next.term) throw new RangeError(`A snapshot of term ${term} is past the stored term ${next.term}.`);
        checkHardState(log.hardState, next);
      });
      await this.#change(async () => {
        const snapshot = await staged.finish(index);
        await log.write({ hardState: next, before: { index, term }, entries: [] });
        await this.#replaceSnapshot(snapshot);
      });
    });
  }

  async stageSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    await this.#staged?.abort();
    const change: Change = (work) => this.#change(work);
    this.#staged = await this.#change(() => StagedSnapshot.create(this.#files, change, meta, ++this.#stagedCount));
    return this.#staged;
  }

  /**
   * Takes over the staged snapshot. It then accepts no more chunks, and staging another snapshot does not discard it.
   */
  #takeStaged(isWanted: (staged: StagedSnapshot) => boolean): StagedSnapshot {
    const staged = this.#staged;
    if (!staged?.isOpen || !isWanted(staged)) throw new Error('This snapshot is not the one staged last.');
    this.#staged = null;
    staged.close();
    return staged;
  }

  async #checked(staged: StagedSnapshot, check: () => void): Promise<void> {
    try {
      check();
    } catch (error) {
      await this.#change(() => staged.discard());
      throw error;
    }
  }

  async commitSnapshot(writer: SnapshotWriter, compactThroughIndex: number): Promise<StoredSnapshot> {
    this.#ensureUsable();
    const staged = this.#takeStaged((each) => each === writer);
    return this.#snapshotChanges.run(async () => {
      await this.#checked(staged, () => this.#checkCommit(staged.meta, compactThroughIndex));
      return this.#change(async () => {
        const snapshot = await staged.finish(compactThroughIndex);
        await this.#replaceSnapshot(snapshot);
        return snapshot.stored;
      });
    });
  }

  /**
   * @throws RangeError if the snapshot does not match the log, or is not newer than the current one (stale snapshot)
   */
  #checkCommit({ index, term }: SnapshotMeta, compactThroughIndex: number): void {
    const { log, snapshot } = this.#current();
    const currentIndex = snapshot?.stored.meta.index ?? 0;
    if (index <= currentIndex) {
      throw new RangeError(`A snapshot at ${index} is older than the current one at ${currentIndex}.`);
    }
    if (!log.positions.contains({ index, term })) {
      throw new RangeError(`The log holds no entry ${index} of term ${term}, where the snapshot would end.`);
    }
    if (compactThroughIndex > index || compactThroughIndex < log.positions.start.index) {
      throw new RangeError(`A snapshot at ${index} cannot compact the log through ${compactThroughIndex}.`);
    }
  }

  /**
   * Switches to `snapshot`, and deletes the old snapshot and log files. Whatever a crash leaves behind is deleted
   * later.
   */
  async #replaceSnapshot(snapshot: SnapshotFile): Promise<void> {
    const contents = this.#current();
    const before = contents.snapshot;
    contents.snapshot = snapshot;
    before?.release();
    await before?.remove();
    await contents.log.compact(snapshot.logStartIndex);
  }

  currentSnapshot(): StoredSnapshot | null {
    return this.#contents?.snapshot?.stored ?? null;
  }

  openSnapshot(): SnapshotReader | null {
    return this.#contents?.snapshot?.reader() ?? null;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const unfinished = this.#staged?.isOpen ? this.#staged.discard() : null;
    await Promise.allSettled([this.#writing, this.#snapshotChanges.ended, unfinished]);
    this.#contents?.snapshot?.release();
    await this.#contents?.log.close();
    // On a full disk, an unfinished file can take all the space that the next start needs.
    if (this.#failure) await this.#removeUnfinished().catch(() => {});
    await this.#files.unlock();
  }

  #current(): Contents {
    if (!this.#contents)
      throw new Error('This storage holds no member yet: open it, and initialise it if it is empty.');
    return this.#contents;
  }

  /** The highest index known to be committed. The snapshot can be ahead of the commit index, which is stored lazily. */
  get #committedIndex(): number {
    return Math.max(this.#current().log.hardState.commitIndex, this.currentSnapshot()?.meta.index ?? 0);
  }

  #ensureUsable(): void {
    if (this.#failure) throw this.#failure;
  }

  /**
   * Runs work that changes files. After the first failure, all later and all concurrent changes fail with the same
   * error.
   */
  async #change<T>(work: () => Promise<T>): Promise<T> {
    this.#ensureUsable();
    try {
      const result = await work();
      this.#ensureUsable();
      return result;
    } catch (error) {
      this.#failure ??= writeFailure(error, this.#files.place);
      throw this.#failure;
    }
  }
}

/** Only the member's own snapshots keep earlier entries. */
const isOwn = ({ logStartIndex, stored }: SnapshotFile) => logStartIndex < stored.meta.index;

/** The log's checksums are seeded with the directory's incarnation, so files of another data directory fail them. */
export const seedOf = ({ incarnation }: StorageIdentity): number => checksum(Buffer.from(incarnation));
