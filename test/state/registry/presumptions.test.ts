import { beforeEach, describe, expect, test } from 'vitest';
import { reasonOf } from '../../../src/projections/history/change-reasons.ts';
import { decodeEvents, encodePage } from '../../../src/projections/history/event-page.ts';
import { toChangeEvent } from '../../../src/projections/history/watching.ts';
import { completeChecks } from '../../../src/shared/replicated/checks/check-schemas.ts';
import type { CheckStatus } from '../../../src/shared/replicated/checks/checks.ts';
import { conditionOf, conditionOfRecord } from '../../../src/shared/replicated/conditions.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import { agentService, nodeKey } from '../../../src/shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import type { ChangeSourceCommand } from '../../../src/shared/replicated/sources/source-commands.ts';
import { defaultSourceTimes } from '../../../src/shared/replicated/sources/sources.ts';
import { newRecord } from '../../../src/state/registry/catalog/views.ts';
import { deadline } from '../../../src/state/registry/leases.ts';
import { maxCopiesPerEntry } from '../../../src/state/registry/sources/source-table.ts';
import {
  bytesOf,
  captureOf,
  decodeCapture,
  MachineDriver,
  registration,
  stateOf,
  throughSnapshot,
  ttl,
} from '../../harness/machine-driver.ts';
import { sessionRequest } from './locks/lock-commands.ts';
import { lockStep } from './locks/lock-driver.ts';
import { changing, opening, putOf } from './sources/source-commands.ts';

let machine: MachineDriver;

function found(featureLevel: number): void {
  machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel });
}

beforeEach(() => found(levelFor.presumptions));

const listed = (id: string) =>
  (machine.state.catalog.find('billing', id) ?? machine.state.copies.find('billing', id)) as Instance;
const coldStart = () => machine.openTerm(machine.state.position.term + 1, true);

/** Returns the status and the row of the traffic table, on which a member, its snapshot and its clients must agree. */
function shown(id: string): string {
  const instance = listed(id);
  const restored = throughSnapshot(machine.state);
  expect(restored.catalog.find('billing', id) ?? restored.copies.find('billing', id)).toEqual(instance);
  expect(conditionOfRecord(newRecord(instance))).toEqual(conditionOf(instance));
  return `${instance.status} ${conditionOf(instance).health}`;
}

function register(id: string, own: Partial<Registration> = {}): number {
  const command = { registration: { ...registration('billing', id), ...own }, validateDependencies: false };
  machine.apply({ type: 'register', ...command });
  machine.pass(1);
  return listed(id).leaseId;
}

function restore(): void {
  const capture = captureOf(machine.state);
  Object.assign(machine, { state: stateOf({ ...capture, header: { ...capture.header, term: 0 } }) });
  coldStart();
}

describe('an instance with heartbeats', () => {
  test('keeps its traffic through two cold starts, until its next heartbeat makes it up', () => {
    const leaseId = register('a');
    const { events } = coldStart();
    expect(events.map((event) => toChangeEvent(event, {}).record.changed)).toEqual([['status']]);
    expect(decodeEvents(encodePage(events))).toMatchObject([{ instance: { presumed: 'up' } }]);
    expect(coldStart().events).toEqual([]);
    expect(shown('a')).toBe('unknown presumed');
    machine.heartbeat(leaseId);
    expect(shown('a')).toBe('up up');
    expect(listed('a')).not.toHaveProperty('presumed');
  });

  test('loses its traffic after unhealthy_after, stays unknown, and is removed after remove_after', () => {
    const leaseId = register('a');
    machine.pass(20_000);
    coldStart();
    expect(deadline(listed('a'))).toMatchObject({ atLeaseMs: machine.leaseMs + ttl.unhealthy_after * 1_000 });
    const { events } = machine.expire(leaseId, 'unhealthy');
    expect(events.map((event) => [event.type, toChangeEvent(event, {}).record.changed, reasonOf(event)])).toEqual([
      ['updated', ['presumed'], 'no heartbeat'],
    ]);
    expect(deadline(listed('a'))).toMatchObject({
      to: 'removed',
      atLeaseMs: machine.leaseMs + ttl.remove_after * 1_000,
    });
    expect(shown('a')).toBe('unknown unhealthy');
    coldStart();
    expect(shown('a')).toBe('unknown unhealthy');
  });

  test('gets no traffic back if it was unhealthy, until it sends a heartbeat', () => {
    const leaseId = register('a');
    machine.expire(leaseId, 'unhealthy');
    coldStart();
    expect(shown('a')).toBe('unknown unhealthy');
    expect(deadline(listed('a'))).toMatchObject({ to: 'removed' });
    machine.heartbeat(leaseId);
    expect(shown('a')).toBe('up up');
  });

  test('stays presumed when it is drained', () => {
    register('a');
    coldStart();
    machine.apply({ type: 'set-maintenance', name: 'billing', id: 'a', draining: true });
    expect(conditionOf(listed('a'))).toEqual({ health: 'presumed', drain: 'draining' });
  });

  test('is not presumed after a restore, even if the backup has a presumption', () => {
    register('a');
    coldStart();
    register('b');
    restore();
    expect(['a', 'b'].map(shown)).toEqual(['unknown unknown', 'unknown unknown']);
  });

  test('is not presumed below the feature level', () => {
    found(levelFor.presumptions - 1);
    register('a');
    coldStart();
    expect(shown('a')).toBe('unknown unknown');
  });

  test('stays the leader while it is presumed, and no longer', () => {
    const [leader, other] = [register('a', { candidate: true }), register('b', { candidate: true })];
    coldStart();
    machine.heartbeat(other);
    expect(listed('a').leaderToken).toBeDefined();
    machine.pass(ttl.unhealthy_after * 1_000);
    const { events } = machine.expire(leader, 'unhealthy');
    expect([listed('a').leaderToken, events.at(-1)?.reason]).toEqual([
      undefined,
      'elected because a sent no heartbeat after the registry restarted',
    ]);
  });

  test('is damage in a snapshot if it is presumed without being unknown', () => {
    register('a');
    coldStart();
    const damaged = bytesOf(captureOf(machine.state)).toString().replace('"unknown"', '"up"');
    expect(() => decodeCapture(Buffer.from(damaged))).toThrow("the status 'up' is presumed 'up'");
  });
});

