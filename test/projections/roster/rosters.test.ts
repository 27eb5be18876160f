import { beforeEach, expect, test } from 'vitest';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { countText } from '../../../src/shared/model/verdict.ts';
import { writeReason } from '../../../src/shared/replicated/causes/recorded-reasons.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Metadata } from '../../../src/shared/replicated/records.ts';
import { captureOf, registration, throughSnapshot } from '../../harness/machine-driver.ts';
import { findingVerdict } from '../../harness/verdicts.ts';
import { Stage } from './stage.ts';

const day = 86_400;
let stage: Stage;
beforeEach(() => {
  stage = new Stage();
});

function run(ids: string, metadata: Metadata = {}) {
  for (const id of ids) stage.start(`web/${id}`, { host: `host-${id}`, ...metadata });
  stage.wait(day);
}

function startWorkers(ids: string, host: string) {
  for (const id of ids) stage.start(`web/${id}`, { host, manifest_server: 'primary' });
}

function stop(ids: string) {
  for (const id of ids) stage.stop(`web/${id}`, 'stopped by SIGTERM');
}

function overview() {
  const { catalog, position, rosters } = stage.state;
  return inOneGo(makingOverview(catalog, position, stage.history.recent, { rosters })).value;
}

test('clean stops are stated for an hour, and raise no alarm', () => {
  run('abcdef');
  stop('abcd');
  stage.drain('web/e');
  expect(stage.verdict().needs_attention).toBe(false);
  expect(countText(stage.verdict())).toMatch(/^1 of 6 .*e is drained, and 4 were stopped/);
  stage.wait(3_600);
  expect(stage.verdict().served_before).toBe(2);
});

test.each([
  ['after', ['b', 'a']],
  ['before', ['a', 'b']],
])('a dead id that passes its probe %s a successor with a new version does not become usual', (_, order) => {
  stage.start('web/a', { host: 'host-a', hasCheck: true });
  stage.report('web/a', 'passing');
  stage.wait(day);
  stage.report('web/a', 'critical');
  stage.start('web/b', { host: 'host-a', hasCheck: true, version: '2.0.0' });
  for (const id of order) stage.report(`web/${id}`, 'passing');
  expect(stage.state.rosters.of('web')).toMatchObject([{ serving: 2, usual: 1 }]);
});

test('the minimum outlives the last instance by seven days', () => {
  run('abc', { min_up: 2 });
  stop('abc');
  stage.wait(7 * day - 1);
  expect(overview().problems).toMatchObject([
    { kind: 'down', verdict: { state: 'down', min_up: 2, ends_with_expect: true } },
  ]);
  stage.wait(1);
  expect(overview().problems).toEqual([]);
  expect(captureOf(stage.state).rosters).toEqual([]);
});

test('a member without the history of a crash knows what the lost service has needed', () => {
  run('a', { dependencies: ['db'] });
  stage.crash('web/a');
  const { catalog, rosters, position } = throughSnapshot(stage.state);
  const records = { catalog, rosters, history: new Stage().history.recent, nowMs: position.wallMs };
  expect(inOneGo(findingVerdict(records, 'db')).state).toBe('missing');
});

test('a snapshot of the level before has no dependencies in a roster, and the history gives them', () => {
  stage = new Stage({}, undefined, levelFor.lostDependencies - 1);
  run('a', { dependencies: ['db'] });
  stage.crash('web/a');
  expect(JSON.stringify(captureOf(stage.state).rosters)).toMatch(/^(?!.*dependencies).*"crashed"/);
  expect(stage.verdict('db').state).toBe('missing');
});

test('the overview names a long-running service that has vanished, and no finished job', () => {
  run('ab');
  stage.start('job');
  stage.wait(600);
  stage.stop('job', 'exit code 0');
  stop('ab');
  expect(overview()).toMatchObject({ problems: [], vanished_services: [{ service: 'web' }], instances_lost: 2 });
});

test.each([
  ['a boot', 'second', { state: 'degraded', failure: { kind: 'reboot', instance: 'a' } }],
  ['a restart of the agent', 'first', { state: 'up' }],
])('an instance that stops before %s and does not return', (_title, claim, verdict) => {
  stage.startAgent('host-a', 'first');
  run('abc');
  stop('a');
  stage.wait(60);
  stage.startAgent('host-a', claim);
  expect(stage.verdict().state).toBe('up');
  stage.wait(540);
  expect(stage.verdict()).toMatchObject(verdict);
});

