import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { EventHistory } from '../../../src/projections/history/event-history.ts';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { Verdicts } from '../../../src/projections/views/verdict/index.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { unservedText } from '../../../src/shared/model/advice/unserved.ts';
import type { Overview } from '../../../src/shared/model/overview.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import { registration } from '../../harness/machine-driver.ts';
import { RecordedMachine } from '../../state/registry/recorded-machine.ts';

let machine: RecordedMachine;
const overview = (): Overview => inOneGo(machine.overview()).value;
const problems = () => overview().problems.map(({ service, kind }) => [service, kind]);

beforeEach(() => {
  machine = new RecordedMachine();
  machine.openTerm(1, false);
});

test('counts services and instances, and finds no problem if all are up', () => {
  machine.register('web', 'a', { dependencies: ['billing'] });
  machine.register('billing', 'a');
  machine.register('billing', 'b');
  expect(overview()).toEqual({
    at: '2023-11-14T22:13:20.000Z',
    services: 2,
    services_missing: 0,
    environments: [{ environment: 'production', services: 2, problems: 0 }],
    instances: 3,
    instances_up: 3,
    instances_serving: 3,
    instances_unhealthy: 0,
    instances_unknown: 0,
    failed_regions: [],
    problems: [],
    problems_total: 0,
    failures_known_since: null,
  });
});

test('reports since when it knows the failures, until its history covers an hour', () => {
  machine.register('web', 'a');
  const { state } = machine;
  const since = (agoMs: number) => {
    const history = new EventHistory(
      { revision: state.position.revision, wallMs: state.position.wallMs - agoMs },
      10,
      1_000,
    );
    return inOneGo(makingOverview(state.catalog, state.position, history, { rosters: state.rosters })).value
      .failures_known_since;
  };
  expect(since(20_000)).toBe('2023-11-14T22:13:00.000Z');
  expect(since(3_600_000)).toBeNull();
});

test('judges a healthy dependency once, however many failed services need it', () => {
  machine.register('database', 'a');
  const failing = ['web', 'shop', 'mail'].map((name) => machine.register(name, 'a', { dependencies: ['database'] }));
  machine.pass(30_000);
  for (const { lease_id } of failing) machine.expire(lease_id, 'unhealthy');
  const judging = vi.spyOn(Verdicts.prototype, 'judging');
  onTestFinished(() => judging.mockRestore());
  expect(problems()).toHaveLength(3);
  expect(judging.mock.calls.filter(([service]) => service === 'database')).toHaveLength(1);
});

test('lists services that break others first, then services that are down, then unhealthy ones', () => {
  for (const [name, dependencies] of Object.entries({ web: ['a-missing', 'down-1'], shop: ['down-1', 'z'] })) {
    machine.register(name, 'a', { dependencies });
  }
  const down = ['down-0', 'down-1', 'z'].map((name) => machine.register(name, 'a').lease_id);
  const up = machine.register('z', 'b').lease_id;
  machine.pass(30_000);
  for (const leaseId of down) machine.expire(leaseId, 'unhealthy');
  expect(problems()).toEqual([
    ['down-1', 'down'],
    ['down-0', 'down'],
    ['z', 'unhealthy'],
    // Many services name systems that never register.
    ['a-missing', 'missing'],
  ]);
  machine.expire(up, 'unhealthy');
  expect(problems()[1]).toEqual(['z', 'down']);
});

test('names the unhealthy instances, since when, and when the next one will be removed', () => {
  const leases = ['c', 'b', 'a'].map((id) => machine.register('web', id).lease_id);
  machine.pass(10_000);
  machine.heartbeat(...leases.slice(1));
  machine.pass(30_000);
  for (const leaseId of leases.slice(0, 2)) machine.expire(leaseId, 'unhealthy');
  expect(overview().problems).toMatchObject([
    {
      instances: 3,
      instances_up: 1,
      affected: ['b', 'c'],
      affected_total: 2,
      since: '2023-11-14T22:13:50.000Z',
      removal_at: '2023-11-14T22:14:20.000Z',
    },
  ]);
});

test('lists a service whose instances are unknown after a restart of the cluster as unserved, and not as down', () => {
  machine.register('web', 'a');
  machine.openTerm(2, true);
  const problem = { kind: 'unserved', unserved: { interfaces: ['mcp'], states: ['unknown'] } };
  expect(overview()).toMatchObject({ instances_unknown: 1, problems: [problem] });
});

test('lists a service while no candidate of an environment can lead, but not during a handover', () => {
  machine.apply({ type: 'raise-level', featureLevel: levelFor.locks }, '');
  const enter = (id: string, more: Partial<Registration>) => {
    const candidate = { ...registration('db', id), candidate: true, ...more };
    machine.apply({ type: 'register', registration: candidate, validateDependencies: false });
  };
  const drain = (id: string) => machine.apply({ type: 'set-maintenance', name: 'db', id, draining: true });
  const texts = () => overview().problems.map(({ unserved }) => unserved && unservedText(unserved));
  enter('a', { metadata: { environment: 'production' }, confirms_handover: true });
  enter('b', { metadata: { environment: 'production' } });
  enter('c', { interfaces: { SQL: '10.0.0.1:5432' } });
  drain('a');
  expect(texts()).toEqual([]);
  drain('b');
  // The instance without a label serves production, and leads it.
  expect(texts()).toEqual([]);
  drain('c');
  expect(texts()).toEqual(["no instance in Consul's API, and no leader (draining)"]);
  machine.deregister('db', 'c');
  expect(texts()).toEqual(['no leader in production (draining)']);
  machine.pass(120_000);
  machine.register('db', 'plain');
  for (const id of ['a', 'b']) machine.deregister('db', id);
  expect(texts()).toEqual([]);
});

