import { pino } from 'pino';
import { afterEach, expect, test, vi } from 'vitest';
import { findingServiceStates } from '../../../../src/projections/views/verdict/service-states.ts';
import { PrometheusMetrics } from '../../../../src/server/api/metrics/metrics.ts';
import { renderingServices } from '../../../../src/server/api/metrics/service-metrics.ts';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { inOneGo, type Sliced } from '../../../../src/shared/base/slices.ts';
import { agentService, nodeKey } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { patienceMs } from '../../../harness/wait-for.ts';
import { MemoryCluster } from '../../../member/memory-cluster.ts';
import { World } from '../../../projections/views/verdict/world.ts';
import { startInFront } from '../servers.ts';

const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function* scraping(world: World): Sliced<readonly Buffer[]> {
  return yield* renderingServices({ ...(yield* findingServiceStates(world.records)), ageMs: 0 });
}

const seriesOf = (world: World, part: string) =>
  Buffer.concat(inOneGo(scraping(world)))
    .toString()
    .split('\n')
    .filter((line) => line.includes(part));

test('reports the counts, the minimum and the verdict of each environment', () => {
  const world = new World();
  for (const id of ['a', 'b', 'c']) world.start(`mail/${id}`, { min_up: 2 });
  world.start('mail/d', { environment: 'staging' });
  world.drain('mail/a');
  world.lapse('mail/b');
  expect(seriesOf(world, '"mail"')).toEqual([
    'manifest_service_instances{service="mail",environment="production",state="serving"} 1',
    'manifest_service_instances{service="mail",environment="production",state="draining"} 1',
    'manifest_service_instances{service="mail",environment="production",state="failed"} 1',
    'manifest_service_instances{service="mail",environment="staging",state="serving"} 1',
    'manifest_service_min_up{service="mail",environment="production"} 2',
    'manifest_service_verdict{service="mail",environment="production",state="degraded"} 1',
    'manifest_service_verdict{service="mail",environment="staging",state="up"} 1',
  ]);
});

test('keeps the series of a service whose last instance crashed, and drops those of a service that stopped cleanly', () => {
  const world = new World();
  for (const service of ['mail', 'job']) world.start(service);
  world.crash('mail');
  world.stop('job', 'exit code 0');
  expect(seriesOf(world, '"job"')).toEqual([]);
  expect(seriesOf(world, '"mail"')).toEqual([
    'manifest_service_instances{service="mail",environment="production",state="serving"} 0',
    'manifest_service_instances{service="mail",environment="production",state="failed"} 1',
    'manifest_service_verdict{service="mail",environment="production",state="down"} 1',
  ]);
});

test('reports nodes apart from services, escapes their names, and keeps their states through a restart', () => {
  const world = new World();
  world.start(`${agentService}/a`, { [nodeKey]: 'db-1' });
  world.start(`${agentService}/b`, { [nodeKey]: 'a"b\\c\nd' });
  world.drain(`${agentService}/a`);
  world.lapse(`${agentService}/a`);
  world.newTerm(true);
  expect(seriesOf(world, agentService)).toEqual([]);
  expect(seriesOf(world, '{node=')).toEqual([
    'manifest_node_state{node="db-1",state="down"} 1',
    'manifest_node_state{node="a\\"b\\\\c\\nd",state="up"} 1',
    'manifest_node_draining{node="db-1"} 1',
  ]);
});

test('lets the event loop turn while it judges 10,000 services, and while it writes their text', async () => {
  const world = new World();
  for (let i = 0; i < 10_000; i++) world.start(`service-${i}`);
  // A clock that stands still ends each slice after a fixed number of steps, whatever the speed of the machine.
  const scheduler = new Scheduler({ ...systemClock, monotonicMs: () => 0, after: systemClock.after.bind(systemClock) });
  let turns = 0;
  const count = () => {
    turns++;
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  const states = await scheduler.inSlices(findingServiceStates(world.records));
  const whileJudging = turns;
  const pieces = await scheduler.inSlices(renderingServices({ ...states, ageMs: 0 }));
  clearImmediate(next);
  expect(Math.min(whileJudging, turns - whileJudging)).toBeGreaterThan(20);
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(70_000);
  expect(
    Buffer.concat(pieces)
      .toString()
      .match(/^manifest_service_instances\{service="service-/gm),
  ).toHaveLength(10_000);
});

test('a member requires the right to read, and reports its last state and its age without a leader', async () => {
  const cluster = new MemoryCluster();
  cleanups.push(() => cluster.stop());
  await cluster.start();
  const id = await cluster.leader();
  const member = cluster.member(id);
  const ttl = { unhealthy_after: 3_600, remove_after: 7_200 };
  await member.registry.register({ name: 'mail', version: '1.0.0', interfaces: { REST: 'http://127.0.0.1:9' }, ttl });
  await member.registry.catchUp();
  const metrics = new PrometheusMetrics();
  metrics.watchServiceStates(member.registry);
  const access = { authToken: 'secret', anonymous: 'none', passTokenOn: false } as const;
  const logger = pino({ level: 'silent' });
  const rest = createRestServer({ registry: member.registry, cluster: member.cluster, ...access, logger, metrics });
  const url = `${await rest.listen({ host: '127.0.0.1', port: 0 })}/v1/metrics/services`;
  cleanups.push(() => rest.close());
  const scrape = async () => (await fetch(url, { headers: { authorization: 'Bearer secret' } })).text();
  const ageIn = (text: string) => Number(/^manifest_service_metrics_age_seconds (.*)$/m.exec(text)?.[1]);
  expect((await fetch(url)).status).toBe(401);
  expect(ageIn(await scrape())).toBeLessThan(15);

  await cluster.stop(...[...cluster.members.keys()].filter((other) => other !== id));
  await vi.waitFor(async () => expect(ageIn(await scrape())).toBeGreaterThan(1), { timeout: patienceMs });
  expect(await scrape()).toContain('{service="mail",environment="production",state="serving"} 1');
});

test('a gateway reports that only members have these metrics', async () => {
  const gateway = await startInFront();
  cleanups.push(() => gateway.close());
  const response = await fetch(`${gateway.url}/v1/metrics/services`);
  expect([response.status, await response.text()]).toEqual([404, expect.stringContaining('to a member')]);
});
