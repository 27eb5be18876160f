import { beforeEach, describe, expect, test } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { Command, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { eventsOf } from '../../../src/state/registry/catalog/status-runs.ts';
import { captureOf, entry, MachineDriver, registration, throughSnapshot, ttl } from '../../harness/machine-driver.ts';

let machine: MachineDriver;

beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
});

describe('a new cluster', () => {
  const foundedAt = (wallMs: number) => {
    const state = emptyState();
    openTerm(state, 1, wallMs);
    return state;
  };
  const openTerm = (state: ProjectedState, term: number, wallMs: number, coldStart = false) =>
    state.apply(state.appliedIndex + 1, entry('', { type: 'open-term', term, coldStart }, { wallMs, leaseMs: 0 }));
  const register = (state: ProjectedState, id: string) => {
    const command: Command = { type: 'register', registration: registration('web', id), validateDependencies: false };
    const { result } = state.apply(state.appliedIndex + 1, entry(id, command, { wallMs: 5, leaseMs: 0 }));
    return result.type === 'registered' ? result.result : null;
  };
  const nowMs = Date.UTC(2026, 0, 1);

  test('starts revisions and lease ids above all that earlier clusters can have issued', () => {
    const [earlier, later] = [foundedAt(nowMs), foundedAt(nowMs + 1_000)];
    for (let i = 0; i < 99; i++) register(earlier, `${i}`);
    const last = register(earlier, 'last');
    expect(last).toMatchObject({ revision: nowMs * 100 + 100, lease_id: nowMs * 100 + 100 });
    // As if it had made 100,000 changes in the second between the two.
    const first = register(later, 'first');
    expect(first).toMatchObject({ revision: nowMs * 100 + 100_001, lease_id: nowMs * 100 + 100_001 });
  });

  test('keeps counting after new terms, restarts and snapshots', () => {
    const state = foundedAt(nowMs);
    openTerm(state, 2, nowMs + 60_000);
    expect(register(state, 'one')?.revision).toBe(nowMs * 100 + 1);
    const restored = throughSnapshot(state);
    expect(
      [nowMs * 100 - 1, nowMs * 100, nowMs * 100 + 1, nowMs * 100 + 2].map((revision) => restored.hasReached(revision)),
    ).toEqual([false, true, true, false]);
    openTerm(restored, 3, nowMs + 120_000);
    expect(register(restored, 'two')).toMatchObject({ revision: nowMs * 100 + 2, lease_id: nowMs * 100 + 2 });
  });

  test('gives greater lease ids than a later cluster when it continues after that one', () => {
    const [earlier, later] = [foundedAt(nowMs), foundedAt(nowMs + 60_000)];
    const leaseId = register(later, 'one')?.lease_id ?? Number.NaN;
    openTerm(earlier, 2, nowMs + 120_000, true);
    const newer = register(earlier, 'one')?.lease_id ?? Number.NaN;
    expect(newer).toBeGreaterThan(leaseId);
    // A clock that is behind does not take the numbers back.
    openTerm(earlier, 3, 0, true);
    expect(register(earlier, 'two')?.lease_id).toBe(newer + 1);
  });

  test.each([
    ['shows the time since it was switched on', 20_000],
    ['is thousands of years ahead', Date.UTC(99_999, 0, 1)],
  ])('has numbers of its own, all of them exact, if its clock %s', (_, wallMs) => {
    const revisions = [wallMs, wallMs + 1].map((atMs) => register(foundedAt(atMs), 'one')?.revision ?? 0);
    expect(new Set(revisions).size).toBe(2);
    for (const revision of revisions) {
      expect(revision).toBeGreaterThan(0);
      expect(revision).toBeLessThan(2 ** 52 + 2);
    }
  });
});