test('returns all problems: the worst 100 first with their details, and only numbers of the others', () => {
  for (let i = 0; i < 5_000; i++) machine.register(`web-${i}`, 'a', { dependencies: [`gone-${i % 150}`] });
  const { problems, problems_total } = overview();
  expect([problems.length, problems_total]).toEqual([150, 150]);
  expect(problems[0]).toMatchObject({ service: 'gone-0', dependents_total: 34 });
  expect(problems[0]?.dependents).toEqual(
    Array.from({ length: 34 }, (_, i) => `web-${i * 150}`)
      .sort()
      .slice(0, 10),
  );
  const hasDetails = problems.map(({ dependents, up_history }) => dependents.length * up_history.length > 0);
  expect(hasDetails).toEqual(problems.map((_, position) => position < 100));
  expect(new Set(problems.map(({ service }) => service)).size).toBe(150);
  expect(problems.at(-1)).toMatchObject({ kind: 'missing', instances: 0, dependents_total: 33 });
});

test('names the first services that need a missing one, even if thousands do', () => {
  for (let i = 0; i < 4_100; i++) machine.register(`web-${i}`, 'a', { dependencies: ['gone'] });
  const dependents = ['web-0', 'web-1', 'web-10', 'web-100', 'web-1000', 'web-1001', 'web-1002', 'web-1003'];
  const { problems } = overview();
  expect(problems).toMatchObject([{ service: 'gone', dependents_total: 4_100 }]);
  expect(problems[0]?.dependents).toEqual([...dependents, 'web-1004', 'web-1005']);
  for (let i = 10; i < 4_100; i++) machine.deregister(`web-${i}`, 'a');
  expect(overview().problems[0]?.dependents).toEqual(Array.from({ length: 10 }, (_, i) => `web-${i}`));
});

/** Lets the instance become unhealthy after 30 s without a heartbeat. */
function lose(leaseId: number): void {
  machine.pass(30_000);
  machine.expire(leaseId, 'unhealthy');
}

test('only counts most missing services if a few registrations name many', () => {
  for (let i = 0; i < 30; i++) {
    const dependencies = Array.from({ length: 1_000 }, (_, d) => `d-${i}-${d}`);
    machine.register('web', `a-${i}`, { dependencies });
  }
  const { slices, value } = inSlices();
  expect(slices).toBeLessThan(27);
  expect(value).toMatchObject({ services_missing: 30_000, problems_total: 30_000 });
});

/** The overview, and in how many slices it was made. */
function inSlices(): { readonly slices: number; readonly value: Overview } {
  const making = machine.overview();
  let slices = 1;
  let step = making.next();
  for (; !step.done; step = making.next()) slices++;
  return { slices, value: step.value.value };
}

// In one go, 4,000 instances with many addresses blocked a member for 14 seconds.
test('looks at the failed instances of one service in several slices', () => {
  const leases = Array.from({ length: 2_000 }, (_, i) => machine.register('web', `a-${i}`).lease_id);
  for (const leaseId of leases) machine.expire(leaseId, 'removed');
  const { slices, value } = inSlices();
  expect(slices).toBeGreaterThan(5);
  expect(value.problems).toMatchObject([{ service: 'web', instances_expired: 2_000 }]);
});

// Otherwise default reads would get it again, and long polls would not return.
test('does not have the revision of a change that it missed between two slices', () => {
  for (let i = 0; i < 500; i++) machine.expire(machine.register('web', `a-${i}`).lease_id, 'removed');
  const making = machine.overview();
  const { revision } = machine.state.position;
  let step = making.next();
  for (let i = 0; !step.done; step = making.next()) machine.register('shop', 'a', { dependencies: [`typo-${i++}`] });
  expect(step.value.revision).toBe(revision);
});

test('sorts no long list of events in one go', () => {
  for (let i = 0; i < 500; i++) machine.expire(machine.register('web', `a-${i}`).lease_id, 'removed');
  const sort = vi.spyOn(Array.prototype, 'sort');
  overview();
  const longest = Math.max(0, ...sort.mock.contexts.map((list) => (list as unknown[]).length));
  sort.mockRestore();
  expect(longest).toBeLessThan(250);
});

test('reads the many events of one service in several slices', () => {
  let events = 0;
  class CountingHistory extends EventHistory {
    override *ofService(name: string) {
      for (const event of super.ofService(name)) {
        events++;
        yield event;
      }
    }
  }
  machine.history = new CountingHistory(machine.state.position, 50_000, 1e9);
  for (let i = 0; i < 10_000; i++) machine.register('web', 'restarts');
  for (const _ of machine.overview()) {
    expect(events).toBeLessThan(3_000);
    events = 0;
  }
  expect(events).toBeLessThan(3_000);
});

