import { initialMembership } from '../../../../src/consensus/raft/membership.ts';
import type {
  Entry,
  HardState,
  LogWrite,
  NodeId,
  RaftConfig,
  RaftCore,
  RaftMessage,
  Ready,
  SnapshotMeta,
  SnapshotReceived,
} from '../../../../src/consensus/raft/types.ts';
import { ComparableRaft, fingerprintOf } from './fingerprint.ts';

export const ids: readonly NodeId[] = ['a', 'b', 'c'];

/**
 * A `fast` disk completes each write at once. On the other disks, the end of a write is an event of its own. A follower
 * runs ahead of a `slow` disk, and waits for an `awaited` disk.
 */
export type DiskKind = 'fast' | 'slow' | 'awaited';

/** With `resign`, a leader steps down because it has not heard from a majority. */
export type Action = 'propose' | 'read' | 'heartbeat' | 'resign' | 'timeout' | 'crash' | 'snapshot' | 'evict';
export type Message = RaftMessage | SnapshotReceived;
export type Input =
  | { readonly kind: Action | 'store' }
  | { readonly kind: 'receive'; readonly message: Message }
  | { readonly kind: 'report'; readonly from: NodeId; readonly index: number };

export interface Output {
  readonly messages: Message[];
  readIndex: number | null;
}

/** A log from index 1 on, with one digit for the term of each entry. An index and a term identify an entry. */
export type Terms = string;

/** What the rest of the search knows about a member. */
export interface Facts {
  readonly id: NodeId;
  readonly applied: Terms;
  readonly stored: Terms;
  readonly ledTerm: number | null;
  /** The index up to which the member tells its peers that it has applied and stored the log. */
  readonly reportedIndex: number;
}

/** The core passes a snapshot's description on unchanged, so the description can carry the contents. */
interface Snapshot extends SnapshotMeta {
  readonly terms: Terms;
}

interface Disk {
  readonly hardState: HardState;
  readonly snapshot: Snapshot;
  readonly entries: readonly Entry[];
}

const payload = new Uint8Array(1);
const membership = initialMembership(ids);

/**
 * With these timers, the time that has passed never matters. Each tick is a timeout, each write counts as slow but never
 * as stalled, and no follower defends its leader against a candidate.
 */
const timers = { electionTicks: 0, heartbeatTicks: -1, vouchTicks: -1, writeStallTicks: Number.POSITIVE_INFINITY };