test.each([
  ['a', { state: 'up', failed: 0 }],
  ['b', { state: 'degraded', failed: 1 }],
])(
  'after a crash on host a and a stop on host b, a new id on host %s takes the place of that host',
  (host, verdict) => {
    const startOn = (node: string, id = node) =>
      stage.start(`web/${id}`, { host: `host-${node}`, manifest_node: node });
    for (const node of 'abc') startOn(node);
    stage.wait(day);
    stage.crash('web/a');
    stop('b');
    startOn(host, 'new');
    expect(stage.verdict()).toMatchObject({ ...verdict, serving: 2 });
  },
);

test('a scale-in does not revive a repaired crash', () => {
  run('abcd');
  stage.crash('web/a');
  stage.start('web/e');
  stop('b');
  expect(stage.verdict()).toMatchObject({ state: 'up', failed: 0, serving: 3, served_before: 4 });
});

test.each([{ environment: 'production' }, { region: 'eu' }] as const)(
  'an instance that returns with %o fills its place',
  (metadata) => {
    run('a');
    stage.crash('web/a');
    stage.start('web/a', { host: 'host-a', ...metadata });
    expect(stage.verdict()).toMatchObject({ state: 'up', failed: 0 });
  },
);

test('an instance that moves to another environment takes its minimum along', () => {
  run('a', { min_up: 1 });
  stage.start('web/a', { host: 'host-a', min_up: 1, environment: 'staging' });
  expect(stage.verdict()).toMatchObject({ state: 'stopped', others: [{ state: 'up', environment: 'staging' }] });
});

test('instances flap side by side, even after the single failure of another one', () => {
  run('abcd');
  for (const id of 'abcbcbc') {
    stage.wait(30, `web/${id}`);
    stage.lapse(`web/${id}`);
    stage.beat(`web/${id}`);
  }
  expect(overview().problems).toMatchObject([{ kind: 'flapping', affected: ['b', 'c'] }]);
});

test('a rollback ends a crash loop, and a peer that returns from a drain does not', () => {
  run('ab');
  stage.start('web/a', { version: '2.0.0' });
  for (let crash = 0; crash < 3; crash++) {
    stage.crash('web/a');
    for (const draining of [true, false]) stage.drain('web/b', draining);
    stage.start('web/a', { version: '2.0.0' });
  }
  expect(stage.verdict().state).toBe('flapping');
  stop('a');
  stage.start('web/c');
  expect(stage.verdict().state).toBe('up');
});

/** The process on `host-a` crashes three times, and runs again. Returns its latest id. */
function crashLoop(): string {
  run('ab');
  for (const [at, id] of ['a', 'a1', 'a2'].entries()) {
    stage.crash(`web/${id}`);
    stage.wait(1);
    stage.start(`web/a${at + 1}`, { host: 'host-a' });
    stage.wait(30);
  }
  return 'a3';
}

function release(id: string, host: string, hasCheck = false) {
  stage.start(`web/${id}`, { host, version: '2.0.0', hasCheck });
  if (hasCheck) stage.report(`web/${id}`, 'passing');
}

test.each([
  ['its id', 'b', false, false],
  ['its id after a stop', 'b', true, false],
  ['a new id', 'c', true, false],
  ['a new id and a check', 'c', true, true],
])('a crash loop outlasts the release of a peer with %s, and ends with its own', (_, id, stopsFirst, hasCheck) => {
  const looping = crashLoop();
  if (stopsFirst) stop('b');
  release(id, 'host-b', hasCheck);
  expect(stage.verdict().state).toBe('flapping');
  if (stopsFirst) stage.stop(`web/${looping}`, 'stopped by SIGTERM');
  release(stopsFirst ? 'd' : looping, 'host-a', hasCheck);
  expect(stage.verdict().state).toBe('up');
});

test.each([false, true])('a release on a new host ends a crash loop after a scale-in (check: %s)', (hasCheck) => {
  crashLoop();
  stop('b');
  release('c', 'host-c', hasCheck);
  expect(stage.verdict().state).toBe('up');
});

test('a drained instance may be killed', () => {
  run('ab');
  stage.drain('web/a');
  stage.stop('web/a', 'exit code 137');
  expect(stage.verdict()).toMatchObject({ state: 'up', failed: 0 });
});