test('has the time, the last instance and the number of instances up of a missing service', () => {
  machine.register('web', 'a', { dependencies: ['ledger', 'typo'] });
  const { lease_id } = machine.register('ledger', 'one');
  machine.pass(1_000);
  lose(lease_id);
  machine.pass(30_000);
  machine.expire(lease_id, 'removed');
  machine.pass(30_000);
  machine.register('web', 'b');
  const [ledger, typo] = overview().problems;
  expect(ledger).toMatchObject({
    kind: 'missing',
    since: '2023-11-14T22:13:51.000Z',
    last_seen: { id: 'one', version: '1.0.0', at: '2023-11-14T22:14:21.000Z' },
    up_history: [
      { at: '2023-11-14T21:44:51.000Z', up: 0 },
      { at: '2023-11-14T22:13:20.000Z', up: 1 },
      { at: '2023-11-14T22:13:51.000Z', up: 0 },
    ],
  });
  const up_history = [{ at: '2023-11-14T21:44:51.000Z', up: 0 }];
  expect(typo).toMatchObject({ kind: 'missing', since: null, last_seen: null, up_history });
});

test('has the time at which the last instance that was up failed', () => {
  const [first, second] = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  lose(first ?? 0);
  machine.heartbeat(second ?? 0);
  lose(second ?? 0);
  machine.pass(30_000);
  machine.expire(second ?? 0, 'removed');
  expect(overview().problems).toMatchObject([{ kind: 'down', affected: ['a'], since: '2023-11-14T22:14:20.000Z' }]);
});

test('lists expired instances that were not replaced, for an hour', () => {
  const leases = ['a', 'b', 'c'].map((id) => machine.register('web', id).lease_id);
  machine.pass(50_000);
  // The new instance begins before the old ones expire.
  const { lease_id } = machine.register('web', 'd');
  machine.pass(10_000);
  machine.heartbeat(lease_id);
  for (const leaseId of leases) machine.expire(leaseId, 'removed');
  const expired = { kind: 'expired', instances_up: 1, affected_total: 2, since: '2023-11-14T22:14:20.000Z' };
  expect(overview().problems).toMatchObject([expired]);
  const again = machine.register('web', 'a').lease_id;
  machine.pass(10_000);
  machine.heartbeat(again);
  expect(overview().problems).toMatchObject([{ ...expired, instances_up: 2, affected_total: 1 }]);
  machine.pass(3_600_000);
  machine.register('other', 'a');
  expect(overview().problems).toEqual([]);
});

test.each(['before', 'after'])(
  'a deployment that stops old instances %s it starts new ones leaves one place vacant after a failure',
  (when) => {
    const leases = ['a', 'b', 'c'].map((id) => machine.register('web', id).lease_id);
    machine.pass(60_000);
    machine.heartbeat(...leases.slice(1));
    machine.expire(leases[0] ?? 0, 'removed');
    const beats: number[] = [];
    for (const id of ['b', 'c']) {
      if (when === 'before') machine.deregister('web', id);
      machine.pass(10_000);
      beats.push(machine.register('web', `new-${id}`).lease_id);
      machine.pass(10_000);
      if (when === 'after') machine.deregister('web', id);
      machine.heartbeat(...beats);
    }
    // A start that comes first looks like the repair, and the last stop like a scale-in.
    expect(overview().problems).toMatchObject(
      when === 'before' ? [{ kind: 'expired', instances_up: 2, affected: ['a'] }] : [],
    );
    expect(machine.state.rosters.of('web')).toMatchObject([{ serving: 2, usual: 3 }]);
    const { lease_id } = machine.register('web', 'new-a');
    machine.pass(10_000);
    machine.heartbeat(lease_id);
    expect(overview().problems).toEqual([]);
  },
);

test('a service that recovers from a bad release is no problem, although it was deployed shortly before', () => {
  const deploy = (old: readonly string[], ids: readonly string[]) => {
    const leases = ids.map((id) => machine.register('web', id).lease_id);
    for (const id of old) machine.deregister('web', id);
    machine.pass(1_000);
    return leases;
  };
  deploy([], ['a-1', 'a-2']);
  machine.pass(600_000);
  const failing = deploy(['a-1', 'a-2'], ['b-1', 'b-2']);
  machine.heartbeat(...failing);
  machine.pass(60_000);
  for (const leaseId of failing) machine.expire(leaseId, 'removed');
  const works = deploy([], ['c-1', 'b-2']);
  machine.heartbeat(...works);
  expect(overview().problems).toEqual([]);
});

test('an instance in another `metadata.region` fills the place of a failed one', () => {
  const { 'eu-1': others, 'eu-2': leases } = registerIn(['eu-1', 'eu-2'], ['web']);
  machine.pass(60_000);
  machine.heartbeat(...others);
  machine.expire(leases[0] ?? 0, 'removed');
  machine.register('web', 'more', { region: 'eu-1' });
  machine.pass(1_000);
  expect(overview().problems).toEqual([]);
});

test('an instance in another environment replaces no failed one', () => {
  const { lease_id } = machine.register('web', 'failed', { environment: 'production' });
  machine.pass(1_000);
  machine.heartbeat(lease_id);
  machine.pass(60_000);
  machine.expire(lease_id, 'removed');
  machine.register('web', 'test', { environment: 'staging' });
  expect(overview().problems).toMatchObject([{ kind: 'expired', instances_expired: 1 }]);
  machine.register('web', 'new', { environment: 'production' });
  // This is no deployment, which would replace nothing.
  machine.deregister('web', 'test');
  expect(overview().problems).toEqual([]);
});

