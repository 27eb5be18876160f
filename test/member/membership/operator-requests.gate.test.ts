import { expect, test } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import type { RaftStatus } from '../../../src/consensus/raft/types.ts';
import type { OperatorRequest } from '../../../src/consensus/transport/transport.ts';
import { OperatorRequests, refuseLossOfQuorum } from '../../../src/member/membership/operator-requests.ts';
import type { Clock } from '../../../src/shared/base/clock.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import type { ClusterStatus, MemberStatus } from '../../../src/shared/model/service.ts';
import { testContext } from '../test-context.ts';

interface World {
  readonly clock: Clock;
  readonly timeoutMs: number;
  status(): RaftStatus;
  catchUp(): Promise<void>;
  members(): Promise<readonly MemberStatus[]>;
  ask(request: OperatorRequest): void;
}

function removeMember(id: string, { clock, timeoutMs, status, catchUp, members, ask }: World): Promise<void> {
  const context = testContext({
    settings: { requestTimeoutMs: timeoutMs },
    facilities: { clock },
    raft: { status },
    send: (_, message) => ask(message as OperatorRequest),
  });
  context.standing = { ...context.standing, leaderId: 'a' };
  const cluster = {
    drained: false,
    successor: null,
    status: async () => ({ members: await members() }) as ClusterStatus,
  };
  const parts = { founding: { hasLeft: () => false }, registry: { catchUp }, cluster };
  return new OperatorRequests(context, parts).removeMember(id);
}

test('a removal is confirmed by an entry that was added after it, because earlier ones do not prove that it is committed', async () => {
  const before = initialMembership(['a', 'b', 'c', 'd']);
  const after = initialMembership(['a', 'b', 'c']);
  // The removal is entry 10. Entries 11 and 12 were added before it was committed.
  const steps = [
    { membership: before, appliedIndex: 9, lastIndex: 12 },
    { membership: before, appliedIndex: 9, lastIndex: 12 },
    { membership: after, appliedIndex: 10, lastIndex: 12 },
    { membership: after, appliedIndex: 12, lastIndex: 13 },
    { membership: after, appliedIndex: 13, lastIndex: 13 },
  ];
  let asked = 0;
  const world: World = {
    clock: { ...systemClock, after: (_, callback) => systemClock.after(0, callback) },
    timeoutMs: 1_000,
    status: () => ({ id: 'a', leaderId: 'a', ...steps[asked++] }) as unknown as RaftStatus,
    catchUp: async () => {},
    members: async () => ['a', 'b', 'c'].map((id) => ({ id, voter: true, reachable: true }) as MemberStatus),
    ask: () => {},
  };
  await removeMember('d', world);
  expect(asked).toBe(steps.length);
});

test('a member that joins does not take those for removed that joined after the beginning of its log', async () => {
  const founders = initialMembership(['a', 'b', 'c']);
  const current = initialMembership(['a', 'd']);
  let status = { membership: founders, appliedIndex: 0, lastIndex: 0 };
  const asked: string[] = [];
  let nowMs = 0;
  const world: World = {
    clock: { ...systemClock, monotonicMs: () => nowMs++, after: (_, callback) => systemClock.after(0, callback) },
    timeoutMs: 5,
    status: () => ({ id: 'e', leaderId: 'a', ...status }) as unknown as RaftStatus,
    catchUp: async () => {
      status = { membership: current, appliedIndex: 48, lastIndex: 48 };
    },
    members: async () => [{ id: 'a', voter: true, reachable: true } as MemberStatus],
    ask: ({ remove }) => asked.push(remove),
  };
  await expect(removeMember('d', world)).rejects.toThrow('The removal of d was not confirmed');
  expect(asked).toContain('d');
});

function worldWithout(...stopped: readonly string[]): World {
  return {
    clock: systemClock,
    timeoutMs: 1_000,
    status: () => ({ id: 'a', leaderId: 'a', membership: initialMembership(['a', 'b', 'c']) }) as unknown as RaftStatus,
    catchUp: async () => {},
    members: async () =>
      ['a', 'b', 'c'].map(
        (id) => ({ id, voter: true, reachable: !stopped.includes(id), version: '1.0.0' }) as MemberStatus,
      ),
    ask: () => {},
  };
}