test('a process that returns before its death is noticed does not repair another instance', () => {
  run('abc');
  stage.crash('web/b');
  stage.start('web/new', { host: 'host-a' });
  stage.lapse('web/a', 'removed');
  expect(stage.verdict()).toMatchObject({ failed: 1, failure: { instance: 'b' }, spare_failure: { instance: 'a' } });
});

test('the first instance that returns after a long outage does not end the count of the others', () => {
  for (const id of 'abc') stage.start(`web/${id}`);
  stage.wait(86_400);
  for (const id of 'abc') stage.crash(`web/${id}`);
  stage.wait(7_200);
  stage.start('web/a');
  stage.wait(3_599);
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 1, served_before: 3 });
  stage.wait(1);
  expect(stage.verdict().served_before).toBeUndefined();
});

test.each([{}, { min_up: 1 }])('a service with %o stays retired when its hosts are then switched off', (metadata) => {
  for (const id of 'ab') stage.start(`web/${id}`, metadata);
  stage.wait(86_400);
  stage.apply({ type: 'expect', name: 'web', environment: 'production', count: 0 });
  stage.wait(5);
  for (const to of ['unhealthy', 'removed'] as const) for (const id of 'ab') stage.lapse(`web/${id}`, to);
  expect(stage.verdict()).toMatchObject({ state: 'stopped', needs_attention: false });
});

test('a lease time with a fraction of a millisecond leaves the first snapshot after an upgrade readable', () => {
  stage = new Stage({}, undefined, 11);
  const ttl = { heartbeat_interval: 10 / 3, unhealthy_after: 20 / 3, remove_after: 3_600 };
  stage.apply({ type: 'register', registration: { ...registration('web', 'a'), ttl }, validateDependencies: false });
  stage.wait(10, 'web/a');
  stage.lapse('web/a');
  Object.assign(stage, { state: throughSnapshot(stage.state) });
  stage.apply({ type: 'raise-level', featureLevel: 12 });
  expect(throughSnapshot(stage.state).rosters.of('web')[0]?.usual).toBe(1);
});

test("production's verdict counts its instances with and without the label", () => {
  run('ab');
  run('cde', { environment: 'production' });
  stage.crash('web/c');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', serving: 4, ends_with_expect: true });
});

test('a safe restart soon after a scale-out does not hide a later crash', () => {
  run('ab');
  stage.start('web/c');
  stage.wait(540);
  for (const draining of [true, false])
    stage.apply({ type: 'set-maintenance', name: 'web', id: 'a', draining, force: true, restart: true });
  stage.wait(360);
  stage.crash('web/b');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', serving: 2, served_before: 3 });
});

/** The instance `a` is killed, and `c` takes its address. Somebody drains an instance before the silence of `a` is noticed. */
function drainBesideDeadId(drained: string) {
  run('ab');
  stage.start('web/c', { host: 'host-a' });
  stage.wait(2, 'web/a');
  stage.drain(drained);
  stage.wait(2, 'web/a');
  stage.lapse('web/a');
}

test.each(['web/b', 'web/c'])('a dead id raises no alarm if %s is drained before its silence is noticed', (drained) => {
  drainBesideDeadId(drained);
  expect(stage.verdict()).toMatchObject({ state: 'up', served_before: 2, vacancies: [{ fate: 'drained' }] });
  stage.drain(drained, false);
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 2 });
  expect(stage.verdict().vacancies).toBeUndefined();
});

/** The instance `d` starts while `a` dies. Then `b` is drained and stopped, before the silence of `a` is noticed. */
function stopBesideDeadId(hostOfNewId: string) {
  stage.start('web/d', { host: hostOfNewId });
  stage.wait(1, 'web/a');
  stage.drain('web/b');
  stop('b');
  stage.wait(1, 'web/a');
  stage.lapse('web/a');
}

test('a scale-in beside a dead id raises no alarm, and hides no later crash', () => {
  run('abc');
  stopBesideDeadId('host-a');
  expect(stage.verdict()).toMatchObject({ state: 'up', served_before: 3, vacancies: [{ fate: 'stopped' }] });
  stage.crash('web/c');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', serving: 1, served_before: 3 });
});

