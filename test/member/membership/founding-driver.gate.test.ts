import type { Logger } from 'pino';
import { expect, test, vi } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import type { OpenedStorage, Storage } from '../../../src/consensus/storage/storage.ts';
import type { ConnectionProblem, Transport } from '../../../src/consensus/transport/transport.ts';
import { FoundingDriver } from '../../../src/member/membership/founding-driver.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { codesOf } from '../../shared/model/advice/codes.ts';
import { raisedState } from '../raised-state.ts';
import type { ContextOverrides } from '../test-context.ts';
import { testContext, testReports } from '../test-context.ts';

const founders = [
  { id: 'a', incarnation: 'a1' },
  { id: 'b', incarnation: 'b1' },
];

/** The founder `a`, which follows `b`. */
function driverOf(overrides: ContextOverrides = {}, transport: Partial<Transport> = {}, hears = () => true) {
  const context = testContext({
    nowMs: () => 0,
    state: raisedState(),
    ...overrides,
    settings: { initialVoters: ['a', 'b'], raftHeartbeatMs: 100, ...overrides.settings },
    facilities: {
      storage: {} as Storage,
      transport: { connect() {}, problemWith: () => null, ...transport } as Transport,
    },
  });
  context.standing = { ...context.standing, leaderId: 'b' };
  const opened = { identity: { incarnation: 'a1' }, founders, restored: { hardState: { term: 1 } } };
  return new FoundingDriver(context, testReports({ hears }), opened as unknown as OpenedStorage);
}

test('does not blame --peers while a peer is starting or slow: its messages arrive before it accepts connections', () => {
  let nowMs = 0;
  let isHeard = true;
  let problem: ConnectionProblem | null = { kind: 'unanswered', message: 'it does not answer at h:1 (ECONNREFUSED)' };
  const driver = driverOf({ nowMs: () => nowMs }, { problemWith: () => problem }, () => isHeard);
  const codesAfter = (seconds: number) => {
    for (const untilMs = nowMs + seconds * 1_000; nowMs < untilMs; nowMs += 100) driver.tick();
    return codesOf(driver.findings);
  };
  expect(codesAfter(25)).toBe('');
  const unanswered = problem;
  problem = null;
  expect(codesAfter(5)).toBe('');
  problem = unanswered;
  expect(codesAfter(25)).toBe('');
  expect(codesAfter(10)).toBe('address-wrong b');

  // The other way round: the peer has a wrong address of this member.
  problem = null;
  isHeard = false;
  expect(codesAfter(25)).toBe('');
  expect(codesAfter(10)).toBe('no-messages b');
  isHeard = true;
  expect(codesAfter(2)).toBe('');
});

test('sends the list of members to a founded peer that is behind: otherwise it would reject a leader that joined meanwhile', () => {
  const send = vi.fn();
  const driver = driverOf({ send });
  const membership = {
    ...initialMembership(['a', 'b', 'd']),
    joined: [{ id: 'd', incarnation: 'd1', address: 'd:1' }],
  };
  driver.applied({ appliedIndex: 9, membership });
  const introduction = {
    type: 'introduction',
    configured: ['a', 'b'],
    founders,
    founded: true,
    restored: false,
    joins: false,
    address: 'b:1',
    membership: initialMembership(['a', 'b']),
  } as const;
  driver.receive('b', 'b1', { ...introduction, appliedIndex: 9 }, '');
  expect(send).not.toHaveBeenCalled();
  driver.receive('b', 'b1', { ...introduction, appliedIndex: 8 }, '');
  expect(send).toHaveBeenCalledWith('b', expect.objectContaining({ membership, appliedIndex: 9 }));
});

test('keeps no connections to members that a faulty peer has invented and no longer names', () => {
  const connected = new Set<string>();
  const connect = (id: string) => connected.add(id);
  const disconnect = (id: string) => connected.delete(id);
  const driver = driverOf({}, { connect, disconnect });
  const real = { id: 'c', incarnation: 'c1', address: 'c.test:1' };
  driver.applied({ appliedIndex: 9, membership: { ...initialMembership(['a', 'b', 'c']), joined: [real] } });
  const says = {
    type: 'introduction',
    configured: [],
    founders,
    founded: true,
    restored: false,
    joins: false,
  } as const;
  for (const id of ['x', 'y', 'z']) {
    const membership = { ...initialMembership(['a', 'b', id]), joined: [{ id, incarnation: id, address: 'x.test:1' }] };
    driver.receive('b', 'b1', { ...says, address: '', membership, appliedIndex: 9 }, '');
  }
  expect([...connected]).toEqual(['c', 'z']);
});

test('adds no member that has the data of another cluster, such as one that returns after a restore', () => {
  const joining: unknown[] = [];
  const driver = driverOf({
    send: (_, message) => message.type === 'operator-request' && joining.push(message.join?.id),
  });
  const membership = initialMembership(['a', 'b']);
  // e joined earlier, and has moved.
  driver.applied({
    appliedIndex: 9,
    membership: { ...membership, learners: ['e'], joined: [{ id: 'e', incarnation: 'e1', address: 'old:1' }] },
  });
  const introduction = {
    type: 'introduction',
    configured: ['a'],
    founded: false,
    restored: false,
    joins: true,
    featureLevel: latestLevel,
  } as const;
  for (const [id, itsFounders] of Object.entries({ c: [{ id: 'a', incarnation: 'old' }], d: [], e: founders })) {
    const says = { ...introduction, founders: itsFounders, address: `${id}:1`, membership, appliedIndex: 1 };
    driver.receive(id, `${id}1`, says, '');
  }
  expect(joining).toEqual(['d', 'e']);
});

test('remembers a member with other data until it introduces itself again, however short the heartbeats of the leader are', () => {
  let nowMs = 0;
  const driver = driverOf({ nowMs: () => nowMs, settings: { raftHeartbeatMs: 10 } }, {}, () => false);
  const introduction = { type: 'introduction', configured: ['a', 'b'], founders: [], founded: false } as const;
  const rest = { joins: false, address: 'b:1', membership: null, appliedIndex: 0 };
  driver.receive('b', 'b2', { ...introduction, ...rest }, '');
  const { findings } = driver;
  expect(codesOf(findings)).toMatch(/^directory-new b/);
  nowMs = 1_000;
  expect(driver.findings).toEqual(findings);
});

test('a member that joins does not log that the cluster is founded', async () => {
  const info = vi.fn();
  const wake = vi.fn();
  const context = testContext({
    settings: { nodeId: 'd', initialVoters: ['a', 'd'], joins: true },
    facilities: { storage: { found: async () => {} } as unknown as Storage, logger: { info } as unknown as Logger },
    wake,
  });
  const opened = { identity: { incarnation: 'd1' }, founders: [], restored: { hardState: { term: 0 } } };
  const driver = new FoundingDriver(context, testReports(), opened as unknown as OpenedStorage);
  const joined = [{ id: 'd', incarnation: 'd1', address: 'd:1' }];
  const membership = { ...initialMembership(['a', 'b']), learners: ['d'], joined };
  const introduction = { type: 'introduction', configured: ['a', 'b'], founders, founded: true, joins: false } as const;
  driver.receive(
    'a',
    'a1',
    { ...introduction, featureLevel: latestLevel, address: 'a:1', membership, appliedIndex: 9 },
    '',
  );
  await vi.waitFor(() => expect(wake).toHaveBeenCalled(), patienceMs);
  expect(info.mock.calls.map(([, message]) => message)).toEqual(['joining an existing cluster']);
});