describe.each([
  ['heartbeats', 'unknown unhealthy'],
  ['a probe', 'unknown unchecked'],
])('an instance with %s whose node loses a lock', (kind, doubted) => {
  beforeEach(() => found(levelFor.massSilence));

  function observe(id: string): void {
    const { leaseId, checks } = listed(id);
    const report = { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, output: '' };
    if (checks) machine.apply({ type: 'report-checks', reports: [{ ...report, status: 'passing', removes: false }] });
    else machine.heartbeat(leaseId);
    machine.pass(1);
  }

  /** Each instance runs on a node with the name of its id, and the node `old` holds the lock. */
  function start(...ids: string[]): void {
    for (const id of ids) {
      const check = { id: 'role', type: 'tcp', target: `${id}:80`, interval: 5, timeout: 1 } as const;
      register(id, { interfaces: { REST: `http://${id}:80` }, ...(kind === 'a probe' && { checks: [check] }) });
      observe(id);
    }
    const session = sessionRequest('primary', { node: 'old', lifeMs: 10_000, checks: [] });
    machine.apply({ type: 'create-session', session, maxBytes: 1e6 });
    const operations = [lockStep('primary', 'primary')];
    machine.apply({ type: 'transact-keys', operations, quota: { keys: 9, bytes: 1e6 } });
  }

  function loseLock(): void {
    machine.pass(10_000);
    const { leaseId = 0, renewedIndex: heartbeatIndex = 0 } = machine.state.sessions.find('primary') ?? {};
    const { term } = machine.state.position;
    machine.apply({ type: 'expire', term, items: [{ leaseId, heartbeatIndex, to: 'removed' }] });
    machine.pass(1);
  }

  test.each([
    ['before', [loseLock, coldStart]],
    ['after', [coldStart, loseLock]],
  ])('%s a cold start is not presumed up beside another instance', (_, steps) => {
    start('old', 'new');
    for (const step of steps) step();
    expect(['old', 'new'].map(shown)).toEqual([doubted, 'unknown presumed']);
    coldStart();
    expect(shown('old')).toBe(doubted);
    observe('old');
    expect(shown('old')).toBe('up up');
  });

  test('leaves the other sessions of the node alive', () => {
    start('old', 'new');
    const checks = kind === 'a probe' ? [{ name: 'billing', id: 'old', check: 'role', shownId: 'role' }] : [];
    machine.apply({ type: 'create-session', session: sessionRequest('other', { node: 'old', checks }), maxBytes: 1e6 });
    for (const step of [loseLock, coldStart, coldStart]) step();
    expect(shown('old')).toBe(doubted);
    expect(machine.state.sessions.all().map(({ id }) => id)).toEqual(['other']);
  });

  test('casts no doubt on the node itself', () => {
    for (const id of ['old', 'new']) {
      const node = { ...registration(agentService, id), metadata: { [nodeKey]: id } };
      machine.apply({ type: 'register', registration: node, validateDependencies: false });
    }
    start('old', 'new');
    loseLock();
    coldStart();
    expect(machine.state.catalog.find(agentService, 'old')?.presumed).toBe('up');
  });

  test('stays presumed as the last instance of its service', () => {
    start('old');
    coldStart();
    loseLock();
    expect(shown('old')).toBe('unknown presumed');
  });

  test('is presumed if it was observed after the loss', () => {
    start('old', 'new');
    loseLock();
    machine.pass(kind === 'a probe' ? 60_000 : 1);
    observe('old');
    coldStart();
    expect(shown('old')).toBe('unknown presumed');
  });

  test('keeps its traffic if it was observed since the cold start', () => {
    start('old', 'new');
    coldStart();
    observe('old');
    loseLock();
    expect(shown('old')).toBe('up up');
  });
});

