import { describe, expect, test } from 'vitest';
import { reasonOf } from '../../../../src/projections/history/change-reasons.ts';
import { decodeEvents, encodePage } from '../../../../src/projections/history/event-page.ts';
import { concerns, toChangeEvent } from '../../../../src/projections/history/watching.ts';
import { emptyState } from '../../../../src/projections/roster/projected-state.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import type { ApplyOutcome, Instance } from '../../../../src/shared/replicated/machine.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import { captureOf, hashOf, stateOf, throughSnapshot, ttl } from '../../../harness/machine-driver.ts';
import { RandomLog } from '../random-commands.ts';
import { Candidates } from './candidates.ts';

const unhealthyAfterMs = ttl.unhealthy_after * 1_000;
const staging = { metadata: { environment: 'staging' } } as const;

const confirming = { confirms_handover: true };
const withChecks = {
  checks: completeChecks([{ type: 'ttl' }, { type: 'tcp', target: 'h:1' }], {}, ttl),
  origin: { address: '10.0.0.1' },
};

function report(machine: Candidates, id: string, status: 'passing' | 'critical' | 'unknown'): ApplyOutcome {
  const { leaseId, checks } = machine.of(id);
  const result = { leaseId, position: 1, revision: checks?.[1]?.revision ?? 0, status, output: '', removes: false };
  return machine.apply({ type: 'report-checks', reports: [result] });
}

function checkedCandidates(common: Partial<Registration>): Candidates {
  const machine = new Candidates({ ...common, ...withChecks });
  for (const id of ['a', 'b', 'c']) report(machine, id, 'passing');
  return machine;
}

interface Way {
  readonly cause: string;
  readonly lose: (machine: Candidates) => ApplyOutcome;
  readonly start?: (common: Partial<Registration>) => Candidates;
}

/** The ways in which a leader loses its place while its process may still be at work. */
const unnoticed: readonly Way[] = [
  { cause: 'was drained', lose: (machine) => machine.drain('a') },
  { cause: 'was registered again', lose: (machine) => machine.stand('a') },
  {
    cause: 'was registered again',
    lose: (machine) => machine.stand('a', { candidate: undefined, confirms_handover: undefined }),
  },
  {
    cause: 'was deregistered',
    lose: (machine) => machine.apply({ type: 'deregister', name: 'billing', id: 'a', leaseId: null }),
  },
  {
    cause: 'was deregistered',
    lose: (machine) =>
      machine.apply({ type: 'deregister', name: 'billing', id: 'a', leaseId: machine.of('a').leaseId }),
  },
  { cause: 'resigned', lose: (machine) => machine.askToResign('a', machine.tokenOf('a')) },
  { cause: 'moved to another environment', lose: (machine) => machine.stand('a', staging, machine.of('a').revision) },
  { cause: 'became unhealthy', lose: (machine) => report(machine, 'a', 'critical'), start: checkedCandidates },
  {
    cause: 'has a check without a result',
    lose: (machine) => report(machine, 'a', 'unknown'),
    start: checkedCandidates,
  },
];

/** The ways after which the leader's process has certainly stopped. */
const noticed: readonly Way[] = [
  { cause: 'resigned', lose: (machine) => machine.resign('a', machine.tokenOf('a')) },
  ...(['unhealthy', 'removed'] as const).map((to) => ({
    cause: to === 'removed' ? 'expired' : 'became unhealthy',
    lose(machine: Candidates) {
      machine.pass(unhealthyAfterMs);
      return machine.expire(machine.of('a').leaseId, to);
    },
  })),
];

const begin = ({ start }: Way, common: Partial<Registration>) => start?.(common) ?? new Candidates(common);
const leadsWithoutEnvironment = (machine: Candidates) =>
  machine.leaders.filter((id) => !machine.of(id).registration.metadata.environment);

describe('the next leader is elected in the same entry', () => {
  test.each([
    ...[...unnoticed, ...noticed].map((way) => ({ ...way, kind: 'plain', common: {} })),
    ...noticed.map((way) => ({ ...way, kind: 'confirming', common: confirming })),
  ])('if a $kind leader $cause', (way) => {
    const machine = begin(way, way.common);
    const token = machine.tokenOf('a');
    const { events } = way.lose(machine);
    expect(leadsWithoutEnvironment(machine)).toEqual(['b']);
    expect(machine.tokenOf('b')).toBeGreaterThan(token);
    expect(events.map((event) => reasonOf(event))).toContain(`elected because a ${way.cause}`);
    // A watch of the leaders first loses the old one, and then gets the new one.
    const [lost, elected] = events
      .filter((event) => concerns(event, { leader: true }))
      .map((event) => toChangeEvent(event, { leader: true }).record);
    expect(lost).toMatchObject({ id: 'a', changed: expect.arrayContaining(['leader']) });
    expect([lost?.leader, lost?.status === 'down' || lost?.matches === false]).toEqual([undefined, true]);
    expect(elected).toMatchObject({ id: 'b', changed: ['leader'], leader: true, leader_token: machine.tokenOf('b') });
    const onDisk = decodeEvents(encodePage(events));
    expect(onDisk.map((event) => [toChangeEvent(event, {}), event.reason])).toEqual(
      events.map((event) => [toChangeEvent(event, {}), event.reason]),
    );
  });
});

