/** The restart of a process whose killed predecessor is still listed at its address. */

import { beforeEach, expect, it } from 'vitest';
import { noticeMs } from '../../../src/cli/drain/restart.ts';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

let registry: ScriptedRegistry;

const at = (second: number): string => new Date(second * 1_000).toISOString();

function register(id: string, host: number, from: number, until: number): void {
  const life = { registered_at: at(from), last_heartbeat: at(until) };
  registry.register(id, { ...life, interfaces: { REST: `http://192.0.2.${host}:80` }, metadata: { min_up: 1 } });
}

beforeEach(async () => {
  registry = new ScriptedRegistry();
  await registry.time.pass(100_000);
  register('other', 2, 0, 99);
  register('old', 1, 0, 90);
  register('new', 1, 95, 95);
});

async function commandsAfter(run: { readonly commands: number }, ms: number): Promise<number> {
  await registry.time.pass(ms);
  return run.commands;
}

it.each<[string, () => unknown, { force?: boolean }]>([
  ['the other id is a peer', () => registry.change('old', { last_heartbeat: at(96) }), {}],
  ['the old id has failed', () => registry.change('old', { status: 'unhealthy' }), {}],
  ['the old id drains', () => registry.change('old', { draining: true }), {}],
  ['it is forced', () => {}, { force: true }],
])('a restart is not delayed if %s', async (_, stage, request) => {
  stage();
  expect(await commandsAfter(registry.start({ id: 'new', request }), noticeMs + 100)).toBe(1);
});

it.each([
  ['has failed', { status: 'unhealthy' }],
  ['has shown that it is a peer', { last_heartbeat: at(120) }],
] as const)('a restart gives clients their notice only when the old id %s', async (_, change) => {
  const run = registry.start({ id: 'new' });
  expect(await commandsAfter(run, 20_000)).toBe(0);
  expect(run.lines).toContain(
    'waiting: billing/old has been silent since billing/new took its address, but still gets traffic',
  );
  registry.change('old', change);
  expect(await commandsAfter(run, noticeMs - 100)).toBe(0);
  expect(await commandsAfter(run, 1_000)).toBe(1);
  expect(registry.draining).toEqual(['new']);
});

/** Returns the state of an instance that has a probe and heartbeats. */
function checked(http: CheckRecord['status'], ttl: CheckRecord['status'] = 'passing') {
  const checks = Object.entries({ http, ttl }).map(
    ([type, status]) => ({ id: type, type, status, interval: 1, timeout: 1, output: '' }) as CheckRecord,
  );
  return { status: http === 'passing' && ttl === 'passing' ? 'up' : 'unhealthy', checks } as const;
}

it.each([
  ['the old id has failed only its probe', 'passing', 'critical'],
  ['only the old id has passed its probe', 'critical', 'passing'],
  ['the new process begins to listen during the notice', 'critical', 'critical'],
] as const)('a restart waits for the overdue heartbeats of the old id if %s', async (_, ofNew, ofOld) => {
  registry.change('new', checked(ofNew));
  registry.change('old', checked(ofOld));
  const run = registry.start({ id: 'new' });
  await registry.time.pass(2_000);
  for (const id of ['old', 'new']) registry.change(id, checked('passing'));
  expect(await commandsAfter(run, 20_000)).toBe(0);
  registry.change('old', checked('passing', 'critical'));
  expect(await commandsAfter(run, noticeMs + 1_000)).toBe(1);
});

it('the repair of a process that never listens does not wait for the old id', async () => {
  for (const id of ['old', 'new']) registry.change(id, checked('critical'));
  expect(await commandsAfter(registry.start({ id: 'new' }), noticeMs + 100)).toBe(1);
});

it('a restart does not wait for ever for an old id that never fails', async () => {
  const run = registry.start({ id: 'new', waitMs: 120_000 });
  expect(await commandsAfter(run, 130_000)).toBe(1);
  expect(run.lines).toContainEqual(expect.stringContaining('may still get traffic during the restart'));
});

it('a signal during the wait ends the drain', async () => {
  const run = registry.start({ id: 'new' });
  await registry.time.pass(2_000);
  run.stop();
  expect(await commandsAfter(run, 10_000)).toBe(0);
  expect(registry.draining).toEqual([]);
});