/** Drives a real Raft core, with a disk and a state machine that only records what it applies. */
export class Member {
  readonly #config: RaftConfig & { electionTicks: number };
  readonly #diskKind: DiskKind;
  #disk: Disk = {
    hardState: { term: 0, votedFor: null, commitIndex: 0 },
    snapshot: { index: 0, term: 0, membership, terms: '' },
    entries: [],
  };
  #core: RaftCore;
  #write: LogWrite | null = null;
  #applied: Terms = '';
  #nowTick = 0;

  constructor(id: NodeId, diskKind: DiskKind) {
    this.#diskKind = diskKind;
    this.#config = {
      id,
      isAlone: false,
      ...timers,
      maxBytesPerAppend: 9,
      maxBytesPerApply: 9,
      maxInflightAppends: 4,
      maxInflightBytes: 99,
      maxUncommittedBytes: 99,
      maxUnsyncedBytes: diskKind === 'slow' ? Number.POSITIVE_INFINITY : 0,
      randomInteger: () => 0,
      openTerm: () => payload,
      seal: (entries) => entries,
      dropped: (from, reason) => {
        throw new Error(`a message of ${from} is dropped: ${reason}`);
      },
    };
    this.#core = this.#start();
  }

  fingerprint(): string {
    const state = [this.#config.id, this.#core, this.#disk, this.#write, this.#applied];
    return fingerprintOf(state, this.#nowTick, [this.#config, membership, payload]);
  }

  facts(): Facts {
    const { id, role, term, appliedIndex, stableIndex } = this.#core.status();
    const ledTerm = role === 'leader' ? term : null;
    return {
      id,
      applied: this.#applied,
      stored: this.#stored,
      ledTerm,
      reportedIndex: Math.min(appliedIndex, stableIndex),
    };
  }

  /**
   * Returns `null` if the input is impossible in this state.
   * @throws Error if the core stops, or does something that its disk contradicts
   */
  handle(input: Input): Output | null {
    if (!this.#take(input)) return null;
    const output: Output = { messages: [], readIndex: null };
    while (this.#core.hasReady()) this.#process(this.#core.takeReady(), output);
    return output;
  }

  get #stored(): Terms {
    return this.#disk.snapshot.terms + this.#disk.entries.map(({ term }) => term).join('');
  }

  #start(): RaftCore {
    const { index, term, terms } = this.#disk.snapshot;
    this.#write = null;
    this.#applied = terms;
    this.#nowTick = 0;
    return new ComparableRaft(this.#config, { ...this.#disk, logStart: { index, term } });
  }

  #take(input: Input): boolean {
    switch (input.kind) {
      case 'propose':
        return this.#core.propose([payload]).ok;
      case 'heartbeat':
      case 'resign':
      case 'timeout':
        return this.#tick(input.kind);
      case 'snapshot':
        return this.#takeSnapshot();
      case 'store':
        return this.#completeWrite();
      case 'read':
        this.#core.readIndex(1);
        return true;
      case 'crash':
        this.#core = this.#start();
        return true;
      case 'evict':
        this.#core.evict(this.#applied.length);
        return true;
      case 'receive':
        this.#core.step(input.message);
        return true;
      case 'report':
        this.#core.reportApplied(input.from, input.index);
        return true;
    }
  }

  #tick(purpose: 'heartbeat' | 'resign' | 'timeout'): boolean {
    const leads = this.#core.standing().role === 'leader';
    if (leads === (purpose === 'timeout')) return false;
    // A leader sends a heartbeat only in a tick in which its election timeout has not expired.
    if (purpose === 'heartbeat') this.#config.electionTicks = Number.POSITIVE_INFINITY;
    this.#nowTick++;
    this.#core.tick();
    this.#config.electionTicks = timers.electionTicks;
    if ((this.#core.standing().role === 'leader') !== (purpose === 'heartbeat'))
      throw new Error(`a tick did not cause the event "${purpose}". Adapt the timers of the search to the core`);
    return true;
  }

  #takeSnapshot(): boolean {
    const index = this.#applied.length;
    const term = this.#core.termAt(index);
    const { stableIndex, snapshotIndex } = this.#core.status();
    if (term === null || index <= snapshotIndex || index > stableIndex) return false;
    if (!this.#stored.startsWith(this.#applied)) throw new Error('a snapshot is ahead of the stored log');
    const snapshot = { index, term, membership, terms: this.#applied };
    this.#disk = { ...this.#disk, snapshot, entries: this.#disk.entries.filter((entry) => entry.index > index) };
    this.#core.compact(snapshot, index);
    return true;
  }

  #completeWrite(): boolean {
    if (this.#write === null) return false;
    const { id, hardState, entries, snapshot } = this.#write;
    const disk = this.#disk;
    const endIndex = this.#stored.length + 1;
    const firstIndex = entries[0]?.index ?? endIndex;
    if (firstIndex > endIndex || firstIndex <= Math.max(disk.hardState.commitIndex, disk.snapshot.index))
      throw new Error(`a write from entry ${firstIndex} on leaves a gap, or replaces a committed entry`);
    this.#disk = {
      hardState: hardState ?? disk.hardState,
      snapshot: (snapshot as Snapshot | null) ?? disk.snapshot,
      entries: snapshot ? [] : [...disk.entries.filter(({ index }) => index < firstIndex), ...entries],
    };
    this.#write = null;
    this.#core.writeCompleted(id);
    return true;
  }

  #process(ready: Ready, output: Output): void {
    for (const message of ready.messages) this.#checkAcknowledgement(message);
    output.messages.push(...ready.messages);
    this.#write = ready.write ?? this.#write;
    if (ready.restoreSnapshot) {
      this.#applied = (ready.restoreSnapshot as Snapshot).terms;
      this.#core.applied(ready.restoreSnapshot.index);
    }
    for (const { index, term } of ready.committedEntries) {
      this.#applied += term;
      this.#core.applied(index);
    }
    for (const { index } of ready.readStates) output.readIndex = index;
    for (const to of ready.snapshotsWanted) output.messages.push(this.#sendSnapshot(to));
    if (this.#diskKind === 'fast') this.#completeWrite();
  }

  /** A leader has no entry of a later term, so such an entry on the disk cannot be the one that the leader sent. */
  #checkAcknowledgement(message: RaftMessage): void {
    if (message.type !== 'append-response' || !message.accepted || message.unsynced || message.index === 0) return;
    const storedTerm = this.#stored[message.index - 1];
    if (storedTerm === undefined || Number(storedTerm) > message.term)
      throw new Error(`entry ${message.index} of ${message.to} is acknowledged, but is not on the disk`);
  }

  #sendSnapshot(to: NodeId): SnapshotReceived {
    if (this.#core.termAt(this.#disk.snapshot.index) === null) this.#takeSnapshot();
    const { snapshot } = this.#disk;
    this.#core.snapshotFinished(to, 'completed', snapshot.index);
    return { type: 'snapshot-received', from: this.#config.id, to, term: this.#core.standing().term, snapshot };
  }
}
