import { expect, test } from 'vitest';
import { encodeMembership, initialMembership } from '../../../src/consensus/raft/membership.ts';
import type { Entry, RaftMessage } from '../../../src/consensus/raft/types.ts';
import { restored, testConfig } from './harness/fixtures.ts';
import { SimulatedMember } from './harness/simulated-member.ts';

/** The follower's disk hangs on entry 1, and its memory has room for three commands. Each entry arrives as committed. */
function hangingFollower() {
  const sent: RaftMessage[] = [];
  const member = new SimulatedMember(
    'b',
    restored(),
    { maxUnsyncedBytes: 35_000 },
    { sent: (each) => sent.push(each) },
  );
  member.writesAtOnce = false;
  const append = (index: number, more: Partial<Entry> = {}): void =>
    member.step({
      ...{ type: 'append-request', from: 'a', to: 'b', term: 1, commitIndex: index },
      ...{ prevLogIndex: index - 1, prevLogTerm: Math.min(index - 1, 1) },
      entries: [{ index, term: 1, kind: 'command', data: new Uint8Array(10_000), ...more }],
    });
  append(1);
  member.tick(testConfig.heartbeatTicks);
  return { member, sent, append };
}

test('a follower asks for no more entries when its memory for unsynced ones is full', () => {
  const { member, sent, append } = hangingFollower();
  for (const index of [2, 3, 4]) append(index);
  expect(sent.splice(0)).toMatchObject([2, 3].map((index) => ({ index, unsynced: true })));
  expect(member.machineIndex).toBe(3);
  member.completeWrite();
  member.completeWrite();
  expect(sent).toMatchObject([{ index: 1 }, { index: 3 }, { index: 4 }]);
});

test('a follower applies a membership only when it has stored it', () => {
  const { member, append } = hangingFollower();
  append(2, { kind: 'membership', data: encodeMembership(initialMembership(['a', 'b'])) });
  append(3);
  expect(member.machineIndex).toBe(1);
  member.completeWrite();
  member.completeWrite();
  expect(member.machineIndex).toBe(3);
});