test('an instance that stops in another region does not hide a replacement', () => {
  const { 'eu-1': others, 'eu-2': leases } = registerIn(['eu-1', 'eu-2'], ['web']);
  machine.pass(600_000);
  machine.heartbeat(...others);
  machine.expire(leases[0] ?? 0, 'removed');
  const { lease_id } = machine.register('web', 'new', { region: 'eu-2' });
  machine.pass(10_000);
  machine.heartbeat(lease_id);
  machine.deregister('web', 'eu-1');
  expect(overview().problems).toEqual([]);
});

test('short jobs end the alarm of a failed instance, but not its vacancy', () => {
  const [failed = 0, other = 0] = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  machine.pass(600_000);
  machine.heartbeat(other);
  machine.expire(failed, 'removed');
  for (const id of ['job-1', 'job-2']) machine.register('web', id);
  machine.pass(5_000);
  for (const id of ['job-1', 'job-2']) machine.deregister('web', id);
  expect(overview().problems).toEqual([]);
  expect(machine.state.rosters.of('web')).toMatchObject([{ serving: 1, usual: 2 }]);
});

function start(id: string, address: string): number {
  // All of them have the same command.
  const own = { ...registration('web', id), interfaces: { REST: address, CLI: 'web' } };
  machine.apply({ type: 'register', registration: own, validateDependencies: false });
  machine.pass(100);
  return machine.state.catalog.find('web', id)?.leaseId ?? 0;
}

test('lists an instance that failed before its first heartbeat, although others have the same address', () => {
  const [failed = 0, ...others] = ['a', 'b', 'c'].map((id) => start(id, 'http://web.default.svc:80'));
  machine.pass(60_000);
  machine.heartbeat(...others);
  machine.expire(failed, 'removed');
  expect(overview().problems).toMatchObject([{ kind: 'expired', instances_up: 2, affected: ['a'] }]);
});

test.each(['still runs', 'is stopped'])(
  'counts the places that a failed release has left vacant, if an old one with the same address %s',
  (old) => {
    const address = 'http://web.default.svc:80';
    const [running = 0, replaced = 0] = ['old-1', 'old-2'].map((id) => start(id, address));
    machine.pass(7_200_000);
    const failed = ['a', 'b', 'c'].map((id) => start(id, address));
    machine.heartbeat(running, replaced);
    machine.deregister('web', 'old-2');
    if (old === 'is stopped') machine.deregister('web', 'old-1');
    machine.pass(60_000);
    if (old === 'still runs') machine.heartbeat(running);
    for (const leaseId of failed) machine.expire(leaseId, 'removed');
    expect(overview().problems).toMatchObject([{ kind: 'expired', instances_expired: old === 'still runs' ? 1 : 2 }]);
  },
);

test('lists an instance that failed before its first heartbeat, although others started together with it', () => {
  const [failed = 0, ...others] = ['a', 'b', 'c'].map((id) => start(id, `http://${id}`));
  machine.pass(60_000);
  machine.heartbeat(...others);
  machine.expire(failed, 'removed');
  expect(overview().problems).toMatchObject([{ kind: 'expired', instances_up: 2, affected: ['a'] }]);

  // It crashes once more, and then it works.
  const [again, works] = [start('d', 'http://a'), start('e', 'http://a')];
  machine.pass(60_000);
  machine.heartbeat(...others, works);
  machine.expire(again, 'removed');
  expect(overview().problems).toEqual([]);
});

test('has the number of expired instances even if another one is unhealthy', () => {
  const [unhealthy = 0, ...leases] = ['a', 'b', 'c', 'd'].map((id) => machine.register('web', id).lease_id);
  machine.pass(60_000);
  machine.heartbeat(unhealthy);
  for (const leaseId of leases.slice(1)) machine.expire(leaseId, 'removed');
  machine.heartbeat(...leases);
  lose(unhealthy);
  const problem = { kind: 'unhealthy', instances: 2, instances_up: 1, affected: ['a'], affected_total: 1 };
  expect(overview().problems).toMatchObject([{ ...problem, instances_expired: 2, since: '2023-11-14T22:14:20.000Z' }]);
});

test('has no time in the future after the clock of a leader was ahead', () => {
  const [failing = 0] = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  machine.pass(30_000);
  machine.wallMs -= 90_000;
  machine.expire(failing, 'unhealthy');
  const { at, problems } = overview();
  expect(problems).toMatchObject([{ kind: 'unhealthy', since: at }]);
});

test('does not list a failure for a year because the clock of a leader was a year ahead', () => {
  const yearMs = 365 * 86_400_000;
  const [earlier = 0, later = 0] = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  machine.wallMs += yearMs;
  machine.expire(earlier, 'removed');
  machine.wallMs -= yearMs;
  machine.register('other', 'a');
  expect(problems()).toEqual([]);
  machine.expire(later, 'removed');
  expect(overview().problems).toMatchObject([{ service: 'web', affected: ['b'] }]);
});

