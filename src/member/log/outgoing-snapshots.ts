import { checksum } from '../../consensus/log-encoding/checksum.ts';
import { SnapshotSender } from '../../consensus/raft/snapshot-transfer.ts';
import type { NodeId, SnapshotMeta } from '../../consensus/raft/types.ts';
import type { SnapshotReader, Storage } from '../../consensus/storage/storage.ts';
import type { SnapshotAck } from '../../consensus/transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';

/** How many chunks, of about 256 KiB each, can be on their way to one follower. */
export const windowChunks = 8;
const maxStalls = 5;
const stallMs = 1_000;

interface Transfer {
  readonly reader: SnapshotReader;
  readonly meta: SnapshotMeta;
  readonly sender: SnapshotSender;
  readonly term: number;
}

/** Sends the leader's current snapshot to the followers that fell behind its log. */
export class OutgoingSnapshots {
  readonly #context: MemberContext;
  readonly #storage: Storage;
  readonly #transfers = new Map<NodeId, Transfer>();
  /** The followers that wait for a new snapshot. */
  readonly #waiting = new Set<NodeId>();
  /** Index of a snapshot that could not be read. */
  #unreadableIndex: number | null = null;
  #closed = false;

  constructor(context: MemberContext) {
    this.#context = context;
    this.#storage = context.facilities.storage;
  }

  /** The followers that receive the current snapshot now. */
  get receivers(): readonly NodeId[] {
    return [...this.#transfers.keys()];
  }

  get isSending(): boolean {
    return this.#transfers.size > 0;
  }

  /** Whether a follower waits for a new snapshot. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Whether a transfer could not read the current snapshot. */
  get isCurrentUnreadable(): boolean {
    return this.#unreadableIndex === this.#storage.currentSnapshot()?.meta.index;
  }

  /** Begins the transfers that waited for a new snapshot, and forgets the followers that no longer need one. */
  serveWaiting(): void {
    if (!this.hasWaiting) return;
    const { progress } = this.#context.raft.status();
    const peers = progress.filter(({ id, mode }) => mode === 'snapshot' && this.#waiting.has(id)).map(({ id }) => id);
    this.#waiting.clear();
    this.wanted(peers);
  }

  /** Begins to send the current snapshot to the followers that the Raft core names. */
  wanted(peers: readonly NodeId[]): void {
    const isContinuedByLog = this.#context.raft.termAt(this.#storage.currentSnapshot()?.meta.index ?? 0) !== null;
    for (const peer of peers) {
      if (!isContinuedByLog) {
        this.#waiting.add(peer);
        continue;
      }
      this.#waiting.delete(peer);
      const reader = this.#storage.openSnapshot();
      if (!reader) {
        // This should not happen, because a log that lacks entries begins at a snapshot. The Raft core probes the
        // follower again.
        this.#context.raft.snapshotFinished(peer, 'failed', 0);
        continue;
      }
      const { checksum: whole, chunkCount } = reader.snapshot;
      const { index, term } = reader.snapshot.meta;
      // The membership comes from the Raft core, because a snapshot from a backup has the members of the old cluster.
      const meta = { index, term, membership: this.#context.raft.membershipAt(index) };
      const sender = new SnapshotSender({
        identity: { index, term, checksum: whole },
        chunkCount,
        windowChunks,
        stallTicks: Math.ceil(stallMs / this.#context.settings.tickMs),
        maxStalls,
      });
      this.#endTransfer(peer);
      this.#transfers.set(peer, { reader, meta, sender, term: this.#context.standing.term });
      this.#context.facilities.logger.info({ peer, index, chunks: chunkCount }, 'sending a snapshot');
      this.#pump(peer);
    }
  }

  receiveAck(from: NodeId, ack: SnapshotAck): void {
    this.#transfers.get(from)?.sender.onAck(ack);
    this.#pump(from);
  }

  unreachable(peer: NodeId): void {
    // The acknowledged position stays: once the peer is back, the stalled transfer resumes there.
    this.#pump(peer);
  }

  tick(): void {
    for (const [peer, { sender }] of this.#transfers) {
      // Chunks that still wait for a slow link are not lost. Further copies would delay the next ones even more.
      if (this.#context.facilities.transport.queuedBytes(peer, 'snapshots') === 0) sender.tick();
      this.#pump(peer);
    }
  }

  #pump(peer: NodeId): void {
    const transfer = this.#transfers.get(peer);
    if (!transfer) return;
    if (transfer.term !== this.#context.standing.term) {
      this.#endTransfer(peer);
      return;
    }
    const { sender, reader } = transfer;
    for (let chunk = sender.takeNextChunk(); chunk !== null; chunk = sender.takeNextChunk()) {
      void this.#sendChunk(peer, transfer, chunk);
    }
    if (sender.outcome === 'sending') return;
    this.#endTransfer(peer);
    const { index } = reader.snapshot.meta;
    const outcome = sender.outcome === 'done' ? 'completed' : 'failed';
    this.#context.facilities.logger.info({ peer, index, outcome }, 'sent a snapshot');
    this.#context.raft.snapshotFinished(peer, outcome, index);
    this.#context.wake();
  }

  #endTransfer(peer: NodeId): void {
    this.#transfers.get(peer)?.reader.close();
    this.#transfers.delete(peer);
  }

  async #sendChunk(peer: NodeId, { reader, meta, term }: Transfer, chunkIndex: number): Promise<void> {
    const { chunkCount, sizeBytes, checksum: whole } = reader.snapshot;
    try {
      const data = await reader.chunk(chunkIndex);
      this.#context.send(peer, {
        type: 'snapshot-chunk',
        term,
        snapshot: meta,
        chunkCount,
        sizeBytes,
        checksum: whole,
        chunkIndex,
        chunkChecksum: checksum(data),
        data,
      });
    } catch (error) {
      if (!this.#closed) this.#unreadable(meta.index, error);
    }
  }

  /**
   * The state is in memory, so a new snapshot repairs the file. The transfer stalls, and the next one sends the new snapshot.
   * Stopping could cost the majority: a follower that needs a snapshot cannot replace this member.
   */
  #unreadable(index: number, error: unknown): void {
    if (this.#unreadableIndex === null) {
      this.#unreadableIndex = index;
      this.#context.facilities.logger.error(
        { index },
        'the snapshot cannot be read, so a new one is taken; check the disk',
      );
    }
    // A disk that damages one snapshot after another would keep the follower waiting for ever.
    if (index > this.#unreadableIndex) this.#context.fail(error);
  }

  close(): void {
    this.#closed = true;
    for (const peer of this.#transfers.keys()) this.#endTransfer(peer);
  }
}
