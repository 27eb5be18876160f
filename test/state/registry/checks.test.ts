import { describe, expect, test } from 'vitest';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import { conditionOf } from '../../../src/shared/replicated/conditions.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { CheckReport } from '../../../src/shared/replicated/machine.ts';
import { sealed } from '../../../src/shared/replicated/validation/validation.ts';
import { toRecord } from '../../../src/state/registry/catalog/views.ts';
import { decodeClientCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { deadline } from '../../../src/state/registry/leases.ts';
import { levelOf } from '../../../src/state/registry/levels.ts';
import { bytesOf, captureOf, decodeCapture, hashOf, MachineDriver, stateOf } from '../../harness/machine-driver.ts';

const never = Number.POSITIVE_INFINITY;
const origin = { address: '10.0.0.1' };

function stored(more: object) {
  const body = { name: 'db', id: 'db-1', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' }, ...more };
  const registration = parseRegistration(body, defaultTtlPolicy, () => '');
  return registration.checks?.some(({ type }) => type !== 'ttl') ? sealed({ ...registration, origin }) : registration;
}

function ofConsul(service: object) {
  const { body, compat } = toRegistration(parseService({ Name: 'db', ...service }, 'agent', '10.0.0.1'));
  return sealed({ ...stored(body), compat });
}

class Machine extends MachineDriver {
  constructor(featureLevel = levelFor.checks) {
    super();
    this.openTerm(1, false);
    this.apply({ type: 'raise-level', featureLevel }, '');
  }

  add(registration: ReturnType<typeof stored>) {
    const { result } = this.apply({ type: 'register', registration, validateDependencies: false });
    if (result.type !== 'registered') throw new Error(result.type);
    return result.result;
  }

  report(leaseId: number, status: CheckReport['status'], more: Partial<CheckReport> = {}) {
    const revision = this.lease(leaseId).checks?.[more.position ?? 0]?.revision ?? 0;
    const report = { leaseId, position: 0, revision, status, output: '', removes: false, ...more };
    return this.apply({ type: 'report-checks', reports: [report] }).events.map(({ type }) => type);
  }
}

describe('a probed check', () => {
  test('decides the status, and only a changed result is an event', () => {
    const machine = new Machine();
    const { lease_id: lease, status } = machine.add(stored({ checks: [{ type: 'tcp' }, { type: 'http' }] }));
    expect(status).toBe('unknown');
    expect(machine.report(lease, 'passing')).toEqual(['updated']);
    expect(machine.report(lease, 'warning', { position: 1 })).toEqual(['status']);
    expect(machine.lease(lease).status).toBe('up');
    expect(machine.report(lease, 'passing')).toEqual([]);
    expect(machine.report(lease, 'critical', { output: 'refused' })).toEqual(['status']);
    expect(machine.report(lease, 'critical', { output: 'timeout' })).toEqual(['updated']);
    expect(machine.heartbeat(lease)).toMatchObject({ leases: [{ status: 'unhealthy' }] });
    expect(deadline(machine.lease(lease)).atLeaseMs).toBe(never);
    expect(machine.state.catalog.checked.failing).toBe(1);
  });

  test('ignores a report of a probe that began before its last change', () => {
    const machine = new Machine();
    const { lease_id: lease, revision } = machine.add(stored({ checks: [{ type: 'tcp' }] }));
    machine.report(lease, 'passing');
    expect(machine.report(lease, 'critical', { revision })).toEqual([]);
  });

  test('removes its instance when it was critical, and no heartbeat came, for remove_after', () => {
    const machine = new Machine();
    const { lease_id: lease } = machine.add(stored({ checks: [{ type: 'tcp' }] }));
    machine.pass(600_000);
    expect(machine.report(lease, 'critical', { removes: true })).toEqual(['status']);
    machine.pass(59_000);
    expect(machine.report(lease, 'critical', { removes: true })).toEqual([]);
    machine.heartbeat(lease);
    machine.pass(59_000);
    expect(machine.report(lease, 'critical', { removes: true })).toEqual([]);
    machine.pass(1_000);
    expect(machine.report(lease, 'critical')).toEqual([]);
    expect(machine.report(lease, 'critical', { removes: true })).toEqual(['expired']);
    expect(machine.state.catalog.checked).toMatchObject({ failing: 0, probed: new Set() });
  });

  test.each([
    [undefined, []],
    [90, ['expired']],
  ])('of a permanent instance with its own remove_after of %s ends in %j', (remove_after, events) => {
    const machine = new Machine();
    const { lease_id: lease } = machine.add(stored({ permanent: true, checks: [{ type: 'tcp', remove_after }] }));
    machine.report(lease, 'critical');
    machine.pass(90_000);
    expect(machine.report(lease, 'critical', { removes: true })).toEqual(events);
  });

  test('keeps its result when the instance registers again, unless its target changes', () => {
    const machine = new Machine();
    machine.report(machine.add(stored({ checks: [{ type: 'tcp' }] })).lease_id, 'passing');
    expect(machine.add(stored({ version: '2.0.0', checks: [{ type: 'tcp' }] })).status).toBe('up');
    expect(machine.add(stored({ checks: [{ type: 'tcp', target: '10.0.0.1:81' }] })).status).toBe('unknown');
  });

  test('shows neither its headers nor its body', () => {
    const machine = new Machine();
    const check = { type: 'http', method: 'POST', headers: { authorization: 'secret' }, body: 'secret' };
    const record = toRecord(machine.lease(machine.add(stored({ checks: [check] })).lease_id));
    expect(record.checks).toMatchObject([
      { id: 'http', target: 'http://10.0.0.1/', method: 'POST', status: 'unknown' },
    ]);
    expect(JSON.stringify(record)).not.toMatch(/secret|origin/);
  });
});

describe('a check of the type ttl', () => {
  test('needs heartbeats beside the probes', () => {
    const machine = new Machine();
    const { lease_id: lease } = machine.add(stored({ checks: [{ type: 'tcp' }, { type: 'ttl' }] }));
    machine.report(lease, 'passing');
    expect(deadline(machine.lease(lease))).toMatchObject({ to: 'unhealthy', atLeaseMs: machine.leaseMs + 30_000 });
    machine.expire(lease, 'unhealthy');
    expect(machine.lease(lease)).toMatchObject({ status: 'unhealthy', checks: [{}, { output: 'TTL expired' }] });
    expect(deadline(machine.lease(lease))).toMatchObject({ to: 'removed', atLeaseMs: machine.leaseMs + 60_000 });
    expect(machine.heartbeat(lease)).toMatchObject({ leases: [{ status: 'up' }] });
  });

  test('of Consul begins critical, and only DeregisterCriticalServiceAfter removes it', () => {
    const machine = new Machine();
    const { name, id, lease_id: lease, status } = machine.add(ofConsul({ Check: { TTL: '10s' } }));
    expect([status, deadline(machine.lease(lease)).atLeaseMs]).toEqual(['unhealthy', never]);
    machine.pass(5_000);
    machine.apply({ type: 'set-check', name, id, check: 'service:db', status: 'warning', output: 'slow' });
    expect(deadline(machine.lease(lease))).toMatchObject({ to: 'unhealthy', atLeaseMs: machine.leaseMs + 10_000 });
    const again = machine.add(ofConsul({ Check: { TTL: '10s', DeregisterCriticalServiceAfter: '1s' } }));
    expect(again.status).toBe('up');
    machine.apply({ type: 'set-check', name, id, check: 'service:db', status: 'critical', output: '' });
    expect(deadline(machine.lease(again.lease_id))).toMatchObject({
      to: 'removed',
      atLeaseMs: machine.leaseMs + 60_000,
    });
  });
});

test.each([{}, { Port: 81 }])(
  'a failed service that registers again with %j gets the whole time until its removal',
  (changes) => {
    const machine = new Machine();
    const service = { Check: { TTL: '30s', DeregisterCriticalServiceAfter: '1m' } };
    machine.add(ofConsul(service));
    machine.pass(56_000);
    const { lease_id, status } = machine.add(ofConsul({ ...service, ...changes }));
    expect([status, deadline(machine.lease(lease_id)).atLeaseMs]).toEqual(['unhealthy', machine.leaseMs + 60_000]);
  },
);

test('an unchanged native registration passes its check of the type ttl', () => {
  const machine = new Machine();
  const registration = stored({ permanent: true, checks: [{ type: 'ttl' }] });
  machine.expire(machine.add(registration).lease_id, 'unhealthy');
  expect(machine.add(registration).status).toBe('up');
});

test('a permanent instance never expires, and registering it again changes nothing', () => {
  const machine = new Machine();
  const first = machine.add(stored({ permanent: true }));
  expect(deadline(machine.lease(first.lease_id)).atLeaseMs).toBe(never);
  expect(machine.add(stored({ permanent: true }))).toEqual({ ...first, created: false });
});

test('after a cold start, checks are unknown, and a permanent instance without any is up', () => {
  const machine = new Machine();
  machine.add(stored({ id: 'plain', permanent: true }));
  machine.report(machine.add(stored({ checks: [{ type: 'tcp' }] })).lease_id, 'passing');
  machine.openTerm(2, true);
  expect([machine.statusOf('db', 'plain'), machine.statusOf('db', 'db-1')]).toEqual(['up', 'unknown']);
});

test.each([
  [levelFor.checks, 'unknown'],
  [levelFor.checks + 1, 'unchecked'],
])(
  'after a cold start at level %i, an instance with a critical check is unknown, and gets the traffic of %s',
  (level, health) => {
    const machine = new Machine(level);
    const { lease_id: lease } = machine.add(stored({ checks: [{ type: 'tcp', remove_after: 10 }] }));
    machine.report(lease, 'critical');
    machine.pass(600_000);
    machine.openTerm(2, true);
    expect(machine.statusOf('db', 'db-1')).toBe('unknown');
    expect(conditionOf(machine.lease(lease)).health).toBe(health);
    expect(machine.report(lease, 'critical', { removes: true })).not.toContain('expired');
  },
);

test.each([
  { failures_before_critical: 2 },
  { failures_before_warning: 1 },
  { success_before_passing: 2 },
  { disable_redirects: true },
])('a check with %j needs a later level', (option) => {
  const withOptions = (options: object) =>
    stored({ checks: [{ type: 'ttl' }, { type: 'http', timeout: 10, ...options }] });
  const registration = withOptions(option);
  expect(levelOf({ type: 'register', registration, validateDependencies: false })).toBe(levelFor.checks + 1);
});

test.each([
  [levelFor.checks, undefined],
  [levelFor.checks + 1, 'repair'],
])("at level %i, Consul's maintenance gives an instance that drains already the reason %s", (level, reason) => {
  const machine = new Machine(level);
  const { name, id, lease_id: lease } = machine.add(ofConsul({}));
  const drain = (more: object) => machine.apply({ type: 'set-maintenance', name, id, draining: true, ...more });
  drain({});
  drain({ reason: 'repair' });
  expect([drain({ reason: 'another' }).events, drain({}).events]).toEqual([[], []]);
  expect(machine.lease(lease).maintenance?.reason).toBe(reason);
});

test('a snapshot has the checks, the reason of a maintenance, and the last change of each service', () => {
  const machine = new Machine();
  machine.report(machine.add(stored({ checks: [{ type: 'tcp' }] })).lease_id, 'critical', { output: 'a\t,{"b"}\n' });
  const { name, id } = machine.add(ofConsul({ ID: 'x', Meta: { metadata: 'x' }, Weights: { Passing: 3 } }));
  machine.apply({ type: 'set-maintenance', name, id, draining: true, reason: 'repair\t}' });
  for (const each of ['one', 'two']) machine.register('web', each);
  machine.register('gone', 'one');
  machine.deregister('web', 'two');
  const { revision } = machine.state.position;
  machine.deregister('gone', 'one');
  machine.register('later', 'one');

  const restored = stateOf(decodeCapture(bytesOf(captureOf(machine.state)), 7));
  expect(hashOf(restored)).toBe(hashOf(machine.state));
  expect([...restored.catalog.all()]).toEqual([...machine.state.catalog.all()]);
  expect(restored.catalog.find(name, id)?.maintenance).toEqual({ draining: true, weight: 300, reason: 'repair\t}' });
  for (const state of [machine.state, restored]) {
    const changes = ['web', 'gone', 'later', undefined].map((service) => state.lastChange(service) - revision);
    expect(changes).toEqual([0, 1, 2, 2]);
  }
});

test('the last change of a service never goes back, however many removals are forgotten', () => {
  const machine = new Machine();
  const services = Array.from({ length: 5_002 }, (_, i) => `service-${i}`);
  const changes = services.map((service) => {
    for (const id of ['one', 'two']) machine.register(service, id);
    machine.deregister(service, 'two');
    return machine.state.lastChange(service);
  });
  expect(services.filter((service, i) => machine.state.lastChange(service) < (changes[i] ?? 0))).toEqual([]);
  expect(captureOf(machine.state).header.changes?.removals).toHaveLength(5_000);
});

test('the leader takes checks only at their feature level, and only complete ones', () => {
  const commandOf = (registration: ReturnType<typeof stored>) =>
    ({ type: 'register', registration, validateDependencies: false }) as const;
  const decode = (registration: ReturnType<typeof stored>) =>
    decodeClientCommand('id', encodeCommand('id', commandOf(registration)));
  const checked = stored({ checks: [{ type: 'tcp' }] });
  const all = [
    checked,
    stored({ permanent: true }),
    ofConsul({ Check: { HTTP: 'http://a:b@10.0.0.1', Interval: '10s' } }),
  ];
  expect(all.map((each) => levelOf(decode(each)))).toEqual(all.map(() => levelFor.checks));
  expect(() => decode({ ...checked, origin: undefined })).toThrow('incomplete');
  expect(() => decode({ ...checked, checks: [{ type: 'tcp' }] as never })).toThrow('incomplete');
});

test.each([
  [levelFor.failedChecks, 'critical', 'unchecked'],
  [levelFor.failedChecks, 'unknown', 'unchecked'],
  [levelFor.failedChecks, 'passing', 'unknown'],
  [levelFor.failedChecks - 1, 'critical', 'unknown'],
] as const)('at level %i, an instance whose check was %s is %s at a new address', (level, result, health) => {
  const machine = new Machine(level);
  const addAt = (REST: string) => machine.add(stored({ interfaces: { REST }, checks: [{ type: 'http' }] })).lease_id;
  machine.report(addAt('http://10.0.0.1:80'), result);
  machine.pass(5_000);
  expect(conditionOf(machine.lease(addAt('http://10.0.0.1:81'))).health).toBe(health);
});
