import type { Catcher, Mutation } from '../mutation.ts';

const searchWith = (named: string): readonly Catcher[] => [
  { test: 'test/consensus/raft/search/search.gate.test.ts', named },
];

/** These bugs test the budgets of the search of all Raft states: a budget that is too small misses its bug. */
export const raftSearchMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A leader also takes an unsynced response for an acknowledgement',
    file: 'src/consensus/raft/roles/leader.ts',
    search: 'peer.received(response.index);\n      return;',
    replacement: 'peer.received(response.index);',
    caughtBy: searchWith('a crash after a report'),
  },
  {
    problem: null,
    title: 'The term of an unsynced message is recorded as stored',
    file: 'src/consensus/raft/data-loss.ts',
    search: 'message.unsynced) return false;',
    replacement: 'message.unsynced) return true;',
    caughtBy: searchWith('a crash in a new term'),
  },
  {
    problem: null,
    title: 'A member reports entries as stored that are only in its memory',
    file: 'src/consensus/raft/raft.ts',
    search: 'stableIndex: this.#log.stableIndex,',
    replacement: 'stableIndex: this.#log.lastIndex,',
    caughtBy: searchWith('a crash after a report'),
  },
  {
    problem: 4,
    title: 'A vote leaves as an unsynced message before it is stored',
    file: 'src/consensus/raft/persistence.ts',
    search: 'send(message: RaftMessage, logIndex = 0): void {',
    replacement: `send(message: RaftMessage, logIndex = 0): void {
    if (message.type === 'vote-response') return void this.#sendable.push({ ...message, unsynced: true });`,
    caughtBy: searchWith('a crash between two candidates'),
  },
  {
    problem: null,
    title: 'A follower evicts entries from memory that are not on its disk',
    file: 'src/consensus/raft/raft.ts',
    search: 'this.#cursor.appliedIndex, this.#log.stableIndex, ...matched',
    replacement: 'this.#cursor.appliedIndex, ...matched',
    caughtBy: searchWith('an eviction'),
  },
  {
    problem: null,
    title: 'A heartbeat response in a term that is not stored lacks the mark unsynced',
    file: 'src/consensus/raft/persistence.ts',
    search: '{ ...message, unsynced: true }',
    replacement: '{ ...message, unsynced: logIndex > 0 }',
    caughtBy: searchWith('a crash in a new term'),
  },
  {
    problem: null,
    title: 'Entries that a follower has only received count as matched',
    file: 'src/consensus/raft/roles/progress.ts',
    search: 'this.#receivedIndex = Math.max(this.#receivedIndex, index);',
    replacement: 'this.#matchIndex = Math.max(this.#matchIndex, index);',
    caughtBy: searchWith('a crash after a report'),
  },
  {
    problem: 15,
    title: 'A withheld response outlives its term, and acknowledges a replaced entry',
    file: 'src/consensus/raft/persistence.ts',
    search: 'withheld.message.term < this.#term',
    replacement: 'false',
    caughtBy: searchWith('an entry that is replaced during its write'),
  },
];