test('a replacement beside a dead id leaves no surplus that would hide a crash', () => {
  run('abc');
  stage.start('web/e', { host: 'host-e' });
  stopBesideDeadId('host-a');
  stage.crash('web/c');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', serving: 2, served_before: 3 });
});

test.each([
  ['behind a load balancer', ['balancer', 'balancer', 'balancer'], 'balancer'],
  ['beside its sibling', ['host-a', 'host-b', 'host-a'], 'host-d'],
])('an instance that dies %s during a deployment raises the alarm', (_title, hosts, hostOfNewId) => {
  for (const [at, host] of hosts.entries()) stage.start(`web/${'abc'[at]}`, { host });
  stage.wait(day);
  stopBesideDeadId(hostOfNewId);
  expect(stage.verdict()).toMatchObject({ state: 'degraded', failure: { instance: 'a' } });
});

test('the end of a drain does not turn a scale-in into the failure of a dead id', () => {
  run('abce');
  stage.drain('web/b');
  stop('b');
  stage.start('web/d', { host: 'host-a' });
  for (const isDrained of [true, false]) {
    stage.drain('web/c', isDrained);
    stage.wait(1, 'web/a');
  }
  stage.lapse('web/a');
  expect(stage.verdict()).toMatchObject({ state: 'up', served_before: 4, vacancies: [{ instance: 'b' }] });
});

test('a peer behind a load balancer raises the alarm if it falls silent after the drain of a replaced instance', () => {
  for (const id of 'ab') stage.start(`web/${id}`, { host: 'balancer' });
  stage.wait(day);
  stage.start('web/c', { host: 'balancer' });
  stage.drain('web/b');
  stage.wait(2);
  stage.lapse('web/a');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', failure: { instance: 'a' } });
});

test('a safe restart awaits no killed worker that it has drained beside its successor', () => {
  startWorkers('ab', 'host-a');
  run('x');
  startWorkers('c', 'host-a');
  stage.wait(2, 'web/b');
  stage.apply({ type: 'set-maintenance', name: 'web', id: 'a', draining: true, restart: true });
  stage.lapse('web/b');
  expect(stage.verdict()).toMatchObject({ served_before: 3, vacancies: [{ fate: 'drained', count: 2 }] });
});

test('a worker whose first check fails during a safe restart is not taken for a killed one', () => {
  const pace = { interval: 10, timeout: 2 };
  const checks = [
    { id: 'http', type: 'http', target: 'http://host-a', ...pace },
    { id: 'ttl', type: 'ttl', target: '', ...pace },
  ] as const;
  const interfaces = { REST: 'http://host-a:80' };
  startWorkers('ab', 'host-a');
  run('x');
  stage.start('web/y');
  stage.apply({ type: 'set-maintenance', name: 'web', id: 'a', draining: true, restart: true, run: { id: 'run' } });
  stop('ab');
  for (const id of 'cd') {
    const worker = { ...registration('web', id, { manifest_server: 'next' }), interfaces, checks };
    stage.apply({ type: 'register', registration: worker, validateDependencies: false });
    stage.report(`web/${id}`, 'critical');
  }
  expect(stage.verdict()).toMatchObject({ starting: 2, vacancies: [{ kind: 'awaited', count: 2 }] });
});

test('two dead ids at one address raise no alarm if the second one was drained after a peer', () => {
  run('ab');
  stage.start('web/c', { host: 'host-a' });
  stage.wait(2, 'web/a');
  stage.drain('web/b');
  stage.wait(2, 'web/a');
  stage.start('web/d', { host: 'host-a' });
  stage.drain('web/c');
  stage.lapse('web/a');
  stage.drain('web/c', false);
  stage.lapse('web/c');
  expect(stage.verdict()).toMatchObject({ state: 'up', served_before: 2, vacancies: [{ instance: 'b' }] });
});

test('a server that replaces a lost one on another host closes the vacancies of all its workers', () => {
  startWorkers('abcdefghijkl', 'lost');
  run('x');
  for (const id of 'abcdefghijkl') stage.crash(`web/${id}`);
  startWorkers('ABCDEFGHIJKL', 'new');
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 13, failed: 0 });
});

test('the successor of a killed worker does not repair another instance', () => {
  startWorkers('ab', 'host-a');
  run('x');
  stage.crash('web/x');
  startWorkers('c', 'host-a');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', failure: { instance: 'x' } });
});