test('the member to remove specifies which members must run first, because the command line reports its response', async () => {
  await expect(removeMember('a', worldWithout('c'))).rejects.toThrow('First start c, or remove it.');
});

test('refuses to remove a member that is needed because another one waits with a new data directory', async () => {
  const world = worldWithout();
  const members = (await world.members()).map((each) => (each.id === 'c' ? { ...each, role: 'waiting' } : each));
  await expect(removeMember('b', { ...world, members: async () => members })).rejects.toThrow(
    'the cluster would stop. First follow the advice of "chora-manifest status" for c, or remove it.',
  );
});

test('refuses to remove a member that is needed because the disk of another one does not respond', async () => {
  const world = worldWithout();
  const hanging = { figures: { sync_ms: 5_000 } } as MemberStatus;
  const members = (await world.members()).map((each) => (each.id === 'c' ? { ...each, ...hanging } : each));
  await expect(removeMember('b', { ...world, members: async () => members })).rejects.toThrow(
    'the cluster would stop. First follow the advice of "chora-manifest status" for c, or remove it.',
  );
});

test.each([
  ['receives nothing from the leader', { role: 'pre-candidate', lag: 12 }],
  ['is far behind', { role: 'follower', lag: 50_000 }],
])('a dry run and a removal that is not confirmed name a voter that %s', async (_, state) => {
  const world = worldWithout();
  const members = (await world.members()).map((each) => (each.id === 'c' ? { ...each, ...state } : each));
  const reason = 'the cluster would stop. First follow the advice of "chora-manifest status" for c, or remove it.';
  expect(() => refuseLossOfQuorum('b', members)).toThrow(reason);
  expect(() => refuseLossOfQuorum('c', members)).not.toThrow();
  await expect(removeMember('b', { ...world, timeoutMs: 1, members: async () => members })).rejects.toMatchObject({
    code: 'outcome_unknown',
    message: expect.stringContaining(reason),
  });
});

test('refers to the restore when a majority is lost, because no member can be removed then', async () => {
  for (const remove of ['b', 'c']) {
    await expect(removeMember(remove, worldWithout('b', 'c'))).rejects.toThrow(
      /^Fewer than a majority .* Start b and c\. If they are lost for good, see "Recover from a lost majority"/,
    );
  }
});

test('does not advise to remove another member if the majority is lost because members wait with new data directories', async () => {
  const world = worldWithout('c');
  const members = (await world.members()).map((each) => (each.id === 'b' ? { ...each, role: 'waiting' } : each));
  await expect(removeMember('b', { ...world, members: async () => members })).rejects.toMatchObject({
    code: 'service_unavailable',
    message: expect.stringContaining('none can be removed. Follow the advice of "chora-manifest status".'),
  });
});

test('reports a lost majority as unavailable, because the request is valid', async () => {
  await expect(removeMember('c', worldWithout('b', 'c'))).rejects.toMatchObject({ code: 'service_unavailable' });
});

test('does not report a refusal if the majority is lost after the leader was asked', async () => {
  let { members } = worldWithout('c');
  const ask = () => {
    ({ members } = worldWithout('b', 'c'));
  };
  const world = { ...worldWithout(), timeoutMs: 100, members: () => members(), ask };
  await expect(removeMember('c', world)).rejects.toMatchObject({
    code: 'outcome_unknown',
    message: expect.stringMatching(/may still happen\..* Start b and c\./),
  });
});

test('reports that the only member cannot be removed, and names no others to start', async () => {
  const world: World = {
    clock: systemClock,
    timeoutMs: 1_000,
    catchUp: async () => {},
    status: () => ({ id: 'a', leaderId: 'a', membership: initialMembership(['a']) }) as unknown as RaftStatus,
    members: async () => [{ id: 'a', voter: true, reachable: true, version: '1.0.0' } as MemberStatus],
    ask: () => {},
  };
  await expect(removeMember('a', world)).rejects.toMatchObject({
    code: 'validation_error',
    message: expect.stringContaining('a is the only voting member.'),
  });
});
