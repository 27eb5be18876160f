import { describe, expect, test } from 'vitest';
import { DataLossError, DifferentHistoryError } from '../../../src/consensus/raft/data-loss.ts';
import { encodeMembership } from '../../../src/consensus/raft/membership.ts';
import type { Entry, EntryKind, NodeId, RaftMessage, SnapshotReceived } from '../../../src/consensus/raft/types.ts';
import { bytes, from, membership, restored } from './harness/fixtures.ts';
import { LoneCore } from './harness/lone-core.ts';
import { seededRandom } from './harness/random.ts';

const membershipEntry = (index: number, voters: readonly NodeId[]): Entry => ({
  index,
  term: 1,
  kind: 'membership',
  data: encodeMembership(membership({ voters })),
});

function reporting(initial = restored()): { core: LoneCore; dropped: string[] } {
  const dropped: string[] = [];
  return {
    core: new LoneCore(initial, { dropped: (sender, reason) => dropped.push(`${sender}: ${reason}`) }),
    dropped,
  };
}

describe('a message that no correct member sends is reported and changes nothing', () => {
  const invalid: Entry = { index: 1, term: 1, kind: 'membership', data: bytes('{"voters":[]}') };
  const nobody = membership({});
  test.each<[string, RaftMessage | SnapshotReceived, string]>([
    [
      'with a term near the end of all terms',
      from.heartbeat({ term: 2 ** 53 - 2 }),
      'b: a term (9007199254740990) far',
    ],
    ['with a membership that cannot be applied', from.append({ entries: [invalid] }), 'b: a malformed append-request'],
    [
      'with a snapshot that names no voter',
      { type: 'snapshot-received', from: 'b', to: 'a', term: 1, snapshot: { index: 5, term: 1, membership: nobody } },
      'b: a malformed snapshot-received',
    ],
  ])('%s', (_, message, reason) => {
    const { core, dropped } = reporting();
    const before = core.status;
    core.step(message);
    expect(core.status).toEqual(before);
    expect([core.writes, core.take()]).toEqual([[], []]);
    expect(dropped).toEqual([expect.stringContaining(reason)]);
  });

  test('of a second leader in one term', () => {
    const { core, dropped } = reporting();
    core.step(from.append({ term: 2 }), from.append({ from: 'c', term: 2 }), from.heartbeat({ from: 'c', term: 2 }));
    core.step({ type: 'timeout-now', from: 'c', to: 'a', term: 2 });
    expect(core.status).toMatchObject({ role: 'follower', term: 2, leaderId: 'b' });
    expect(new Set(dropped)).toEqual(new Set(['c: it acts as the leader of term 2, which has another leader']));
    const leader = new LoneCore();
    leader.leadOpened();
    leader.step(from.heartbeat());
    expect(leader.status.role).toBe('leader');
  });
});

test('a member is not elected by votes that arrive before it could ask for them', () => {
  const core = new LoneCore();
  core.member.writesAtOnce = false;
  core.campaign();
  core.step(from.voteResponse({ term: 1 }), from.voteResponse({ from: 'c', term: 1 }));
  expect(core.status.role).toBe('candidate');
});

test('a member that was away follows a leader that joined meanwhile', () => {
  const core = new LoneCore();
  core.step(from.heartbeat({ from: 'x', term: 2 }));
  expect(core.status).toMatchObject({ term: 2, leaderId: 'x' });
});

/** Messages whose fields are often right, sometimes a little wrong, and sometimes absurd. */
class RandomMessages {
  readonly #random: (bound: number) => number;
  readonly #core: LoneCore;

  constructor(seed: number, core: LoneCore) {
    this.#random = seededRandom(seed);
    this.#core = core;
  }

