import { beforeEach, describe, expect, it } from 'vitest';
import { reportRefusal } from '../../../src/server/api/access/limited-readers.ts';
import type { EnvironmentVerdict } from '../../../src/shared/model/verdict.ts';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

const waitMs = 900_000;

const checkOf = (id: string, type: CheckRecord['type']): CheckRecord => ({
  ...{ id, type, target: '', interval: 1, timeout: 1 },
  ...{ status: 'passing', output: '', since: 'before' },
});

let registry: ScriptedRegistry;
const pass = (durationMs: number) => registry.time.pass(durationMs);

function judge(fields: Partial<EnvironmentVerdict>, dependents = 0): void {
  registry.summary = { dependents, verdict: { state: 'up', needs_attention: false, serving: 3, failed: 0, ...fields } };
}

function alarm(instances: readonly string[], total = instances.length): Partial<EnvironmentVerdict> {
  const calls = { since: '', text: '', calls: 9, failures: 9, callers: ['shop'], unreached: [] };
  return { failing_calls: { ...calls, instances, instances_total: total } };
}

function steadyAlarm(instances: readonly string[], since: string): Partial<EnvironmentVerdict> {
  const { failing_calls } = alarm(instances);
  return {
    failing_calls: failing_calls && { ...failing_calls, steady: instances.map((instance) => ({ instance, since })) },
  };
}

/** Restarts an instance, and resolves just after it is in use again. */
async function restart(id: string): Promise<void> {
  const run = registry.start({ id, request: { force: true } });
  while (run.end === null) await pass(500);
  expect(run.end).toBe('done');
}

describe.each([{ id: 'b-1' }, { node: 'db-1' }])('the restart of %j', (subject) => {
  const start = (fields = {}) => registry.start({ ...subject, waitMs, ...fields });
  const addPeer = (id: string) => registry.register(id, { checks: [checkOf('http', 'http')] });

  beforeEach(() => {
    registry = new ScriptedRegistry();
    for (const id of ['b-2', 'b-3']) addPeer(id);
    registry.register('agent', { name: 'manifest-agent', metadata: { manifest_node: 'db-1' } });
    registry.register('b-1', {
      metadata: { manifest_node: 'db-1', min_up: 2 },
      checks: [checkOf('serfHealth', 'ttl'), checkOf('ready', 'reported')],
    });
  });

  it.each([
    ['names', alarm(['b-2']), 'calls to b-2 fail'],
    ['only counts', alarm([], 1), 'calls to other instances fail'],
  ])('does not count an instance with an alarm that the verdict %s', async (_title, verdict, text) => {
    judge(verdict, 1);
    const run = start();
    await pass(60_000);
    expect([run.commands, registry.draining, run.lines]).toEqual([0, [], [expect.stringContaining(text)]]);
    judge({});
    await pass(11_000);
    expect(run.commands).toBe(1);
  });

  it('gives its turn back if an alarm begins before its command', async () => {
    const run = start();
    await pass(2_000);
    judge(alarm(['b-2']));
    await pass(60_000);
    expect([run.commands, registry.draining]).toEqual([0, []]);
  });

  it.each([
    ['waits', true, 0],
    ['does not wait', false, 1],
  ])('%s with room to spare, if it is %s that the failing instance was restarted', async (_, isRestarted, commands) => {
    addPeer('b-4');
    if (isRestarted) await restart('b-2');
    judge(alarm(['b-2']));
    const run = start();
    await pass(60_000);
    expect(run.commands).toBe(commands);
  });

  it.each([
    ['goes on', 'before', 1],
    ['waits', 'after', 0],
  ])(
    '%s with room to spare, if the calls to a peer have failed alike since %s its restart',
    async (_, when, commands) => {
      addPeer('b-4');
      const before = registry.now;
      await pass(1_000);
      await restart('b-2');
      await pass(1_000);
      judge(steadyAlarm(['b-2'], when === 'before' ? before : registry.now));
      const run = start();
      await pass(60_000);
      expect(run.commands).toBe(commands);
    },
  );

  it.each([
    ['waits', ['b-2'], 0],
    ['goes on', ['b-1', 'b-2'], 1],
  ])('%s if calls to %j have failed since the first of two restarts of b-2', async (_, failing, commands) => {
    addPeer('b-4');
    await restart('b-2');
    await pass(1_000);
    const since = registry.now;
    await pass(1_000);
    await restart('b-2');
    judge(steadyAlarm(failing, since));
    const run = start();
    await pass(60_000);
    expect(run.commands).toBe(commands);
  });

  it.each([
    ['an alarm in another environment', () => judge({ ...alarm([], 1), environment: 'staging' }, 1), {}],
    ['a token that cannot read the verdict', () => (registry.summary = new RegistryError('forbidden', 'No.')), {}],
    ['an alarm, with --force', () => judge(alarm(['b-2'])), { request: { force: true } }],
    ['the restart of a peer, without callers', () => restart('b-2'), {}],
  ])('is not delayed by %s', async (_title, prepare, fields) => {
    await prepare();
    const run = start(fields);
    await pass(5_500);
    expect(run.commands).toBe(1);
  });

  it('warns once, before its drain, if its token is a limited reader', async () => {
    registry.summary = reportRefusal({ name: 'web' });
    const run = start();
    await pass(5_500);
    expect(run.commands).toBe(1);
    expect(run.lines.filter((line) => line.includes('may not read reports'))).toEqual([run.lines[0]]);
  });

  it.each([waitMs, undefined])('gives callers the time for their first alarm, with the patience %s', async (time) => {
    judge({}, 1);
    await restart('b-2');
    const run = start({ waitMs: time });
    await pass(24_000);
    expect([run.end, registry.draining]).toEqual([null, []]);
    await pass(7_000);
    expect(run.commands).toBe(1);
  });

  it('rolls back a restarted instance while another one fails its callers too', async () => {
    const first = start({ request: { force: true } });
    while (first.end === null) for (const id of ['agent', 'b-1']) await registry.heartbeat(id);
    await restart('b-2');
    judge(alarm(['b-1', 'b-2']));
    const run = start();
    await pass(2_000);
    judge(alarm(['b-2']));
    await pass(4_000);
    expect(run.commands).toBe(1);
  });

  it('does not become a repair if its own alarm begins while it waits', async () => {
    judge(alarm(['b-2']));
    const run = start();
    await pass(2_000);
    judge(alarm(['b-1', 'b-2', 'b-3']));
    await pass(60_000);
    expect(run.commands).toBe(0);
  });

  describe('as a repair without room', () => {
    const drainOf = (id: string, restart: boolean) => ({
      drained: [{ service: 'billing', id, label: id, since: registry.now, restart, overdue: false }],
    });
    const leave = () => {
      registry.deregister('b-2');
      judge({ vacancies: [{ kind: 'awaited', fate: 'stopped', count: 1, since: '', instance: 'b-2' }] });
    };

    beforeEach(() => {
      registry.failRestart('b-2');
      judge(drainOf('b-2', true));
      registry.change('b-1', { status: 'unhealthy' });
    });

    it.each([
      ['listed', () => {}],
      ['unlisted', leave],
    ])('waits while a restart has left another instance drained and %s', async (_title, prepare) => {
      prepare();
      await pass(60_000);
      const run = start();
      await pass(120_000);
      expect([run.commands, run.lines]).toEqual([0, [expect.stringContaining('restart of b-2 has not succeeded')]]);
      judge({});
      await pass(11_000);
      expect(run.commands).toBe(1);
    });

    it.each([
      ['an operator has drained the other instance', () => judge(drainOf('b-2', false)), 60_000, {}],
      ['a restart has left this instance drained too', () => registry.failRestart('b-1'), 60_000, {}],
      ['the other repair has just begun', () => {}, 10_000, {}],
      ['it is forced', () => {}, 60_000, { request: { force: true } }],
    ])('runs if %s', async (_title, prepare, laterMs, fields) => {
      prepare();
      await pass(laterMs);
      const run = start(fields);
      await pass(6_000);
      expect(run.commands).toBe(1);
    });
  });
});