test.each([
  { readyIds: 'ab', apartSeconds: 10, state: 'up' },
  { readyIds: 'ba', apartSeconds: 10, state: 'up' },
  { readyIds: 'ab', apartSeconds: 1, state: 'degraded' },
])('an unready id that passes its check is dead only beside a later start: %o', ({ readyIds, apartSeconds, state }) => {
  for (const id of 'ab') {
    stage.start(`web/${id}`, { host: 'host-a', hasCheck: true });
    stage.wait(apartSeconds);
  }
  for (const id of readyIds) stage.report(`web/${id}`, 'passing');
  stage.wait(10);
  stage.report('web/a', 'critical', 'HTTP 404');
  expect(stage.verdict()).toMatchObject({ state, serving: 1 });
});

test('a dead id gives its vacancy to a drained instance, although another failure came after the drain', () => {
  run('abd');
  stage.start('web/c', { host: 'host-a' });
  stage.wait(2, 'web/a');
  stage.drain('web/b');
  stage.start('web/e', { host: 'host-d' });
  stage.wait(2, 'web/a');
  for (const id of 'da') stage.lapse(`web/${id}`);
  expect(stage.verdict()).toMatchObject({ state: 'up', served_before: 3, vacancies: [{ instance: 'b' }] });
});

test('an instance that falls silent in a safe restart stays awaited beside an additional instance', () => {
  for (const id of 'ab') stage.start(`web/${id}`, { host: 'balancer' });
  stage.wait(day);
  stage.start('web/c', { host: 'balancer' });
  stage.apply({ type: 'set-maintenance', name: 'web', id: 'a', draining: true, restart: true });
  stage.wait(5);
  stage.lapse('web/a');
  expect(stage.verdict().vacancies).toMatchObject([{ kind: 'awaited', instance: 'a' }]);
});

test('each worker that returns in a safe restart takes the vacancy of a stopped one', () => {
  startWorkers('ab', 'host-a');
  run('x');
  stage.apply({ type: 'set-maintenance', name: 'web', id: 'a', draining: true, restart: true, run: { id: 'run' } });
  stop('ab');
  for (const id of 'cd') stage.start(`web/${id}`, { host: 'host-a', manifest_server: 'next' });
  expect(stage.verdict()).toMatchObject({ state: 'up', vacancies: [{ fate: 'drained', count: 2 }] });
});

test('a new id that sends heartbeats keeps the place of the id that it replaces in a safe restart', () => {
  const setRestart = (id: string, draining: boolean) =>
    stage.apply({ type: 'set-maintenance', name: 'web', id, draining, restart: true, run: { id: 'run' } });
  run('ab');
  setRestart('a', true);
  stage.start('web/c', { host: 'host-a' });
  stage.stop('web/a', writeReason({ kind: 'replaced-by-new-id' }));
  expect(stage.verdict()).toMatchObject({ serving: 1, served_before: 2 });
  setRestart('c', false);
  stage.crash('web/b');
  expect(stage.verdict()).toMatchObject({ state: 'degraded', serving: 1, served_before: 2 });
});

test('the example of docs/internals/roster.md has the stated numbers', () => {
  const expectRow = (serving: number, vacancies: readonly string[], surplus: number, usual: number, state: string) => {
    const [roster] = stage.state.rosters.of('web');
    expect({
      serving: roster?.serving,
      vacancies: roster?.vacancies.all().map(({ of, kind }) => `${of.id} ${kind}`),
      surplus: roster?.surplus.length,
      usual: roster?.usual,
      state: stage.verdict().state,
    }).toEqual({ serving, vacancies, surplus, usual, state });
  };
  run('abc');
  stage.crash('web/a');
  expectRow(2, ['a failure'], 0, 3, 'degraded');
  stage.start('web/d', { host: 'host-d' });
  expectRow(3, [], 0, 3, 'up');
  stage.start('web/e', { host: 'host-b' });
  expectRow(4, [], 1, 3, 'up');
  stage.wait(2, 'web/b');
  stage.drain('web/c');
  expectRow(3, [], 0, 3, 'up');
  stage.lapse('web/b');
  expectRow(2, ['c planned'], 0, 3, 'up');
  stop('c');
  stage.wait(3_600);
  expectRow(2, [], 0, 2, 'up');
});