describe.each(unnoticed)('if a confirming leader $cause', (way) => {
  test('the next one is elected when it confirms, even after a snapshot', () => {
    const machine = begin(way, confirming);
    const token = machine.tokenOf('a');
    way.lose(machine);
    machine.restart(throughSnapshot(machine.state));
    expect(machine.resign('a', token - 1).result).toEqual({ type: 'resignation', resigned: false });
    expect(machine.resign('b', token).result).toEqual({ type: 'resignation', resigned: false });
    expect(machine.askToResign('a', token).result).toEqual({ type: 'resignation', resigned: false });
    expect(leadsWithoutEnvironment(machine)).toEqual([]);
    const { result, events } = machine.resign('a', token);
    expect(result).toEqual({ type: 'resignation', resigned: true });
    expect(events).toMatchObject([{ reason: `elected because a ${way.cause}`, actor: undefined }]);
    expect(machine.resign('a', token).result).toEqual({ type: 'resignation', resigned: false });
    expect(leadsWithoutEnvironment(machine)).toEqual(['b']);
  });

  test('the next one is elected unhealthy_after its last heartbeat before the loss', () => {
    const machine = begin(way, confirming);
    const { leaseId } = machine.of('a');
    machine.pass(5_000);
    machine.heartbeat(leaseId);
    machine.pass(1_000);
    way.lose(machine);
    machine.pass(1_000);
    machine.heartbeat(leaseId);
    machine.idle(unhealthyAfterMs - 2_001);
    expect(leadsWithoutEnvironment(machine)).toEqual([]);
    const reason = `elected because a ${way.cause} and did not confirm the handover in time`;
    expect(machine.idle(1).events).toMatchObject([{ reason }]);
    expect(leadsWithoutEnvironment(machine)).toEqual(['b']);
  });
});

test('each environment has its own leader, and other instances take no part', () => {
  const machine = new Candidates({}, []);
  machine.register('billing', 'plain');
  machine.stand('a');
  machine.stand('b', staging);
  machine.stand('c', staging);
  expect(machine.leaders).toEqual(['a', 'b']);
  expect(machine.state.catalog.select({ leader: false }, 1, 0).total).toBe(2);
  expect(machine.of('plain')).not.toHaveProperty('leaderToken');
});

test('a leader keeps its place and its token through updates, heartbeats and the return of an older candidate', () => {
  const machine = new Candidates();
  machine.drain('a');
  const token = machine.tokenOf('b');
  machine.drain('a', false);
  machine.stand('b', { version: '2.0.0' }, machine.of('b').revision);
  machine.apply({ type: 'set-maintenance', name: 'billing', id: 'b', weight: 5 });
  const renewed = machine.heartbeat(...['a', 'b', 'c'].map((id) => machine.of(id).leaseId));
  expect(renewed.type === 'heartbeats' && renewed.leases.map((lease) => lease?.leaderToken)).toEqual([
    undefined,
    token,
    undefined,
  ]);
  expect([machine.leaders, machine.tokenOf('b')]).toEqual([['b'], token]);
});

test('a new process with the same id waits for the old process, whatever lease times it has', () => {
  const machine = new Candidates(confirming, ['a']);
  const [token, { leaseId }] = [machine.tokenOf('a'), machine.of('a')];
  machine.stand('a', { ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 } });
  machine.idle(5_000);
  expect(machine.heartbeat(leaseId)).toEqual({ type: 'heartbeats', leases: [null] });
  machine.deregister('billing', 'a', machine.of('a').leaseId);
  machine.stand('a');
  expect(machine.leaders).toEqual([]);
  machine.resign('a', token);
  expect(machine.tokenOf('a')).toBeGreaterThan(token);
});

test('a drained leader that deregisters with its lease id must still confirm', () => {
  const machine = new Candidates(confirming);
  const token = machine.tokenOf('a');
  machine.drain('a');
  machine.deregister('billing', 'a', machine.of('a').leaseId);
  expect(machine.leaders).toEqual([]);
  machine.resign('a', token);
  expect(machine.leaders).toEqual(['b']);
});

test('a lease confirms only its own handover, and only after it has ended', () => {
  const machine = new Candidates(confirming);
  const [own, other] = [machine.of('a').leaseId, machine.of('b').leaseId];
  const confirm = (id: string, leaseId: number) =>
    machine.apply({ type: 'resign', name: 'billing', id, leaseId, stopped: true }).result;
  const unchanged = { type: 'resignation', resigned: false };
  expect([confirm('a', own), confirm('b', other), machine.leaders]).toEqual([unchanged, unchanged, ['a']]);
  machine.drain('a');
  expect(confirm('a', own)).toEqual(unchanged);
  machine.apply({ type: 'deregister', name: 'billing', id: 'a', leaseId: own });
  expect([confirm('a', other), confirm('b', own), machine.leaders]).toEqual([unchanged, unchanged, []]);
  expect([confirm('a', own), machine.leaders]).toEqual([{ type: 'resignation', resigned: true }, ['b']]);
});