describe('a registration', () => {
  test('lists the instance as up, with the stamp as its times and a lease of its own', () => {
    const result = machine.register('billing', 'one');
    expect(result).toEqual({
      id: 'one',
      name: 'billing',
      version: '1.0.0',
      status: 'up',
      registered_at: '2023-11-14T22:13:20.000Z',
      lease_id: 1,
      heartbeat_interval: 10,
      heartbeat_timeout: 30,
      revision: 1,
      created: true,
    });
    expect(machine.state.catalog.find('billing', 'one')).toEqual({
      registration: registration('billing', 'one'),
      leaseId: 1,
      status: 'up',
      registeredAtMs: machine.wallMs,
      lastHeartbeatMs: machine.wallMs,
      leaseRenewedAtMs: 1_000,
      lastHeartbeatIndex: 2,
      revision: 1,
    });
    expect(machine.register('billing', 'two').lease_id).toBe(2);
  });

  test('of a listed instance replaces its record under a new lease and keeps when it was first registered', () => {
    const first = machine.register('billing', 'one');
    machine.pass(5_000);
    const { result, events } = machine.apply({
      type: 'register',
      registration: { ...registration('billing', 'one'), version: '2.0.0' },
      validateDependencies: false,
    });
    expect(result).toMatchObject({
      result: { created: false, lease_id: first.lease_id + 1, registered_at: first.registered_at, version: '2.0.0' },
    });
    expect(events).toMatchObject([{ type: 'updated', instance: { leaseId: 2, lastHeartbeatMs: machine.wallMs } }]);
    expect(machine.state.catalog.byLease(first.lease_id)).toBeUndefined();
    expect(machine.state.catalog.counts()).toEqual({ total: 1, up: 1, unhealthy: 0, unknown: 0 });
  });

  test('that updates a listed instance keeps its lease, status and times', () => {
    const driver = new MachineDriver();
    const { lease_id, revision } = driver.register('billing', 'one');
    driver.expire(lease_id, 'unhealthy');
    const before = driver.lease(lease_id);
    driver.pass(1_000);
    const changed = { ...registration('billing', 'one', { tags: ['new'] }), version: '2.0.0' };
    const update = (updatesRevision: number) =>
      driver.apply({ type: 'register', registration: changed, validateDependencies: false, updatesRevision });
    expect(update(revision)).toMatchObject({ result: { type: 'done' }, events: [] });
    expect(driver.lease(lease_id)).toEqual(before);
    const { result, events } = update(before.revision);
    expect(result).toMatchObject({ type: 'registered', result: { lease_id, version: '2.0.0', created: false } });
    const after = { ...before, registration: changed, revision: before.revision + 1 };
    expect(events).toMatchObject([{ type: 'updated', previous: before, instance: after }]);
    expect(driver.lease(lease_id)).toEqual(after);
    driver.deregister('billing', 'one');
    expect(update(after.revision)).toMatchObject({ result: { type: 'done' }, events: [] });
  });

  test('with an older lease than the listed one is refused: an old process does not take the instance back', () => {
    const again = (leaseId: number, requestId?: string) =>
      machine.apply(
        { type: 'register', registration: registration('billing', 'one'), validateDependencies: false, leaseId },
        requestId,
      ).result;
    const first = machine.register('billing', 'one');
    expect(again(1, 'repeated')).toMatchObject({ type: 'registered', result: { lease_id: 2 } });
    const { revision } = machine.state.position;
    expect(again(first.lease_id)).toMatchObject({
      type: 'refused',
      code: 'lease_mismatch',
      details: { current_lease_id: 2 },
    });
    expect(machine.state.position.revision).toBe(revision);
    expect(again(1, 'repeated')).toMatchObject({ type: 'registered', result: { lease_id: 2 } });
    machine.deregister('billing', 'one');
    expect(again(first.lease_id)).toMatchObject({ type: 'registered', result: { lease_id: 3 } });
  });

  test('with a lease of later data gets a greater one, so that older leases of that data stay older', () => {
    const again = (leaseId: number) =>
      machine.apply({
        type: 'register',
        registration: registration('billing', 'one'),
        validateDependencies: false,
        leaseId,
      }).result;
    machine.register('billing', 'one');
    expect(again(500)).toMatchObject({ type: 'registered', result: { lease_id: 501 } });
    expect(again(499)).toMatchObject({ type: 'refused', code: 'lease_mismatch' });
    // No cluster can have issued this one yet.
    expect(again(Number.MAX_SAFE_INTEGER)).toMatchObject({ type: 'registered', result: { lease_id: 502 } });
  });

  test('of an unhealthy instance makes it up', () => {
    const { lease_id } = machine.register('billing', 'one');
    machine.expire(lease_id, 'unhealthy');
    expect(machine.register('billing', 'one').status).toBe('up');
    expect(machine.state.catalog.counts()).toEqual({ total: 1, up: 1, unhealthy: 0, unknown: 0 });
  });

  test('after a deregistration is a new instance with a new beginning', () => {
    machine.register('billing', 'one');
    machine.deregister('billing', 'one');
    machine.pass(5_000);
    const result = machine.register('billing', 'one');
    expect(result).toMatchObject({ created: true, lease_id: 2, registered_at: '2023-11-14T22:13:25.000Z' });
    expect(machine.state.tombstone('billing', 'one')).toBeUndefined();
  });
});

