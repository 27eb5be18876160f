import type { Founder, LogWrite, Membership, NodeId, RestoredState, SnapshotMeta } from '../raft/types.ts';

/** Whose data this is. Written once, when a data directory is made; never changes. */
export interface StorageIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** Made at random with the directory: tells a member from one that came back under its name with an empty disk. */
  readonly incarnation: string;
  /** As `Founder.migratedIndex`. */
  readonly migratedIndex?: number | undefined;
}

/** A snapshot that is complete, verified and durable. */
export interface StoredSnapshot {
  readonly meta: SnapshotMeta;
  readonly chunkCount: number;
  readonly sizeBytes: number;
  /** CRC32C over all the chunks' bytes, in order. */
  readonly checksum: number;
}

export interface OpenedStorage {
  readonly identity: StorageIdentity;
  readonly restored: RestoredState;
  /** `null` for the empty snapshot (index 0), which has no bytes. */
  readonly snapshot: StoredSnapshot | null;
  /** The members of the cluster that this data belongs to, sorted by id; empty until it belongs to one. */
  readonly founders: readonly Founder[];
  /** Other members of the cluster that continues in place of this one; empty while this one may serve clients. */
  readonly displacedBy: readonly NodeId[];
  /** As stored by `found`; 0 if absent. */
  readonly generation?: number | undefined;
  /** What is wrong with the data that `bypassDamage` has left in the directory. */
  readonly damage?: string | undefined;
}

/** Collects one snapshot, chunk by chunk. Nothing of it is visible before it is committed or installed. */
export interface SnapshotWriter {
  append(chunk: Uint8Array): Promise<void>;
  /** Chunks staged so far. */
  readonly chunkCount: number;
  readonly sizeBytes: number;
  /** CRC32C of all the bytes staged so far. */
  readonly checksum: number;
  /** Drops everything that was staged. */
  abort(): Promise<void>;
}

/** Reads one snapshot, also after a newer one has replaced it. */
export interface SnapshotReader {
  readonly snapshot: StoredSnapshot;
  /** Verified. @throws StorageDamagedError; RangeError if there is no such chunk */
  chunk(index: number): Promise<Uint8Array>;
  /** Until then, the file takes space on the disk. */
  close(): void;
}

/**
 * Where the term, the vote, the log and the snapshots last.
 *
 * One failed write poisons the store: the failure and everything after it rejects with `StorageFailedError`, and the
 * process is expected to end. Nothing is retried on a store that failed.
 */
export interface Storage {
  /** `disk` or `memory`, for people and metrics. */
  readonly backend: string;

  /**
   * Takes the lock and reads and verifies everything. `null` for an empty directory.
   * @throws StorageLockedError another process holds the directory
   * @throws StorageDamagedError something is missing, altered, or of an unknown format; names what and where
   */
  open(): Promise<OpenedStorage | null>;

  /** Makes a new, empty log: term 0, no vote, the empty snapshot with the initial membership. Synced. */
  initialise(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage>;

  /**
   * Continues as if the damaged directory were new, and changes no file. `found` then moves the files to a folder `damaged-…`. So
   * they stay in place until a cluster has added the new identity, which proves that it works without them.
   */
  bypassDamage(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage>;

  /**
   * Makes one write durable, as a whole or not at all: hard state and entries. With a `snapshot`, which must be the one staged
   * last with `stageSnapshot`, this snapshot becomes current, and the log continues after it.
   * Never called again before the last call has settled.
   */
  write(write: Pick<LogWrite, 'hardState' | 'entries' | 'snapshot'>): Promise<void>;

  /** Begins a snapshot, own or received; a snapshot staged earlier is dropped. */
  stageSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter>;

  /**
   * Makes the staged snapshot, taken by this member at an applied index, the current one, and forgets the entries up
   * to and including `compactThroughIndex` (at most the snapshot's index). May run while a `write` does.
   */
  commitSnapshot(writer: SnapshotWriter, compactThroughIndex: number): Promise<StoredSnapshot>;

  /** The current snapshot; `null` while it is the empty one. */
  currentSnapshot(): StoredSnapshot | null;

  /** Opens the current snapshot; `null` while it is the empty one. */
  openSnapshot(): SnapshotReader | null;

  /** Stores the founders, who become the voters of the empty log. Synced. To be called once, before anything is written. */
  found(founders: readonly Founder[], generation?: number): Promise<void>;

  /** Remembers that another cluster continues in place of this one. Synced. @param members of the other cluster */
  displace(members: readonly NodeId[]): Promise<void>;

  /**
   * Marks the data as incomplete, so that `open` fails from now on. Synced.
   * @returns the error that tells the operator what to do
   */
  condemn(reason: string): Promise<StorageDamagedError>;

  close(): Promise<void>;
}

/** Something on disk is missing, altered or of an unknown format. The member must not vote with it. */
export class StorageDamagedError extends Error {
  override readonly name = 'StorageDamagedError';
}

/** Another process uses the data directory. */
export class StorageLockedError extends Error {
  override readonly name = 'StorageLockedError';
}

/** A write failed, now or earlier; this store takes no more of them. */
export class StorageFailedError extends Error {
  override readonly name = 'StorageFailedError';
}