test('keeps a failure after one change by a leader whose clock was a year behind', () => {
  const yearMs = 365 * 86_400_000;
  const [failing = 0] = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  machine.expire(failing, 'removed');
  machine.wallMs -= yearMs;
  machine.register('web', 'b');
  machine.wallMs += yearMs;
  machine.register('other', 'a');
  expect(overview().problems).toMatchObject([{ service: 'web', kind: 'expired', affected: ['a'] }]);
});

test('lists a service whose only instance expired, although no other service depends on it', () => {
  const { lease_id } = machine.register('web', 'a');
  machine.expire(lease_id, 'removed');
  expect(overview().problems).toMatchObject([
    { service: 'web', kind: 'expired', instances: 0, affected: ['a'], last_seen: { id: 'a' } },
  ]);
});

test('keeps the time at which a problem began when its instances are removed', () => {
  const up = machine.register('web', 'up').lease_id;
  const failing = [machine.register('web', 'a'), machine.register('job', 'a')].map(({ lease_id }) => lease_id);
  machine.pass(30_000);
  machine.heartbeat(up);
  for (const leaseId of failing) machine.expire(leaseId, 'unhealthy');
  const since = () => overview().problems.map((problem) => [problem.service, problem.kind, problem.since]);
  const began = '2023-11-14T22:13:50.000Z';
  expect(since()).toEqual([
    ['job', 'down', began],
    ['web', 'unhealthy', began],
  ]);
  machine.pass(30_000);
  for (const leaseId of failing) machine.expire(leaseId, 'removed');
  expect(since()).toEqual([
    ['job', 'expired', began],
    ['web', 'expired', began],
  ]);
});

test('names the services that a missing one broke, even after their last instances expired', () => {
  machine.register('gateway', 'a', { dependencies: ['accounts'] });
  const accounts = machine.register('accounts', 'a', { dependencies: ['accounts', 'mail', 'vault'] }).lease_id;
  machine.register('mail', 'a');
  machine.register('vault', 'a');
  machine.deregister('vault', 'a');
  machine.expire(accounts, 'removed');
  const broken = () => overview().problems.map(({ service, kind, dependents }) => [service, kind, dependents]);
  expect(broken()).toEqual([
    ['vault', 'missing', ['accounts']],
    ['accounts', 'missing', ['gateway']],
  ]);
  expect(overview().services_missing).toBe(2);
  machine.pass(1_000);
  const again = machine.register('accounts', 'a').lease_id;
  machine.pass(1_000);
  machine.heartbeat(again);
  expect(broken()).toEqual([]);
});

test.each(['the same id', 'new ids'])('lists a service that crashes at each start, with %s, until it works', (ids) => {
  const start = (i: number) => machine.register('web', ids === 'new ids' ? `web-${i}` : 'web').lease_id;
  const up = machine.register('web', 'other').lease_id;
  for (let i = 0; i < 3; i++) {
    const crashed = start(i);
    machine.pass(60_000);
    machine.heartbeat(up);
    machine.expire(crashed, 'removed');
    machine.pass(60_000);
  }
  const works = start(3);
  expect(overview().problems).toMatchObject([{ kind: 'flapping', instances_up: 2, since: '2023-11-14T22:14:20.000Z' }]);
  machine.pass(600_000);
  machine.heartbeat(works);
  expect(overview().problems).toEqual([]);
});

test('lists services of which most instances failed before those that lost a few, however many need them', () => {
  const failing = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  failing.push(machine.register('shared', 'a').lease_id);
  const steady = [
    machine.register('web', 'c').lease_id,
    ...['b', 'c'].map((id) => machine.register('shared', id).lease_id),
    machine.register('shop', 'a', { dependencies: ['shared'] }).lease_id,
  ];
  machine.pass(30_000);
  machine.heartbeat(...steady);
  for (const leaseId of failing) machine.expire(leaseId, 'unhealthy');
  for (let i = 0; i < 4; i++) machine.register('worker', 'a');
  expect(problems()).toEqual([
    ['web', 'unhealthy'],
    ['worker', 'flapping'],
    ['shared', 'unhealthy'],
  ]);
});

test('lists the service that failed first before those that it took down, however many need them', () => {
  const dependencies = { 'ledger-db': ['unheard-of'], ledger: ['ledger-db'], 'app-1': ['ledger'], 'app-2': ['ledger'] };
  const failing = Object.entries(dependencies).map(
    ([name, needed]) => machine.register(name, 'a', { dependencies: needed }).lease_id,
  );
  for (const name of ['web-1', 'web-2', 'web-3']) machine.register(name, 'a', { dependencies: ['app-1', 'app-2'] });
  const worst = () => problems().map(([service]) => service);
  machine.pass(30_000);
  for (const leaseId of failing) machine.expire(leaseId, 'unhealthy');
  expect(worst()).toEqual(['ledger-db', 'app-1', 'app-2', 'ledger', 'unheard-of']);
  machine.pass(30_000);
  for (const leaseId of failing) machine.expire(leaseId, 'removed');
  expect(worst()).toEqual(['ledger-db', 'app-1', 'app-2', 'ledger', 'unheard-of']);
});