describe('dependencies', () => {
  const declared = { dependencies: ['orders', 'billing', 'users'] };

  test('that are not listed refuse a registration that is to be validated, and change nothing', () => {
    machine.register('users', 'one');
    const before = machine.state.position.revision;
    const { result, events } = machine.apply({
      type: 'register',
      registration: registration('billing', 'one', declared),
      validateDependencies: true,
    });
    expect(result).toMatchObject({
      type: 'refused',
      code: 'dependency_not_found',
      details: { missing_dependencies: ['orders'] },
    });
    expect([events, machine.state.position.revision, machine.statusOf('billing', 'one')]).toEqual([
      [],
      before,
      undefined,
    ]);
  });

  test('are named up to a limit, because the result is remembered', () => {
    const dependencies = Array.from({ length: 1_000 }, (_, i) => `missing-${i}`);
    const { result } = machine.apply({
      type: 'register',
      registration: registration('billing', 'one', { dependencies }),
      validateDependencies: true,
    });
    expect(result).toMatchObject({ details: { missing_dependencies: dependencies.slice(0, 10) }, more: 990 });
    expect(JSON.stringify(result).length).toBeLessThan(1_000);
  });

  test('leave an instance that is listed as it was when its new registration is refused', () => {
    const { lease_id } = machine.register('billing', 'one');
    machine.apply({
      type: 'register',
      registration: registration('billing', 'one', declared),
      validateDependencies: true,
    });
    expect(machine.lease(lease_id).registration.metadata).toEqual({});
  });

  test('may be the service itself, may be unhealthy, and count for nothing where nothing is to be validated', () => {
    const { lease_id } = machine.register('orders', 'one');
    machine.register('users', 'one');
    machine.expire(lease_id, 'unhealthy');
    expect(machine.register('billing', 'one', declared, true).created).toBe(true);
    expect(machine.register('other', 'one', { dependencies: ['nowhere'] }, false).created).toBe(true);
    expect(machine.register('plain', 'one', {}, true).created).toBe(true);
  });
});