describe('the restart of an instance that shares its address with its peers', () => {
  const at = (second: number) => new Date(second * 1_000).toISOString();
  const addPeer = (n: number, heartbeatAt = n) =>
    registry.register(`b-${n}`, {
      interfaces: { REST: 'http://balancer:80' },
      registered_at: at(n),
      last_heartbeat: at(heartbeatAt),
      ttl: { heartbeat_interval: 300, unhealthy_after: 900, remove_after: 1_800 },
    });

  beforeEach(() => {
    registry = new ScriptedRegistry();
  });

  it('counts an older peer from its next heartbeat on, without --wait', async () => {
    addPeer(1, 4);
    for (const n of [2, 3]) addPeer(n);
    const run = registry.start({});
    await pass(12_000);
    expect([run.commands, run.end, run.lines.length]).toEqual([0, null, 1]);
    registry.change('b-2', { last_heartbeat: at(20) });
    await pass(11_000);
    expect(run.commands).toBe(1);
  });

  it('fails without --wait if that heartbeat does not come', async () => {
    addPeer(1, 4);
    for (const n of [2, 3]) addPeer(n);
    const run = registry.start({});
    await pass(60_000);
    expect([run.commands, registry.draining]).toEqual([0, []]);
    expect(run.end).toHaveProperty('message', expect.stringContaining('another one took its address'));
  });

  it('takes a new turn without --wait if a peer is added just before its command', async () => {
    for (const n of [1, 2, 3]) addPeer(n, 3);
    const run = registry.start({});
    await pass(3_000);
    addPeer(4);
    await pass(7_000);
    registry.change('b-2', { last_heartbeat: at(20) });
    await pass(11_000);
    expect(run.commands).toBe(1);
  });
});