describe('an instance with checks', () => {
  const probed = (...ids: string[]) => ({
    checks: completeChecks(
      ids.map((id) => ({ id, type: 'tcp', target: `${id}:1` })),
      {},
      ttl,
    ),
    origin: { address: '10.0.0.1' },
  });

  function report(position: number, status: CheckStatus, output = status): void {
    const { leaseId, checks } = listed('a');
    const revision = checks?.[position]?.revision ?? 0;
    machine.apply({
      type: 'report-checks',
      reports: [{ leaseId, position, revision, status, output, removes: false }],
    });
  }

  beforeEach(() => {
    register('a', probed('one', 'two'));
    report(0, 'passing');
  });

  test.each([
    ['passing', 'presumed'],
    ['warning', 'warning'],
    ['critical', 'unchecked'],
    ['unknown', 'unchecked'],
  ] as const)('whose check was %s has the row %s after a cold start', (status, row) => {
    report(1, status);
    coldStart();
    expect(shown('a')).toBe(`unknown ${row}`);
  });

  test.each([
    ['passing', 'up up'],
    ['critical', 'unhealthy unhealthy'],
    ['unknown', 'unknown unknown'],
  ] as const)('stays presumed until its last check is reported as %s', (status, expected) => {
    report(1, 'passing');
    coldStart();
    report(0, 'passing');
    expect(shown('a')).toBe('unknown presumed');
    report(1, status);
    expect(shown('a')).toBe(expected);
  });

  test('stays presumed when it registers again, unless it adds a check', () => {
    report(1, 'passing');
    coldStart();
    register('a', probed('one', 'two'));
    expect(shown('a')).toBe('unknown presumed');
    register('a', probed('one', 'two', 'three'));
    expect(shown('a')).toBe('unknown unknown');
  });

  test('is not presumed after a restore', () => {
    report(1, 'passing');
    coldStart();
    restore();
    expect(shown('a')).toBe('unknown unknown');
  });
});

describe.each([
  ['a source', {}],
  ['a remote source', { distance: 1 }],
])('the instances of %s', (_, place) => {
  const ids = ['prod-a', 'prod-b', 'prod-c'];
  const unknownAfterMs = defaultSourceTimes.unknown_after * 1_000;
  const expireDue = () =>
    machine.apply({
      type: 'expire',
      term: machine.state.position.term,
      items: machine.state.sources.dueAt(machine.leaseMs),
    });

  function change(changes: Partial<ChangeSourceCommand>): void {
    const { result } = machine.apply(opening('prod', place));
    machine.apply(changing('prod', (result as { leaseId: number }).leaseId, changes));
  }

  beforeEach(() => {
    const puts = [putOf('prod', 'a'), putOf('prod', 'b', { warning: true }), putOf('prod', 'c', { status: 'unknown' })];
    change({ puts, inSync: true });
  });

  test('keep their traffic through two cold starts, until unknown_after has passed', () => {
    for (const _start of [1, 2]) {
      coldStart();
      machine.pass(unknownAfterMs - 1);
      expireDue();
      expect(ids.map(shown)).toEqual(['unknown presumed', 'unknown warning', 'unknown unknown']);
    }
    machine.pass(1);
    expireDue();
    coldStart();
    expect(ids.map(shown)).toEqual(['unknown unknown', 'unknown unknown', 'unknown unknown']);
  });

  test.each([
    ['a put', { puts: [putOf('prod', 'a')] }, 'up up'],
    ['a put of the status unknown', { puts: [putOf('prod', 'a', { status: 'unknown' })] }, 'unknown unknown'],
    ['a doubt', { doubts: [{ name: 'billing', id: 'prod-a' }] }, 'unknown unknown'],
    ['a sync that has not put them', { inSync: true }, 'unknown unknown'],
  ])('are no longer presumed after %s', (_what, changes, expected) => {
    coldStart();
    change({});
    expect(shown('prod-a')).toBe('unknown presumed');
    change(changes);
    expect(shown('prod-a')).toBe(expected);
  });

  test('all lose their presumption, even if that takes several entries', () => {
    const puts = Array.from({ length: maxCopiesPerEntry }, (_each, i) => putOf('prod', `n${i}`));
    change({ puts, inSync: true });
    coldStart();
    machine.pass(unknownAfterMs);
    expireDue();
    Object.assign(machine, { state: throughSnapshot(machine.state) });
    expireDue();
    expect(shown(`prod-n${maxCopiesPerEntry - 1}`)).toBe('unknown unknown');
    expect(machine.state.sources.dueAt(machine.leaseMs)).toEqual([]);
  });

  test('are not presumed after a restore', () => {
    coldStart();
    restore();
    expect(shown('prod-a')).toBe('unknown unknown');
  });
});