describe('heartbeats', () => {
  test('renew many leases by their numbers, and each gets its own answer in the order of the command', () => {
    machine.register('billing', 'one');
    machine.register('billing', 'two');
    machine.pass(7_000);
    const renewed = { status: 'up', lastHeartbeatMs: machine.wallMs, ttl };
    expect(machine.heartbeat(1, 2, 9)).toEqual({ type: 'heartbeats', leases: [renewed, renewed, null] });
    expect(machine.lease(2)).toMatchObject({
      lastHeartbeatMs: machine.wallMs,
      leaseRenewedAtMs: 8_000,
      lastHeartbeatIndex: machine.state.appliedIndex,
    });
  });

  test('answer each lease with its own times', () => {
    const short = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 6 };
    for (const [id, times] of [
      ['one', ttl],
      ['two', short],
      ['three', short],
      ['four', ttl],
    ] as const) {
      const own = { ...registration('billing', id), ttl: times };
      machine.apply({ type: 'register', registration: own, validateDependencies: false });
    }
    const result = machine.heartbeat(1, 2, 3, 4);
    const answered = result.type === 'heartbeats' ? result.leases.map((lease) => lease?.ttl) : [];
    expect(answered).toEqual([ttl, short, short, ttl]);
  });

  test('change neither revision nor history while the status stays', () => {
    machine.register('billing', 'one');
    const { revision } = machine.state.position;
    const { events } = machine.apply({ type: 'heartbeats', leaseIds: [1] });
    expect([events, machine.state.position.revision, machine.lease(1).revision]).toEqual([[], revision, revision]);
  });

  test('bring an unhealthy instance back, which every reader may see', () => {
    machine.register('billing', 'one');
    machine.expire(1, 'unhealthy');
    const { revision } = machine.state.position;
    const { events } = machine.apply({ type: 'heartbeats', leaseIds: [1] });
    expect(events).toMatchObject([{ type: 'status', revision: revision + 1, instance: { status: 'up' } }]);
    expect(machine.lease(1).revision).toBe(revision + 1);
  });

  test('late heartbeat: of a lease that was deregistered, removed or replaced bring nothing back', () => {
    machine.register('billing', 'deregistered');
    machine.register('billing', 'removed');
    machine.register('billing', 'replaced');
    machine.deregister('billing', 'deregistered');
    machine.expire(2, 'removed');
    machine.register('billing', 'replaced');
    machine.pass(1_000);
    const { revision } = machine.state.position;
    expect(machine.heartbeat(1, 2, 3)).toEqual({ type: 'heartbeats', leases: [null, null, null] });
    expect(machine.state.catalog.counts().total).toBe(1);
    expect(machine.state.position.revision).toBe(revision);
    expect(machine.lease(4).lastHeartbeatMs).toBeLessThan(machine.wallMs);
    expect(machine.state.tombstone('billing', 'deregistered')).toMatchObject({ cause: 'deregistered', leaseId: 1 });
    expect(machine.state.tombstone('billing', 'removed')).toMatchObject({ cause: 'expired', leaseId: 2 });
  });
});

describe('a deregistration', () => {
  test('takes the instance from the list and reports when', () => {
    machine.register('billing', 'one');
    machine.pass(2_000);
    const { result, events } = machine.apply({ type: 'deregister', name: 'billing', id: 'one', leaseId: 1 });
    expect(result).toEqual({ type: 'deregistered', deregisteredAtMs: machine.wallMs });
    expect(events).toMatchObject([{ type: 'deregistered', revision: 2, instance: { leaseId: 1, status: 'up' } }]);
    expect(machine.state.catalog.find('billing', 'one')).toBeUndefined();
  });

  test('under a lease that was replaced is refused, and the new process stays listed', () => {
    machine.register('billing', 'one');
    machine.register('billing', 'one');
    expect(machine.deregister('billing', 'one', 1)).toMatchObject({
      type: 'refused',
      code: 'lease_mismatch',
      details: { current_lease_id: 2 },
    });
    expect(machine.statusOf('billing', 'one')).toBe('up');
  });

  test('of what is not listed is refused, whether it never was or is no more', () => {
    machine.register('billing', 'one');
    machine.deregister('billing', 'one');
    const refused = { type: 'refused', code: 'service_not_found' };
    expect(machine.deregister('billing', 'one')).toMatchObject(refused);
    expect(machine.deregister('billing', 'two')).toMatchObject(refused);
  });
});

test('each event has the time of its entry', () => {
  const register = (version: string) => {
    const changed = { ...registration('billing', 'one'), version };
    return machine.apply({ type: 'register', registration: changed, validateDependencies: false });
  };
  const steps = [
    () => register('1.0.0'),
    () => machine.expire(1, 'unhealthy'),
    () => machine.apply({ type: 'heartbeats', leaseIds: [1] }),
    () => register('1.1.0'),
    () => machine.expire(2, 'removed'),
  ];
  for (const step of steps) {
    machine.pass(1_000);
    expect(step().events).toMatchObject([{ atMs: machine.wallMs }]);
  }
});