test('the only candidate is elected again with a new token after it resigns', () => {
  const machine = new Candidates(confirming, ['a']);
  const token = machine.tokenOf('a');
  expect(machine.resign('a', token).events.map(({ reason }) => reason)).toEqual([
    'resigned',
    'elected because a resigned',
  ]);
  expect(machine.tokenOf('a')).toBeGreaterThan(token);
});

test('an entry that expires several candidates elects none of them', () => {
  const machine = new Candidates();
  const items = ['a', 'b']
    .map((id) => machine.of(id))
    .map(({ leaseId, lastHeartbeatIndex }) => ({
      leaseId,
      heartbeatIndex: lastHeartbeatIndex,
      to: 'unhealthy' as const,
    }));
  const { events } = machine.apply({ type: 'expire', term: 1, items }, '');
  expect(events.filter(({ instance }) => instance.leaderToken).map(({ instance }) => instance.registration.id)).toEqual(
    ['c'],
  );
});

test('a caller that is limited to other environments can end neither a leadership nor its handover', () => {
  const machine = new Candidates({ ...confirming, ...staging });
  const token = machine.tokenOf('a');
  const forbidden = { type: 'refused', code: 'forbidden', details: { side: 'before', environment: 'staging' } };
  expect(machine.resign('a', token, ['production']).result).toEqual(forbidden);
  machine.deregister('billing', 'a');
  expect(machine.resign('a', token, ['production']).result).toEqual(forbidden);
  expect(machine.leaders).toEqual([]);
  machine.resign('a', token, ['staging']);
  expect(machine.leaders).toEqual(['b']);
});

test.each([
  ['heartbeats', () => new Candidates(confirming)],
  ['checks', () => checkedCandidates(confirming)],
])('a leader with %s stays the leader through a cold start, until its lease ends', (_, start) => {
  const machine = start();
  const token = machine.tokenOf('a');
  machine.openTerm(2, true);
  machine.restart(throughSnapshot(machine.state));
  machine.stand('d', { checks: undefined, origin: undefined });
  expect([machine.of('a').status, machine.leaders, machine.tokenOf('a')]).toEqual(['unknown', ['a'], token]);
  machine.pass(ttl.remove_after * 1_000);
  machine.expire(machine.of('a').leaseId, 'removed');
  expect(machine.leaders).toEqual(['d']);
});

test('a restore ends all leaderships and handovers, and nobody is elected during its pause', () => {
  const machine = new Candidates(confirming);
  machine.stand('d', staging);
  machine.stand('e', staging);
  machine.drain('d');
  const capture = captureOf(machine.state);
  machine.drain('a');
  const { leaseId: lostToken } = machine.lease(machine.register('other', 'x').lease_id);
  machine.restart(stateOf({ ...capture, header: { ...capture.header, term: 0 } }));
  machine.openTerm(1, true);
  machine.heartbeat(...['b', 'e'].map((id) => machine.of(id).leaseId));
  machine.idle(29_000);
  machine.restart(throughSnapshot(machine.state));
  expect([machine.leaders, captureOf(machine.state).vacancies]).toEqual([[], []]);
  machine.pass(1_000);
  const items = [...machine.state.bareLeases.all()].map(({ leaseId, renewedIndex }) => ({
    leaseId,
    heartbeatIndex: renewedIndex,
    to: 'removed' as const,
  }));
  machine.apply({ type: 'expire', term: 1, items }, '');
  expect(machine.leaders).toEqual(['b', 'e']);
  expect(machine.tokenOf('b')).toBeGreaterThan(lostToken);
});

test.each([1, 2, 3])(
  'a group never has two leaders, tokens grow, and a snapshot changes no election, with seed %i',
  (seed) => {
    const log = new RandomLog(seed);
    const state = emptyState();
    let copy = emptyState();
    const leaders = new Map<number, Instance>();
    const groupOf = ({ registration: { name, metadata } }: Instance) =>
      `${name} ${metadata.environment ?? (state.position.featureLevel >= 10 ? 'production' : '')}`;
    let greatest = 0;
    for (let index = 1; index <= 1_500; index++) {
      const bytes = log.next(state);
      copy.apply(index, bytes);
      for (const { instance, previous } of state.apply(index, bytes).events) {
        if (instance.leaderToken === previous?.leaderToken) continue;
        if (previous?.leaderToken) leaders.delete(previous.leaderToken);
        if (!instance.leaderToken) continue;
        expect(instance.leaderToken).toBeGreaterThan(greatest);
        greatest = instance.leaderToken;
        expect([...leaders.values()].map(groupOf)).not.toContain(groupOf(instance));
        leaders.set(greatest, instance);
      }
      expect(new Set([...leaders.values()].map(groupOf)).size).toBe(leaders.size);
      if (index % 50 > 0) continue;
      expect(hashOf(copy)).toBe(hashOf(state));
      expect(state.catalog.select({ leader: true }, 100, 0).total).toBe(leaders.size);
      copy = throughSnapshot(copy);
    }
    expect(greatest).toBeGreaterThan(0);
  },
);
