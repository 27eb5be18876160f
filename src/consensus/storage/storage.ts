import type { Founder, LogWrite, Membership, NodeId, RestoredState, SnapshotMeta } from '../raft/types.ts';

/** Identifies the owner of a data directory. It is written when the directory is created, and never changes. */
export interface StorageIdentity {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /**
   * A random id of this directory. It distinguishes the member from one that returns with the same name and an empty
   * disk.
   */
  readonly incarnation: string;
  /** The last index of the data that was migrated from an earlier release (`Founder.migratedIndex`). */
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
  /** The current snapshot; `null` for the empty snapshot (index 0), which has no bytes. */
  readonly snapshot: StoredSnapshot | null;
  /** The members of the cluster that this data belongs to, sorted by id; empty until it belongs to one. */
  readonly founders: readonly Founder[];
  /**
   * The members of another cluster that has replaced this cluster. While the list is not empty, this member must not
   * serve clients.
   */
  readonly displacedBy: readonly NodeId[];
  /** The generation of this data directory, as passed to `found`; 0 if absent. */
  readonly generation?: number | undefined;
  /** What is wrong with the data that `bypassDamage` has left in the directory. */
  readonly damage?: string | undefined;
}

/** Writes one snapshot, chunk by chunk. The snapshot is not visible until it is committed or installed. */
export interface SnapshotWriter {
  append(chunk: Uint8Array): Promise<void>;
  readonly chunkCount: number;
  readonly sizeBytes: number;
  /** CRC32C of all the bytes staged so far. */
  readonly checksum: number;
  /** Drops everything that was staged. */
  abort(): Promise<void>;
}

/** Reads one snapshot, even after a newer one has replaced it. */
export interface SnapshotReader {
  readonly snapshot: StoredSnapshot;
  /**
   * Reads a chunk and verifies its checksum.
   * @throws StorageDamagedError; RangeError if there is no such chunk
   */
  chunk(index: number): Promise<Uint8Array>;
  /** Releases the snapshot. A replaced snapshot takes disk space until all its readers are closed. */
  close(): void;
}

/**
 * Stores the term, the vote, the log and the snapshots durably.
 *
 * One failed write poisons the store: the failure and everything after it rejects with `StorageFailedError`, and the
 * process is expected to end. Nothing is retried on a store that failed.
 */
export interface Storage {
  /** The kind of storage, `disk` or `memory`. It is shown to operators and in metrics. */
  readonly backend: string;

  /**
   * Takes the lock, then reads and verifies all data. Returns `null` for an empty directory.
   * @throws StorageLockedError if another process has locked the directory
   * @throws StorageDamagedError if data is missing, altered, or of an unknown format. The error says what and where.
   */
  open(): Promise<OpenedStorage | null>;

  /** Creates and syncs an empty log: term 0, no vote, and the empty snapshot with the initial membership. */
  initialise(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage>;

  /**
   * Continues as if the damaged directory were empty, without changing a file. `found` later moves the files to a
   * folder `damaged-…`. So the files stay in place until a cluster has added the new identity, which proves that the
   * cluster works without them.
   */
  bypassDamage(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage>;

  /**
   * Stores the hard state and the entries durably and atomically. A `snapshot` must be the latest from `stageSnapshot`:
   * it becomes the current snapshot, and the log continues after it. Do not call this again until the previous call has
   * settled.
   */
  write(write: Pick<LogWrite, 'hardState' | 'entries' | 'snapshot'>): Promise<void>;

  /** Begins to write a snapshot that this member takes or receives. Any snapshot that was staged earlier is dropped. */
  stageSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter>;

  /**
   * Makes a staged snapshot of this member's own state the current snapshot, and drops the entries up to and including
   * `compactThroughIndex`, which must not exceed the snapshot's index. This may run concurrently with `write`.
   */
  commitSnapshot(writer: SnapshotWriter, compactThroughIndex: number): Promise<StoredSnapshot>;

  /** Returns `null` until the first snapshot is stored. */
  currentSnapshot(): StoredSnapshot | null;

  /** Opens the current snapshot for reading. Returns `null` until the first snapshot is stored. */
  openSnapshot(): SnapshotReader | null;

  /** Durably stores the founders, who become the voters of the empty log. Call this once, before the first `write`. */
  found(founders: readonly Founder[], generation?: number): Promise<void>;

  /**
   * Durably records that another cluster has replaced this cluster.
   * @param members the members of the other cluster
   */
  displace(members: readonly NodeId[]): Promise<void>;

  /**
   * Durably marks the data as incomplete, so that `open` fails from now on.
   * @returns the error that tells the operator what to do
   */
  condemn(reason: string): Promise<StorageDamagedError>;

  /** Resolves when no file is open any more. Readers of snapshots cannot be used afterwards. */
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

/** This write or an earlier write failed. The store accepts no more writes. */
export class StorageFailedError extends Error {
  override readonly name = 'StorageFailedError';
}
