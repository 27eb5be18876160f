import { checksum } from '../../consensus/log-encoding/checksum.ts';
import { type ChunkVerdict, SnapshotReceiver } from '../../consensus/raft/snapshot-transfer.ts';
import type { NodeId } from '../../consensus/raft/types.ts';
import type { SnapshotWriter, Storage } from '../../consensus/storage/storage.ts';
import type { SnapshotChunk } from '../../consensus/transport/transport.ts';
import { delay } from '../../shared/base/clock.ts';
import { UnsupportedLevelError } from '../../state/registry/levels.ts';
import { CaptureDecoder } from '../../state/registry/snapshot.ts';
import type { MemberContext } from '../context/member-context.ts';
import { windowChunks } from './outgoing-snapshots.ts';
import type { SnapshotRoom } from './snapshot-room.ts';

interface Reception {
  readonly from: NodeId;
  readonly index: number;
  readonly writer: SnapshotWriter;
  readonly decoder: CaptureDecoder;
}

/** Receives the leader's snapshot, checks its chunks, and stages them until the Raft core installs the snapshot. */
export class IncomingSnapshot {
  readonly #context: MemberContext;
  readonly #storage: Storage;
  readonly #room: SnapshotRoom;
  readonly #enqueue: (work: () => Promise<void>) => void;
  readonly #receiver = new SnapshotReceiver(checksum);
  #reception: Reception | null = null;
  /** The writer of the latest reception. If the transfer was interrupted, its file still takes space. */
  #received: SnapshotWriter | null = null;
  #waitingChunks = 0;
  #closed = false;

  /** @param enqueue runs work on the staged snapshot, one piece after another */
  constructor(context: MemberContext, room: SnapshotRoom, enqueue: (work: () => Promise<void>) => void) {
    this.#context = context;
    this.#storage = context.facilities.storage;
    this.#room = room;
    this.#enqueue = enqueue;
  }

  /** An interrupted transfer ends when the log has passed its snapshot, or another member leads. */
  isReceiving(): boolean {
    if (this.#reception && this.#isObsolete(this.#reception)) this.#reception = null;
    return this.#reception !== null;
  }

  #isObsolete({ from, index }: Reception): boolean {
    return index <= this.#context.raft.status().commitIndex || !this.#mayLead(from);
  }

  /**
   * On a slow link, heartbeats wait behind the chunks, so this member may know no leader for a while. If the majority
   * depends on this member, the leader can step down several times. Below about 32 KB/s, this member may never
   * catch up.
   */
  #mayLead(peer: NodeId): boolean {
    return (this.#context.raft.standing().leaderId ?? peer) === peer;
  }

  receiveChunk(from: NodeId, chunk: SnapshotChunk): void {
    // While the disk hangs, the leader sends the same chunks again and again.
    if (this.#waitingChunks >= 2 * windowChunks) return;
    this.#waitingChunks++;
    // A leader sends a snapshot only to a member that has responded in its term.
    const isOfLeader = chunk.term === this.#context.raft.standing().term && this.#mayLead(from);
    this.#enqueue(() => {
      this.#waitingChunks--;
      return this.#receive(from, chunk, isOfLeader);
    });
  }

  async #receive(from: NodeId, chunk: SnapshotChunk, isOfLeader: boolean): Promise<void> {
    const { raft } = this.#context;
    // Without a response, the transfer stalls and is repeated. After a rejection, the leader would repeat it at once.
    if (isOfLeader && this.#lacksRoomFor(chunk)) return this.discard();
    const verdict: ChunkVerdict = isOfLeader
      ? this.#receiver.receive(chunk, raft.status().commitIndex)
      : { action: 'refuse', reason: 'old' };
    const answer = (nextChunkIndex: number, rejected: boolean) =>
      this.#context.send(from, {
        type: 'snapshot-ack',
        term: chunk.term,
        snapshotIndex: chunk.snapshot.index,
        snapshotTerm: chunk.snapshot.term,
        checksum: chunk.checksum,
        chunkIndex: chunk.chunkIndex,
        nextChunkIndex,
        rejected,
      });
    if (verdict.action === 'refuse') {
      // The chunk may belong to another transfer than the one in progress, which goes on.
      answer(0, true);
      return;
    }
    if (verdict.action === 'acknowledge') {
      answer(verdict.nextChunkIndex, false);
      return;
    }
    if (verdict.startsOver) {
      const writer = await this.#storage.stageSnapshot(chunk.snapshot);
      const decoder = new CaptureDecoder(this.#context.settings.featureLevel);
      this.#reception = { from, index: chunk.snapshot.index, writer, decoder };
      this.#received = writer;
    }
    const reception = this.#reception;
    if (!reception) {
      this.#receiver.reset();
      return;
    }
    if (!(await this.#isReadable(reception, chunk.data, verdict.completes))) {
      this.#receiver.reset();
      this.#reception = null;
      answer(0, true);
      return;
    }
    await reception.writer.append(chunk.data);
    answer(verdict.nextChunkIndex, false);
    if (!verdict.completes) return;
    this.#reception = null;
    const { nodeId } = this.#context.settings;
    raft.step({ type: 'snapshot-received', from, to: nodeId, term: chunk.term, snapshot: chunk.snapshot });
    this.#context.wake();
    // The staged chunks become the current snapshot with the Raft core's next write. No other snapshot may be staged
    // before that.
    await this.#installed(chunk.snapshot.index);
  }

  #lacksRoomFor({ snapshot: { index }, sizeBytes }: SnapshotChunk): boolean {
    const isNew = index !== this.#reception?.index && index > this.#context.raft.status().commitIndex;
    return isNew && !this.#room.admits(sizeBytes);
  }

  async discard(): Promise<void> {
    this.#receiver.reset();
    this.#reception = null;
    await this.#received?.abort();
  }

  /** A snapshot replaces the data of this member. With one that it cannot read, it could never start again. */
  async #isReadable({ from, index, decoder, writer }: Reception, data: Uint8Array, isLast: boolean): Promise<boolean> {
    try {
      await this.#context.scheduler.inSlices(decoder.pushing(data));
      if (isLast && decoder.finish().header.appliedIndex !== index) throw new Error('The snapshot has another index.');
      return true;
    } catch (error) {
      await writer.abort();
      // The leader's snapshot is from a later release. This member stops, and its error asks for an upgrade.
      if (error instanceof UnsupportedLevelError && from === this.#context.raft.standing().leaderId) throw error;
      this.#context.dropped(from, (error as Error).message);
      return false;
    }
  }

  /**
   * Waits until the Raft core has written the received snapshot. It returns at once if the core has ignored the
   * snapshot, because the leader's term has ended or another snapshot is being restored. The leader then sends again
   * what this member needs.
   */
  async #installed(index: number): Promise<void> {
    const { clock } = this.#context.facilities;
    while (!this.#closed && (this.#storage.currentSnapshot()?.meta.index ?? 0) < index && this.#isInstalling(index)) {
      await delay(clock, this.#context.settings.tickMs);
    }
  }

  #isInstalling(index: number): boolean {
    const { snapshotIndex, appliedIndex } = this.#context.raft.status();
    return snapshotIndex >= index && appliedIndex < index;
  }

  close(): void {
    this.#closed = true;
  }
}