test('lists an instance that becomes unhealthy again and again as flapping, whatever its status is', () => {
  const { lease_id } = machine.register('web', 'a');
  const steady = machine.register('web', 'b').lease_id;
  const kinds: unknown[] = [];
  for (let i = 0; i < 3; i++) {
    lose(lease_id);
    kinds.push(problems()[0]?.[1]);
    machine.heartbeat(lease_id, steady);
    kinds.push(problems()[0]?.[1]);
  }
  expect(kinds).toEqual(['unhealthy', undefined, 'unhealthy', undefined, 'flapping', 'flapping']);
  expect(overview().problems).toMatchObject([{ affected: ['a'], since: '2023-11-14T22:13:50.000Z' }]);
  lose(steady);
  expect(overview().problems).toMatchObject([{ kind: 'unhealthy', affected: ['b'] }]);
});

test('lists instances that start again and again as flapping, although they are up each time', () => {
  const steady = machine.register('web', 'steady').lease_id;
  for (let i = 0; i < 5; i++) {
    expect(problems()).toEqual(i < 4 ? [] : [['web', 'flapping']]);
    machine.pass(13_000);
    machine.heartbeat(steady);
    machine.register('web', 'a');
  }
  expect(overview().problems).toMatchObject([{ affected: ['a'], instances_up: 2, since: '2023-11-14T22:13:46.000Z' }]);
  machine.pass(900_000);
  machine.heartbeat(steady);
  expect(problems()).toEqual([]);
});

test('has the time at which instances began to fail again and again, also hours later', () => {
  machine.register('web', 'a');
  machine.pass(3_600_000);
  const failing = () => overview().problems.map(({ kind, since }) => [kind, since]);
  for (let i = 0; i < 100; i++) {
    machine.pass(120_000);
    machine.register('web', 'a');
  }
  expect(failing()).toEqual([['flapping', '2023-11-14T23:15:20.000Z']]);
});

test('does not take planned restarts of members for failures, but reports their crashes', () => {
  for (let i = 0; i < 4; i++) {
    machine.register('manifest', 'manifest-a');
    machine.pass(5_000);
    machine.deregister('manifest', 'manifest-a');
    machine.pass(1_000);
  }
  machine.register('manifest', 'manifest-a');
  expect(problems()).toEqual([]);
  for (let i = 0; i < 3; i++) machine.register('manifest', 'manifest-a');
  expect(problems()).toEqual([['manifest', 'flapping']]);
});

test('does not take several deployments within minutes for failures', () => {
  for (const version of ['1.0.0', '1.1.0', '1.0.0', '1.1.1']) {
    machine.pass(13_000);
    machine.apply({
      type: 'register',
      registration: { ...registration('web', 'a'), version },
      validateDependencies: false,
    });
  }
  expect(problems()).toEqual([]);
});

test('lists a service of which instances with new ids stop right after their start as flapping, even while none runs', () => {
  for (let i = 0; i < 3; i++) {
    machine.pass(10_000);
    machine.register('worker', `worker-${i}`);
    expect(problems()).toEqual([]);
    machine.pass(5_000);
    machine.deregister('worker', `worker-${i}`);
  }
  expect(overview().problems).toMatchObject([{ kind: 'flapping', instances: 0, affected_total: 3 }]);
  machine.register('worker', 'worker-4');
  expect(problems()).toEqual([['worker', 'flapping']]);
  machine.pass(900_000);
  // Not crashes: some run for a minute, and others are stopped at once.
  for (let i = 0; i < 3; i++) {
    machine.register('web', `web-${i}`);
    machine.pass(60_000);
    machine.deregister('web', `web-${i}`);
  }
  for (let i = 0; i < 8; i++) machine.register('api', `api-${i}`);
  machine.pass(30_000);
  for (let i = 0; i < 8; i++) machine.deregister('api', `api-${i}`);
  // The last worker runs on.
  expect(problems()).toEqual([]);
});

test('a service that stops again and again has one kind and one beginning, even if others need it and another instance restarted before', () => {
  machine.register('shop', 'a', { dependencies: ['payments'] });
  machine.register('payments', 'steady');
  machine.pass(10_000);
  machine.register('payments', 'steady');
  machine.pass(1_000_000);
  machine.deregister('payments', 'steady');
  const seen = new Set<string>();
  for (let i = 0; i < 6; i++) {
    machine.pass(60_000);
    machine.register('payments', `new-${i}`);
    machine.pass(2_000);
    machine.deregister('payments', `new-${i}`);
    const [problem] = overview().problems;
    if (i >= 2) seen.add(`${problem?.kind} ${problem?.since}`);
  }
  expect([...seen]).toEqual(['flapping 2023-11-14T22:31:12.000Z']);
});

test('lists killed instances that start again with new ids as flapping, but not those that fail at once', () => {
  const steady = ['a', 'b'].map((id) => machine.register('web', id).lease_id);
  const kinds: unknown[] = [];
  let previous: number | null = null;
  for (let i = 0; i < 8; i++) {
    const killed = machine.register('web', `killed-${i}`).lease_id;
    machine.pass(30_000);
    machine.heartbeat(...steady);
    if (previous !== null) machine.expire(previous, 'removed');
    machine.expire(killed, 'unhealthy');
    previous = killed;
    kinds.push(problems()[0]?.[1]);
  }
  expect(kinds).toEqual(['unhealthy', 'unhealthy', ...Array.from({ length: 6 }, () => 'flapping')]);
  expect(overview().problems).toMatchObject([
    { instances_up: 2, affected_total: 3, since: '2023-11-14T22:13:50.000Z' },
  ]);

  const together = ['a', 'b', 'c', 'd'].map((id) => {
    machine.pass(1_000);
    return machine.register('api', id).lease_id;
  });
  machine.pass(30_000);
  for (const leaseId of together.slice(1)) machine.expire(leaseId, 'unhealthy');
  expect(problems()).toContainEqual(['api', 'unhealthy']);
});

