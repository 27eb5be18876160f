import type { Founder, LogWrite, Membership, NodeId, SnapshotMeta } from '../../src/consensus/raft/types.ts';
import type {
  OpenedStorage,
  SnapshotReader,
  SnapshotWriter,
  Storage,
  StorageDamagedError,
  StorageIdentity,
  StoredSnapshot,
} from '../../src/consensus/storage/storage.ts';

export interface StorageObserver {
  opened(opened: OpenedStorage): void;
  writeBegun(write: Pick<LogWrite, 'hardState' | 'entries' | 'snapshot'>): void;
  writeCompleted(): void;
  compacting(throughIndex: number): void;
}

/** The production storage, with somebody who watches what is stored. */
export class ObservedStorage implements Storage {
  readonly #storage: Storage;
  readonly #observer: StorageObserver;

  constructor(storage: Storage, observer: StorageObserver) {
    this.#storage = storage;
    this.#observer = observer;
  }

  get backend(): string {
    return this.#storage.backend;
  }

  async open(): Promise<OpenedStorage | null> {
    const opened = await this.#storage.open();
    if (opened) this.#observer.opened(opened);
    return opened;
  }

  async initialise(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage> {
    const opened = await this.#storage.initialise(identity, membership);
    this.#observer.opened(opened);
    return opened;
  }

  bypassDamage(identity: StorageIdentity, membership: Membership): Promise<OpenedStorage> {
    return this.#storage.bypassDamage(identity, membership);
  }

  async write(write: Pick<LogWrite, 'hardState' | 'entries' | 'snapshot'>): Promise<void> {
    this.#observer.writeBegun(write);
    await this.#storage.write(write);
    this.#observer.writeCompleted();
  }

  stageSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    return this.#storage.stageSnapshot(meta);
  }

  commitSnapshot(writer: SnapshotWriter, compactThroughIndex: number): Promise<StoredSnapshot> {
    this.#observer.compacting(compactThroughIndex);
    return this.#storage.commitSnapshot(writer, compactThroughIndex);
  }

  currentSnapshot(): StoredSnapshot | null {
    return this.#storage.currentSnapshot();
  }

  openSnapshot(): SnapshotReader | null {
    return this.#storage.openSnapshot();
  }

  found(founders: readonly Founder[], generation?: number): Promise<void> {
    return this.#storage.found(founders, generation);
  }

  displace(members: readonly NodeId[]): Promise<void> {
    return this.#storage.displace(members);
  }

  condemn(reason: string): Promise<StorageDamagedError> {
    return this.#storage.condemn(reason);
  }

  close(): Promise<void> {
    return this.#storage.close();
  }
}