describe('an expiry', () => {
  test('makes an instance unhealthy and then removes it', () => {
    machine.register('billing', 'one');
    expect(machine.expire(1, 'unhealthy').events).toMatchObject([{ type: 'status', revision: 2 }]);
    expect(machine.statusOf('billing', 'one')).toBe('unhealthy');
    expect(machine.expire(1, 'removed').events).toMatchObject([
      { type: 'expired', revision: 3, instance: { status: 'unhealthy' } },
    ]);
    expect(machine.statusOf('billing', 'one')).toBeUndefined();
  });

  test('lease expiry after pause: decided before a heartbeat that is in the log ahead of it is void', () => {
    machine.register('billing', 'one');
    const heartbeatIndex = machine.lease(1).lastHeartbeatIndex;
    machine.heartbeat(1);
    for (const to of ['unhealthy', 'removed'] as const) {
      const { events } = machine.apply({ type: 'expire', term: 1, items: [{ leaseId: 1, heartbeatIndex, to }] });
      expect(events).toEqual([]);
    }
    expect(machine.statusOf('billing', 'one')).toBe('up');
  });

  test('lease expiry after pause: of a leader whose term is over is void', () => {
    machine.register('billing', 'one');
    machine.openTerm(2, false);
    expect(machine.expire(1, 'removed', 1).events).toEqual([]);
    expect(machine.expire(1, 'removed', 3).events).toEqual([]);
    expect(machine.statusOf('billing', 'one')).toBe('up');
    expect(machine.expire(1, 'unhealthy', 2).events).toHaveLength(1);
  });

  test('of one lease does not affect the others in the same entry', () => {
    for (const id of ['one', 'two', 'three']) machine.register('billing', id);
    const checked = [1, 2, 3].map((leaseId) => ({
      leaseId,
      heartbeatIndex: machine.lease(leaseId).lastHeartbeatIndex,
    }));
    machine.heartbeat(2);
    machine.deregister('billing', 'three');
    const items = checked.map((item) => ({ ...item, to: 'unhealthy' as const }));
    machine.apply({ type: 'expire', term: 1, items });
    expect(machine.state.catalog.counts()).toEqual({ total: 2, up: 1, unhealthy: 1, unknown: 0 });
  });

  test('that was proposed twice changes the status once', () => {
    machine.register('billing', 'one');
    machine.expire(1, 'unhealthy');
    const { revision } = machine.state.position;
    expect(machine.expire(1, 'unhealthy').events).toEqual([]);
    expect(machine.state.position.revision).toBe(revision);
  });
});

describe('a term', () => {
  test('that opens after a mere change of leader turns nobody unknown and renews no lease', () => {
    machine.register('billing', 'one');
    const before = machine.lease(1);
    machine.pass(5_000);
    expect(machine.openTerm(2, false).events).toEqual([]);
    expect(machine.lease(1)).toBe(before);
    expect(machine.state.position.term).toBe(2);
  });

  test('empty list after restart: that opens after a cold start turns all instances unknown, listed as before, with a full period to report', () => {
    machine.register('billing', 'up');
    machine.register('billing', 'unhealthy');
    machine.expire(2, 'unhealthy');
    machine.pass(9_000);
    const { events } = machine.openTerm(2, true);
    expect(events.map(({ type, instance }) => `${type} ${instance.status}`)).toEqual([
      'status unknown',
      'status unknown',
    ]);
    expect(machine.state.catalog.counts()).toEqual({ total: 2, up: 0, unhealthy: 0, unknown: 2 });
    for (const leaseId of [1, 2]) {
      expect(machine.lease(leaseId)).toMatchObject({
        leaseRenewedAtMs: machine.leaseMs,
        lastHeartbeatIndex: machine.state.appliedIndex,
        lastHeartbeatMs: machine.wallMs - 9_000,
      });
    }
  });

  test('that opens after a second cold start gives a full period again, and no reader sees a change', () => {
    machine.register('billing', 'one');
    machine.openTerm(2, true);
    machine.pass(50_000);
    const { revision } = machine.state.position;
    expect(machine.openTerm(3, true).events).toEqual([]);
    expect(machine.lease(1).leaseRenewedAtMs).toBe(machine.leaseMs);
    expect(machine.state.position.revision).toBe(revision);
  });

  test('that opens after a cold start makes void what was decided before it', () => {
    machine.register('billing', 'one');
    const heartbeatIndex = machine.lease(1).lastHeartbeatIndex;
    machine.openTerm(2, true);
    machine.apply({ type: 'expire', term: 2, items: [{ leaseId: 1, heartbeatIndex, to: 'removed' }] });
    expect(machine.statusOf('billing', 'one')).toBe('unknown');
  });

  test('turns unknown into up by a heartbeat, and no expiry turns unknown into unhealthy', () => {
    machine.register('billing', 'one');
    machine.register('billing', 'two');
    machine.openTerm(2, true);
    machine.heartbeat(1);
    machine.expire(2, 'unhealthy');
    expect([machine.statusOf('billing', 'one'), machine.statusOf('billing', 'two')]).toEqual(['up', 'unknown']);
    machine.expire(2, 'removed');
    expect(machine.state.tombstone('billing', 'two')).toMatchObject({ cause: 'expired' });
  });

  test('never falls', () => {
    machine.openTerm(5, false);
    machine.openTerm(4, false);
    expect(machine.state.position.term).toBe(5);
  });
});