test('recognises the third crash of an instance that starts again at once with a new id', () => {
  const killed = ['a', 'b', 'c'].map((id) => {
    const { lease_id } = machine.register('web', id);
    machine.pass(10_000);
    machine.heartbeat(lease_id);
    machine.pass(2_000);
    return lease_id;
  });
  machine.register('web', 'd');
  machine.pass(28_000);
  for (const leaseId of killed) machine.expire(leaseId, 'unhealthy');
  expect(problems()).toEqual([['web', 'flapping']]);
});

test('lists what fails again and again as flapping until 15 minutes after its third-latest failure', () => {
  machine.register('web', 'a');
  machine.pass(120_000);
  for (let i = 0; i < 5; i++) {
    machine.register('web', 'a');
    machine.register('worker', `worker-${i}`);
    machine.pass(20_000);
    machine.deregister('worker', `worker-${i}`);
  }
  const leases = [machine.register('web', 'a').lease_id, machine.register('worker', 'worker-5').lease_id];
  machine.pass(859_000);
  machine.heartbeat(...leases);
  expect(problems()).toEqual([
    ['web', 'flapping'],
    ['worker', 'flapping'],
  ]);
  machine.pass(1_000);
  machine.heartbeat(...leases);
  expect(problems()).toEqual([]);
});

test('has the latest 60 changes of the number of instances up', () => {
  machine.register('web', 'steady');
  for (let i = 0; i < 100; i++) {
    machine.pass(1_000);
    if (i % 2 === 0) machine.register('web', 'a');
    else machine.deregister('web', 'a');
  }
  machine.expire(machine.register('web', 'b').lease_id, 'unhealthy');
  const history = overview().problems[0]?.up_history ?? [];
  expect(history.length).toBe(61);
  expect(history.slice(-2)).toEqual([
    { at: '2023-11-14T22:14:59.000Z', up: 2 },
    { at: '2023-11-14T22:15:00.000Z', up: 1 },
  ]);
});

/** One instance of each service in each region. @returns their lease ids by region */
function registerIn<Region extends string>(regions: readonly Region[], services: readonly string[]) {
  const leases = regions.map((region) => [
    region,
    services.map((name) => machine.register(name, region, { region }).lease_id),
  ]);
  return Object.fromEntries(leases) as Record<Region, number[]>;
}

const failedRegions = () => overview().failed_regions;

test('names a region in which no instance is up, and how many of its instances failed', () => {
  const { 'eu-1': others, 'eu-2': leases } = registerIn(['eu-1', 'eu-2'], ['billing', 'mail', 'shop', 'web']);
  machine.pass(30_000);
  machine.heartbeat(...others);
  for (const leaseId of leases) machine.expire(leaseId, 'unhealthy');
  const failed = { region: 'eu-2', instances: 4, instances_left: 0, services: 4, since: '2023-11-14T22:13:50.000Z' };
  expect(failedRegions()).toEqual([failed]);
  machine.pass(30_000);
  machine.heartbeat(...others);
  for (const leaseId of leases) {
    machine.expire(leaseId, 'removed');
    expect(failedRegions()).toEqual([failed]);
  }
  const { lease_id: replacement } = machine.register('web', 'new', { region: 'eu-2' });
  machine.pass(1);
  machine.heartbeat(replacement);
  // Of the four instances, one was replaced.
  expect(failedRegions()).toEqual([{ ...failed, instances: 3, instances_left: 1, services: 3 }]);
  machine.pass(3_600_000);
  machine.heartbeat(...others);
  expect(failedRegions()).toEqual([]);
});

test('does not date the failure of a region by a single instance that failed earlier', () => {
  const { 'eu-2': leases } = registerIn(['eu-1', 'eu-2'], ['billing', 'mail', 'shop', 'web']);
  machine.pass(600_000);
  machine.heartbeat(...leases.slice(1));
  machine.pass(30_000);
  for (const leaseId of leases) machine.expire(leaseId, 'unhealthy');
  expect(failedRegions()).toMatchObject([{ since: overview().at }]);
});

test('names a region from when half of its instances failed, if those of the other regions are up', () => {
  const services = Array.from({ length: 8 }, (_, i) => `service-${i}`);
  const { 'eu-2': leases } = registerIn(['eu-1', 'eu-2', 'eu-3'], services);
  machine.pass(30_000);
  const found = leases.map((leaseId) => {
    machine.expire(leaseId, 'unhealthy');
    return failedRegions().map(({ region, instances, instances_left }) => [region, instances, instances_left]);
  });
  const named = [4, 5, 6, 7, 8].map((instances) => [['eu-2', instances, 8 - instances]]);
  expect(found).toEqual([[], [], [], ...named]);
});

