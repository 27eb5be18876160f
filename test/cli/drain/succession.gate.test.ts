import { beforeEach, expect, it } from 'vitest';
import { findHeir } from '../../../src/cli/drain/succession.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

let registry: ScriptedRegistry;
const pass = (durationMs: number) => registry.time.pass(durationMs);

function start(id: string, host: number, port = 80, more: object = {}): void {
  const { now } = registry;
  const interfaces = { REST: `http://192.0.2.${host}:${port}` };
  registry.register(id, { interfaces, registered_at: now, last_heartbeat: now, ...more });
}

beforeEach(async () => {
  registry = new ScriptedRegistry();
  for (const n of [1, 2, 3]) start(`b-${n}`, n);
  await pass(100_000);
});

it('a short deregistration gives a restart no turn', async () => {
  registry.failRestart('b-2');
  registry.deregister('b-1');
  const run = registry.start({ waitMs: 600_000 });
  await pass(2_000);
  start('b-1', 1);
  await pass(120_000);
  expect(run).toMatchObject({ commands: 0, end: null });
});

it.each(['fixed', 'new'])('a crash loop with %s ids gets its turn after a minute', async (ids) => {
  registry.failRestart('b-2');
  registry.deregister('b-1');
  const run = registry.start({ waitMs: 600_000 });
  for (let round = 0; round < 8; round++) {
    if (round === 5) expect(run.commands).toBe(0);
    const id = ids === 'fixed' ? 'b-1' : `new-${round}`;
    await pass(8_000);
    start(id, 1);
    await pass(2_000);
    registry.deregister(id);
  }
  expect(run.commands).toBe(1);
});

it.each([
  ['b-new', 1, { commands: 0, end: { exitCode: 9, hint: expect.stringContaining('the id b-new') } }],
  ['b-new', 4, { commands: 1 }],
  ['b-3', 1, { commands: 1 }],
])('only a new id on its own host blocks the restart of a removed id: %s on host %i', async (id, host, expected) => {
  for (const each of ['b-1', 'b-3']) registry.deregister(each);
  start(id, host, 81);
  await pass(60_000);
  const run = registry.start();
  await pass(0);
  expect(run).toMatchObject(expected);
});

it.each([
  [[1, 2, 3], 'done'],
  [[1], null],
])('if the hosts %j refuse connections, the end of a repair is %s', async (hosts, end) => {
  registry.refusingHosts = hosts.map((n) => `192.0.2.${n}`);
  registry.failRestart('b-1');
  const run = registry.start();
  await pass(6_000);
  for (let i = 0; i < 2; i++) await registry.heartbeat('b-1');
  expect(run.end).toBe(end);
});

it.each([
  [true, 'b-new'],
  [undefined, 'b-1'],
])('an undo follows only an inherited drain: %s', async (draining, id) => {
  const key = { name: 'billing', id: 'b-1' };
  registry.failRestart('b-1');
  start('b-new', 1, 80, { draining });
  registry.change('b-new', { draining: true });
  expect(await findHeir(registry.client, key)).toMatchObject({ id });
  registry.deregister('b-1');
  expect(await findHeir(registry.client, key)).toMatchObject({ id });
});

it('an old id that will never expire is named', async () => {
  const probed = { checks: [{ id: 'http', type: 'http', interval: 1, timeout: 1, status: 'passing' }] };
  start('b-1', 1, 80, probed);
  const run = registry.start();
  await pass(6_000);
  start('b-new', 1, 80, probed);
  await pass(10_000);
  expect([run.end, run.lines.at(-1)]).toEqual(['done', expect.stringContaining('deregister billing/b-1')]);
});

it.each([
  ['sends a heartbeat', () => ({ last_heartbeat: registry.now }), 'b-1'],
  ['has a source', () => ({ source: 'kubernetes' }), 'b-1'],
  ['stays silent', () => ({ status: 'unhealthy' as const }), 'b-new'],
])('beside a newer id at its address, the right process drains if the named one %s', async (_title, change, id) => {
  start('b-new', 1);
  registry.start();
  await pass(1_000);
  registry.change('b-1', change());
  await pass(1_000);
  expect(registry.draining).toEqual([id]);
});

it('a probed peer that registers again at the same address does not end a restart', async () => {
  const probed = (host: string) => ({
    checks: [{ id: 'http', type: 'http', target: `http://${host}/`, interval: 1, timeout: 1, status: 'passing' }],
  });
  for (const id of ['b-2', 'b-1']) {
    registry.deregister(id);
    start(id, 1, 80, probed(id));
    await pass(1_000);
  }
  const run = registry.start();
  await pass(6_000);
  for (const id of ['b-1', 'b-2']) registry.deregister(id);
  start('b-2', 1, 80, probed('b-2'));
  await pass(10_000);
  expect(run).toMatchObject({ commands: 1, end: null });
});