describe('tombstones', () => {
  test('are forgotten when they are older than the limit in lease time, and not a moment before', () => {
    machine = new MachineDriver({ tombstoneMs: 10_000 });
    machine.register('billing', 'one');
    machine.deregister('billing', 'one');
    machine.pass(10_000);
    machine.apply({ type: 'advance-clock' });
    expect(machine.state.tombstone('billing', 'one')).toMatchObject({ atLeaseMs: 1_000, cause: 'deregistered' });
    machine.pass(1);
    machine.apply({ type: 'advance-clock' });
    expect(machine.state.tombstone('billing', 'one')).toBeUndefined();
  });

  test('beyond the greatest number are forgotten, oldest first, and a second death counts as the newest', () => {
    machine = new MachineDriver({ tombstoneMax: 2 });
    for (const id of ['one', 'two', 'one', 'three']) {
      machine.register('billing', id);
      machine.deregister('billing', id);
    }
    machine.apply({ type: 'advance-clock' });
    const remembered = ['one', 'two', 'three'].filter((id) => machine.state.tombstone('billing', id));
    expect(remembered).toEqual(['one', 'three']);
  });
});

describe('a request id', () => {
  const register = (id: string) => ({
    type: 'register' as const,
    registration: registration('billing', id),
    validateDependencies: false,
  });

  test('duplicate retry: that comes twice applies once and gets the same result, with no event', () => {
    const first = machine.apply(register('one'), 'again');
    machine.pass(1_000);
    const second = machine.apply(register('one'), 'again');
    expect(second).toEqual({ requestId: 'again', result: first.result, events: [] });
    expect(machine.lease(1).leaseRenewedAtMs).toBe(1_000);
    expect(machine.state.position.revision).toBe(1);
  });

  test('duplicate retry: of a registration that was undone since does not bring the instance back', () => {
    machine.apply(register('one'), 'slow');
    machine.deregister('billing', 'one');
    machine.apply(register('one'), 'slow');
    expect(machine.state.catalog.find('billing', 'one')).toBeUndefined();
  });

  test('duplicate retry: of a deregistration gets the first answer again, not that there is nothing to deregister', () => {
    machine.apply(register('one'));
    const command = { type: 'deregister' as const, name: 'billing', id: 'one', leaseId: null };
    const first = machine.apply(command, 'again');
    expect(machine.apply(command, 'again').result).toEqual(first.result);
    expect(first.result.type).toBe('deregistered');
  });

  test('of a refusal is remembered too, so that both copies get one verdict', () => {
    const command = { type: 'deregister' as const, name: 'billing', id: 'one', leaseId: null };
    machine.apply(command, 'again');
    machine.register('billing', 'one');
    expect(machine.apply(command, 'again').result).toMatchObject({ type: 'refused', code: 'service_not_found' });
    expect(machine.statusOf('billing', 'one')).toBe('up');
  });

  test('is forgotten by age in lease time and by number', () => {
    machine = new MachineDriver({ requestMemoryMs: 5_000, requestMemoryMax: 2 });
    machine.apply(register('one'), 'by-age');
    machine.pass(5_001);
    expect(machine.apply(register('one'), 'by-age').events).toHaveLength(1);
    for (const id of ['two', 'three', 'four']) machine.apply(register(id), id);
    expect(machine.apply(register('two'), 'two').events).toHaveLength(1);
    expect(machine.apply(register('four'), 'four').events).toHaveLength(0);
  });

  test('of heartbeats takes no memory, for renewing twice is renewing once', () => {
    machine.apply(register('one'));
    const before = captureOf(machine.state).requests.length;
    machine.apply({ type: 'heartbeats', leaseIds: [1] }, 'beat');
    machine.apply({ type: 'heartbeats', leaseIds: [1] }, 'beat');
    expect(captureOf(machine.state).requests).toHaveLength(before);
    expect(machine.lease(1).lastHeartbeatIndex).toBe(machine.state.appliedIndex);
  });

  test("is null for a leader's own commands, which are not remembered", () => {
    expect(machine.openTerm(2, false).requestId).toBeNull();
    expect(machine.apply({ type: 'advance-clock' }, '').result).toEqual({ type: 'done' });
    expect(captureOf(machine.state).requests).toEqual([]);
  });
});