test('names several failed regions, but none if all of them are as bad', () => {
  const regions = ['eu-1', 'eu-2', 'eu-3'] as const;
  const leases = registerIn(regions, ['billing', 'mail', 'shop', 'web']);
  // As the members of the registry.
  machine.register('manifest', 'node-1');
  machine.pass(30_000);
  const found = regions.map((region) => {
    for (const leaseId of leases[region].slice(1)) machine.expire(leaseId, 'unhealthy');
    return failedRegions().map((failed) => failed.region);
  });
  expect(found).toEqual([['eu-1'], ['eu-1', 'eu-2'], []]);
  for (const region of regions) machine.expire(leases[region][0] ?? 0, 'unhealthy');
  expect(failedRegions()).toEqual([]);
});

test('does not blame the region if a service and one that needs it failed there', () => {
  const { 'eu-2': leases } = registerIn(['eu-1', 'eu-2'], ['billing', 'shop']);
  machine.pass(30_000);
  for (const leaseId of leases) machine.expire(leaseId, 'unhealthy');
  expect(overview()).toMatchObject({ instances_unhealthy: 2, failed_regions: [] });
});

function registerWith(more: Partial<Registration>): number {
  machine.apply({ type: 'raise-level', featureLevel: levelFor.checks }, '');
  const own = { ...registration('db', 'a'), ...more };
  const { result } = machine.apply({ type: 'register', registration: own, validateDependencies: false });
  if (result.type !== 'registered') throw new Error(result.type);
  return result.result.lease_id;
}

test('names a removal only when the heartbeats of an instance with a failing probe have stopped, too', () => {
  const times = { interval: 10, timeout: 5 };
  const checks = [
    { id: 'tcp', type: 'tcp', target: '10.0.0.1:5432', ...times },
    { id: 'ttl', type: 'ttl', target: '', ...times },
  ] as const;
  const leaseId = registerWith({ checks, origin: { address: '10.0.0.1' } });
  const { revision } = machine.lease(leaseId);
  const report = { leaseId, position: 0, revision, status: 'critical', output: '', removes: false } as const;
  machine.apply({ type: 'report-checks', reports: [report] });
  expect(overview().problems).toMatchObject([{ kind: 'down', removal_at: null }]);
  machine.pass(30_000);
  machine.expire(leaseId, 'unhealthy');
  expect(overview().problems).toMatchObject([{ removal_at: '2023-11-14T22:14:20.000Z' }]);
});

function startProbed(id: string): number {
  const checks = [{ id: 'tcp', type: 'tcp', target: `${id}:5432`, interval: 10, timeout: 5, remove_after: 1 }] as const;
  machine.pass(100);
  return registerWith({ id, checks, origin: { address: '10.0.0.1' } });
}

function passProbe(leaseId: number): number {
  const { revision } = machine.lease(leaseId);
  const report = { leaseId, position: 0, revision, status: 'passing', output: '', removes: false } as const;
  machine.apply({ type: 'report-checks', reports: [report] });
  return leaseId;
}

/** One probe fails, and the next one removes the instance. */
function failProbes(leaseId: number): void {
  for (const removes of [false, true]) {
    if (removes) machine.pass(10_000);
    const { revision } = machine.lease(leaseId);
    const report = { leaseId, position: 0, revision, status: 'critical', output: '', removes } as const;
    machine.apply({ type: 'report-checks', reports: [report] });
  }
}

test.each([0, 10_000, 14_850, 60_000])(
  'lists an instance whose check fails after %i ms, although others started together with it',
  (lifeMs) => {
    const [failed = 0] = ['a', 'b', 'c'].map((id) => passProbe(startProbed(id)));
    machine.pass(lifeMs);
    failProbes(failed);
    expect(overview().problems).toMatchObject([{ kind: 'expired', instances: 2, affected: ['a'] }]);
    const added = startProbed('d');
    expect(problems()).toEqual([['db', 'expired']]);
    passProbe(added);
    expect(problems()).toEqual([]);
  },
);

test('lists a new service whose checks never pass', () => {
  for (const leaseId of ['a', 'b', 'c'].map(startProbed)) failProbes(leaseId);
  expect(overview().problems).toMatchObject([{ instances: 0, verdict: { state: 'down' } }]);
});

test('an instance that starts just before the probe of another one fails replaces it', () => {
  const failed = passProbe(startProbed('a'));
  machine.pass(60_000);
  passProbe(startProbed('b'));
  machine.pass(9_000);
  failProbes(failed);
  expect(problems()).toEqual([]);
});

test('does not take changes of a permanent instance for restarts', () => {
  for (const owner of ['a', 'b', 'c', 'd']) {
    registerWith({ permanent: true, metadata: { owner } });
    machine.pass(5_000);
  }
  expect(problems()).toEqual([]);
});

test('a brief overview has the worst problems first, with their verdicts and without details', () => {
  machine.register('web', 'a', { dependencies: ['z-missing'] });
  machine.register('shop', 'a', { dependencies: ['z-missing', 'a-missing'] });
  const { catalog, position, rosters } = machine.state;
  const history = new EventHistory(position, 10, 1_000);
  const brief = inOneGo(makingOverview(catalog, position, history, { rosters }, false)).value;
  expect(brief.problems).toMatchObject([
    { service: 'z-missing', verdict: { needs_attention: true }, dependents_total: 2, dependents: [] },
    { service: 'a-missing', verdict: { needs_attention: true }, dependents_total: 1, dependents: [] },
  ]);
});