  #near(value: number): number {
    const absurd = [-1, 0.5, Number.NaN, 2 ** 32, 2 ** 53 - 2, 2 ** 53];
    if (this.#random(60) === 0) return absurd[this.#random(absurd.length)] ?? 0;
    return Math.max(0, value + this.#random(5) - 2);
  }

  #entries(firstIndex: number): readonly Entry[] {
    return Array.from({ length: this.#random(4) }, (_, offset): Entry => {
      const kinds: readonly EntryKind[] = ['command', 'command', 'term-opening', 'membership'];
      const kind = kinds[this.#random(kinds.length)] ?? 'command';
      const index = this.#random(50) === 0 ? this.#near(firstIndex) : firstIndex + offset;
      const isValid = kind === 'membership' && this.#random(3) > 0;
      const data = isValid ? membershipEntry(1, ['a', 'b', 'c', 'd'].slice(0, 2 + this.#random(3))).data : bytes('{}');
      return {
        index,
        term: this.#random(4) === 0 ? this.#near(this.#core.status.term) : this.#core.status.term,
        kind,
        data,
      };
    });
  }

  next(): RaftMessage | SnapshotReceived {
    const { term, lastIndex, commitIndex } = this.#core.status;
    const parts = { from: ['b', 'c', 'd', 'x', ''][this.#random(5)] ?? 'b', term: this.#near(term) };
    const index = this.#near(this.#random(2) === 0 ? lastIndex : commitIndex);
    const position = { lastLogIndex: index, lastLogTerm: this.#near(term - 1), transfer: this.#random(2) === 0 };
    const granted = this.#random(3) > 0;
    const context = this.#near(3);
    switch (this.#random(12)) {
      case 0:
        return from.preVoteRequest({ ...parts, ...position });
      case 1:
        return from.voteRequest({ ...parts, ...position });
      case 2:
        return from.preVoteResponse({ ...parts, granted });
      case 3:
        return from.voteResponse({ ...parts, granted });
      case 4:
        return from.accepted(index, parts);
      case 5:
        return from.refused(index, this.#near(lastIndex), this.#near(term), parts);
      case 6:
        return from.heartbeat({ ...parts, commitIndex: this.#near(commitIndex), readRound: context });
      case 7:
        return from.heartbeatAnswer({ ...parts, readRound: context });
      case 8:
        return { type: 'timeout-now', to: 'a', ...parts };
      case 9:
        return granted
          ? { type: 'read-index-request', to: 'a', ...parts, context }
          : { type: 'read-index-response', to: 'a', ...parts, context, index };
      case 10: {
        const names = ['a', 'b', 'c', ''].slice(this.#random(3));
        const snapshot = { index, term: this.#near(term), membership: membership({ voters: names.slice(0, 2) }) };
        return { type: 'snapshot-received', to: 'a', ...parts, snapshot };
      }
      default: {
        const prevLogTerm = this.#core.core.termAt(index) ?? this.#near(term);
        const entries = this.#entries(index + 1);
        return from.append({ ...parts, prevLogIndex: index, prevLogTerm, commitIndex: this.#near(index), entries });
      }
    }
  }
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])('no sequence of random messages stops a member (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const roles = new Map<string, number>();
  for (let life = 0; life < 60; life++) {
    const core = new LoneCore();
    if (life % 2 === 0) core.leadOpened();
    const messages = new RandomMessages(60 * seed + life, core);
    for (let step = 0; step < 100; step++) {
      core.member.writesAtOnce = random(3) > 0;
      if (core.member.writesAtOnce && core.disk.underWay !== null) core.member.completeWrite();
      const message = messages.next();
      try {
        if (random(8) === 0) core.tick(1 + random(12));
        if (core.status.role === 'leader') core.propose('x');
        core.step(message);
      } catch (error) {
        // The only reasons to stop: the leader has entries that this member lacks, or other ones than it committed.
        if (error instanceof DataLossError || error instanceof DifferentHistoryError) break;
        throw new Error(`life ${life}, step ${step}, ${JSON.stringify(message)}`, { cause: error });
      }
      const { role } = core.status;
      roles.set(role, (roles.get(role) ?? 0) + 1);
    }
  }
  for (const role of ['follower', 'candidate', 'leader']) expect(roles.get(role), role).toBeGreaterThan(20);
});