describe('the revision', () => {
  test('grows by one with each visible change, and every change carries its own', () => {
    const revisions = [
      machine.apply({ type: 'register', registration: registration('a', 'one'), validateDependencies: false }),
      machine.apply({ type: 'register', registration: registration('b', 'one'), validateDependencies: false }),
      machine.expire(1, 'unhealthy'),
      machine.apply({ type: 'heartbeats', leaseIds: [1, 2] }),
      machine.openTerm(2, true),
      machine.apply({ type: 'deregister', name: 'a', id: 'one', leaseId: null }),
      machine.expire(2, 'removed'),
    ].flatMap(({ events }) => events.map(({ revision }) => revision));
    expect(revisions).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    expect(machine.state.position.revision).toBe(8);
  });

  test('stays with clock entries, memberships, refusals and voided expiries', () => {
    machine.register('a', 'one');
    machine.apply({ type: 'advance-clock' });
    machine.state.skip(machine.state.appliedIndex + 1);
    machine.deregister('b', 'one');
    machine.apply({ type: 'expire', term: 1, items: [{ leaseId: 1, heartbeatIndex: 0, to: 'removed' }] });
    expect(machine.state.position.revision).toBe(1);
  });
});

describe('stamps', () => {
  test('of the lease clock never go back', () => {
    machine.register('billing', 'one');
    const { leaseMs } = machine;
    machine.pass(-600);
    machine.register('billing', 'two');
    expect(machine.lease(2).leaseRenewedAtMs).toBe(leaseMs);
    expect(machine.state.position.leaseMs).toBe(leaseMs);
  });

  test('of the wall clock recover after a leader with a wrong clock', () => {
    const yearMs = 365 * 86_400_000;
    const { wallMs } = machine;
    machine.wallMs += yearMs;
    machine.register('billing', 'one');
    machine.wallMs = wallMs + 1_000;
    machine.heartbeat(1);
    expect(machine.lease(1).lastHeartbeatMs).toBe(wallMs + 1_000);
    machine.register('billing', 'one');
    expect(machine.lease(2)).toMatchObject({ registeredAtMs: wallMs + 1_000, lastHeartbeatMs: wallMs + 1_000 });
    expect(machine.deregister('billing', 'one')).toMatchObject({ deregisteredAtMs: wallMs + 1_000 });
  });

  test('wall-clock lease: of the wall clock date what people read, and move no lease', () => {
    machine.register('billing', 'one');
    machine.wallMs += 86_400_000;
    machine.heartbeat(1);
    expect(machine.lease(1)).toMatchObject({ lastHeartbeatMs: machine.wallMs, leaseRenewedAtMs: machine.leaseMs });
    expect(machine.state.position.leaseMs).toBe(machine.leaseMs);
  });
});

