import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ChangeLog } from '../../../src/member/status/change-log.ts';
import { PackedEvent } from '../../../src/state/registry/catalog/packed-events.ts';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';

interface Line {
  readonly node: string;
  readonly msg: string;
  readonly service?: string;
  readonly services?: readonly string[];
  readonly registered?: number;
  readonly unknown?: number;
}

let clock: HandClock;
let cluster: MemoryCluster;

const run = <T>(work: Promise<T>): Promise<T> => clock.during(work, 'a step of the test');
const registry = () => cluster.member('a').registry;

async function start(): Promise<void> {
  cluster.logged.length = 0;
  await run(cluster.start());
  await clock.until(() => cluster.leading !== undefined, 'a leader');
}

beforeEach(async () => {
  clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  cluster.logLevel = 'info';
  await start();
});

afterEach(async () => {
  await run(cluster.stop());
  vi.restoreAllMocks();
});

const lines = (): Line[] =>
  cluster.logged.map((line): Line => JSON.parse(line)).filter(({ service, services }) => service ?? services);

const total = (kind: 'registered' | 'unknown') =>
  lines().reduce((sum, line) => sum + (line[kind] ?? Number(line.msg.endsWith(kind))), 0);

const billing = { name: 'billing', id: 'b-1', version: '1.0.0', interfaces: { CLI: 'billing' } };
const key = { name: 'billing', id: 'b-1' };

function registerMany(first: number, count: number): Promise<unknown> {
  const ids = Array.from({ length: count }, (_, i) => `b-${first + i}`);
  return run(Promise.all(ids.map((id) => registry().register({ ...billing, id }))));
}

test('the leader alone names a registration, a release and a crash, and no heartbeat', async () => {
  const inStaging = { ...billing, metadata: { environment: 'staging' } };
  await run(registry().register(inStaging));
  await run(registry().heartbeat(key));
  await run(registry().register({ ...inStaging, version: '2.0.0' }));
  await run(registry().update({ ...key, version: '2.0.1' }));
  await run(registry().deregister({ ...key, reason: 'exit code 7' }));
  await clock.pass(2_000);

  const common = { node: cluster.leading, service: 'billing', id: 'b-1', environment: 'staging' };
  expect(lines()).toMatchObject([
    { ...common, msg: 'instance registered', version: '1.0.0' },
    { ...common, msg: 'instance registered', version: '2.0.0', previousVersion: '1.0.0' },
    { ...common, msg: 'instance has a new version', version: '2.0.1', previousVersion: '2.0.0' },
    { ...common, msg: 'instance deregistered', version: '2.0.1', reason: 'exit code 7' },
  ]);
});

test('a silent instance gets a line for each status, and one for its expiry', async () => {
  await run(registry().register({ ...billing, ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 4 } }));
  await clock.until(() => lines().length === 2, 'the first missed heartbeats');
  await run(registry().heartbeat(key));
  await clock.pass(6_000);
  expect(lines()).toMatchObject([
    { msg: 'instance registered' },
    { msg: 'instance is unhealthy', reason: 'no heartbeat' },
    { msg: 'instance is up' },
    { msg: 'instance is unhealthy', reason: 'no heartbeat' },
    { msg: 'instance expired', reason: 'no heartbeat' },
  ]);
});

test('a restart repeats no line, and names the instances that it makes unknown', async () => {
  await registerMany(1, 2);
  await run(registry().deregister(key));
  await run(cluster.stop());
  await clock.pass(60_000);
  await start();
  await clock.pass(2_000);
  expect(lines()).toMatchObject([{ msg: 'instance is unknown', id: 'b-2', reason: 'the registry restarted' }]);
});

test('a new leader continues the log, and repeats nothing', async () => {
  await registerMany(1, 1);
  const [first = '', second = ''] = [cluster.leading, cluster.leading === 'b' ? 'c' : 'b'];
  await run(cluster.member(first).transferLeader(second));
  await registerMany(2, 1);
  await clock.pass(2_000);
  expect(lines()).toMatchObject([
    { node: first, id: 'b-1' },
    { node: second, id: 'b-2' },
  ]);
});

test('10,000 registrations give fewer than 200 lines, which count all of them, and single lines return', async () => {
  for (let first = 0; first < 10_000; first += 250) {
    await registerMany(first, 250);
    await clock.pass(500);
  }
  await clock.pass(3_000);
  expect(lines().length).toBeLessThan(200);
  expect(total('registered')).toBe(10_000);
  expect(lines().at(-1)).toMatchObject({ services: ['billing'] });

  await run(registry().deregister(key));
  await clock.pass(100);
  expect(lines().at(-1)).toMatchObject({ msg: 'instance deregistered', id: 'b-1' });
});

/** Collects the events whose record the log reads. Other parts, such as the invariants of the tests, read all records. */
function recordsRead(): ReadonlySet<unknown> {
  const events = new Set<unknown>();
  const getter = vi.spyOn(PackedEvent.prototype, 'instance', 'get');
  const { applied } = ChangeLog.prototype;
  vi.spyOn(ChangeLog.prototype, 'applied').mockImplementation(function (this: ChangeLog, changes) {
    getter.mockClear();
    applied.call(this, changes);
    for (const event of getter.mock.contexts) events.add(event);
  });
  return events;
}

test('the summaries of a stop and of a restart count every instance, and read only the records of single lines', async () => {
  const read = recordsRead();
  await registerMany(0, 500);
  await run(cluster.stop());
  expect(total('registered')).toBe(500);

  await clock.pass(60_000);
  await start();
  await clock.pass(2_000);
  expect(total('unknown')).toBe(500);
  expect(read.size).toBeGreaterThan(0);
  expect(read.size).toBeLessThan(100);
});
