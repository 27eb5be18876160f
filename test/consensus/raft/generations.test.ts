import { describe, expect, test } from 'vitest';
import { DataLossError } from '../../../src/consensus/raft/data-loss.ts';
import { decodeMembership, encodeMembership } from '../../../src/consensus/raft/membership.ts';
import { from, membership, restored } from './harness/fixtures.ts';
import { LoneCore } from './harness/lone-core.ts';

describe('node id reuse: a member that rejoined with a new data directory', () => {
  const rejoined = () => new LoneCore(restored(), { generation: () => 1 });

  test('does not campaign while its log has the earlier directory as a voter', () => {
    const core = rejoined();
    core.tick(50);
    core.step({ type: 'timeout-now', from: 'b', to: 'a', term: 0 });
    expect(core.take()).toEqual([]);
  });

  test('is not held to what the earlier directory acknowledged, but to its own acknowledgements', () => {
    const core = rejoined();
    core.step(from.preVoteRequest({ term: 9, acknowledgedTerm: 8 }), from.heartbeat({ term: 9, commitIndex: 5 }));
    expect(core.status.leaderId).toBe(null);
    expect(() => core.step(from.heartbeat({ term: 9, acknowledgedTerm: 8, generation: 1 }))).toThrow(DataLossError);
  });

  test('has acknowledged nothing to the leader', () => {
    const members = { voters: ['a', 'b'], learners: ['c'] };
    const core = new LoneCore(restored({ membership: membership(members) }));
    core.leadOpened();
    core.core.reportApplied('c', 1);
    core.changeMembership({ ...members, joined: [{ id: 'c', incarnation: 'new', address: 'c:1', generation: 1 }] });
    core.acknowledge(['b']);
    core.tick(2);
    const nothing = { commitIndex: 0, acknowledgedTerm: 0, acknowledgedIndex: 0 };
    expect(core.only('heartbeat-request', 'c')).toMatchObject({ ...nothing, generation: 1 });
  });
});

test('a membership keeps roles and generations, and has the bytes of older releases without them', () => {
  const joined = { id: 'b', incarnation: 'x', address: 'b:1' };
  const plain = membership({ voters: ['a'], learners: ['b'], joined: [joined] });
  const defaults = { ...plain, joined: [{ ...joined, role: undefined, generation: 0 }] };
  expect(Buffer.from(encodeMembership(defaults)).toString()).toBe(JSON.stringify(plain));
  const withRole = { ...plain, joined: [{ ...joined, role: 'replica', generation: 2 } as const] };
  expect(decodeMembership(encodeMembership(withRole))).toEqual(withRole);
});