describe('an entry', () => {
  test('that is not the next one is refused, whether it is repeated or one is missing', () => {
    const data = entry('', { type: 'advance-clock' }, { wallMs: 1, leaseMs: 1 });
    for (const index of [0, 1, 3])
      expect(() => machine.state.apply(index, data)).toThrow(/Entry \d cannot be applied directly/);
    expect(() => machine.state.skip(3)).toThrow('Entry 3 cannot be applied directly after entry 1.');
    expect(machine.state.appliedIndex).toBe(1);
  });

  test('whose bytes are no command is reported as damage', () => {
    expect(() => machine.state.apply(2, Uint8Array.of(0xff, 0xff))).toThrow();
  });
});

describe('an entry that concerns many instances', () => {
  const stamp = { wallMs: 1_700_000_000_000, leaseMs: 1_000 };
  const leaseIds = Array.from({ length: 1_000 }, (_, i) => i + 1);

  beforeEach(() => {
    for (const leaseId of leaseIds) machine.register('billing', `${leaseId}`);
  });

  const commands: readonly Command[] = [
    { type: 'open-term', term: 2, coldStart: true },
    { type: 'heartbeats', leaseIds },
    {
      type: 'expire',
      term: 1,
      items: leaseIds.map((leaseId) => ({ leaseId, heartbeatIndex: leaseId + 1, to: 'removed' })),
    },
  ];

  test.each(commands)('is applied in slices, and counts as applied only at the end: $type', (command) => {
    const { state } = machine;
    const { appliedIndex } = state;
    const { term } = state.position;
    const events: RegistryEvent[] = [];
    const applying = state.applying(appliedIndex + 1, entry('', command, stamp));
    let slices = 1;
    let step = applying.next();
    for (; !step.done; step = applying.next()) {
      slices++;
      events.push(...step.value.flatMap(eventsOf));
      expect([state.appliedIndex, state.position.term, state.isApplying]).toEqual([appliedIndex, term, true]);
      expect(events.at(-1)?.revision ?? state.position.revision).toBe(state.position.revision);
      expect(() => captureOf(state)).toThrow('applied only in part');
    }
    events.push(...step.value.events.flatMap(eventsOf));
    expect(slices).toBeGreaterThanOrEqual(5);
    expect(events).toHaveLength(command.type === 'heartbeats' ? 0 : 1_000);
    expect([state.appliedIndex, state.isApplying]).toEqual([appliedIndex + 1, false]);
  });
});

// 200 of them in one slice blocked all members for more than a second.
test('instances with many indexed values are removed in short slices', () => {
  const tags = Array.from({ length: 256 }, (_, i) => `tag-${i}`);
  const leaseIds = Array.from({ length: 100 }, (_, i) => machine.register('web', `${i}`, { tags }).lease_id);
  const items = leaseIds.map((leaseId) => {
    return { leaseId, heartbeatIndex: machine.lease(leaseId).lastHeartbeatIndex, to: 'removed' as const };
  });
  const { state } = machine;
  const expire = entry('', { type: 'expire', term: 1, items }, { wallMs: 1, leaseMs: 1 });
  const slices = [...state.applying(state.appliedIndex + 1, expire)];
  expect(slices.length).toBeGreaterThan(10);
});

test('the catalog has the time of the last change of each service, unless a snapshot was taken since', () => {
  const changedAt = () => inOneGo(machine.state.catalog.summaries({}, 2)).services.map(({ changed_at }) => changed_at);
  const { lease_id } = machine.register('web', 'a');
  const other = machine.register('web', 'b');
  machine.pass(10_000);
  machine.heartbeat(lease_id);
  expect(changedAt()).toEqual(['2023-11-14T22:13:20.000Z']);
  machine.expire(lease_id, 'unhealthy');
  expect(changedAt()).toEqual(['2023-11-14T22:13:30.000Z']);
  machine.pass(10_000);
  machine.expire(other.lease_id, 'removed');
  expect(changedAt()).toEqual(['2023-11-14T22:13:40.000Z']);
  expect(inOneGo(throughSnapshot(machine.state).catalog.summaries({}, 1)).services).toMatchObject([
    { changed_at: null },
  ]);
});
