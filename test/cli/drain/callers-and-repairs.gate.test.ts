import { beforeEach, describe, expect, it } from 'vitest';
import { reportRefusal } from '../../../src/server/api/access/limited-readers.ts';
import type { EnvironmentVerdict, RecentFailure } from '../../../src/shared/model/verdict.ts';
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
    ['goes on', 'b-1', 1],
    ['waits', 'b-3', 0],
  ])(
    '%s beside an old alarm, if the same failures at %s are below an alarm just now',
    async (_, instance, commands) => {
      const since = registry.now;
      const { failing_calls } = steadyAlarm(['b-2'], since);
      judge({ failing_calls: failing_calls && { ...failing_calls, intermittent: [{ instance, since }] } });
      await pass(1_000);
      const run = start();
      await pass(6_000);
      expect(run.commands).toBe(commands);
    },
  );

  describe('beside failing processes', () => {
    let recent_failures: RecentFailure[];
    beforeEach(() => {
      recent_failures = [];
    });

    /** The instances are up again at each look. */
    async function fail(times: number, ...ids: readonly string[]): Promise<void> {
      for (let round = 0; round < times; round++) {
        await pass(500);
        recent_failures.push(...ids.map((instance) => ({ instance, at: registry.now })));
        judge({ recent_failures });
      }
    }

    it('waits with room to spare for a peer that keeps failing since its restart, until that peer is repaired', async () => {
      addPeer('b-4');
      await restart('b-2');
      await fail(3, 'b-2');
      const run = start();
      await pass(300_000);
      const waiting = 'waiting: b-2 keeps failing since its restart. Repair that instance first, or add --force.';
      expect([run.commands, registry.draining, run.lines]).toEqual([0, [], [waiting]]);
      const repair = registry.start({ id: 'b-2' });
      await pass(60_000);
      expect([repair.end, run.commands]).toEqual(['done', 1]);
    });

    it('counts the failures of all ids at the address of a peer', async () => {
      const interfaces = { REST: 'http://10.0.0.4:80' };
      const register = (id: string) => registry.register(id, { interfaces, permanent: true });
      register('b-4');
      await restart('b-4');
      for (const number of [4, 5, 6]) {
        await fail(1, `b-${number}`);
        registry.crash(`b-${number}`, 'crashed');
        register(`b-${number + 1}`);
      }
      const run = start({ waitMs: undefined });
      await pass(1_000);
      expect(run.end).toMatchObject({ code: 'too_few_instances', message: expect.stringContaining('keeps failing') });
    });

    it.each([
      ['earlier ids', { permanent: true }],
      ['workers', { metadata: { manifest_server: 'a' } }],
    ])('takes the %s of a peer that fail side by side for one failure', async (_, fields) => {
      const ids = ['b-4', 'b-5', 'b-6'];
      const common = { interfaces: { REST: 'http://10.0.0.4:80' }, registered_at: registry.now };
      for (const id of ids) registry.register(id, { ...common, ...fields });
      for (const draining of [true, false])
        await registry.client.setMaintenance({ name: 'billing', id: 'b-6', draining });
      await pass(60_000);
      for (const id of ids) registry.change(id, { last_heartbeat: registry.now });
      for (const id of ids) await fail(1, id);
      const run = start();
      await pass(60_000);
      expect(run.commands).toBe(1);
    });

    it('is not delayed by the newest worker of a restarted pool whose workers deregister', async () => {
      const fields = { interfaces: { REST: 'http://10.0.0.4:80' }, permanent: true, process: 'pool' };
      for (const id of ['b-4', 'b-5']) registry.register(id, fields);
      for (const draining of [true, false])
        await registry.client.setMaintenance({ name: 'billing', id: 'b-5', draining });
      await pass(1_000);
      registry.deregister('b-4');
      registry.register('b-6', fields);
      await fail(1, 'b-5');
      const run = start();
      await pass(5_500);
      expect(run.commands).toBe(1);
    });

    it('gives its turn back at a first failure of a restarted peer, and goes on without --wait if none follows', async () => {
      await restart('b-2');
      const run = start({ waitMs: undefined });
      await fail(1, 'b-2');
      await pass(25_000);
      expect([run.commands, registry.draining]).toEqual([0, []]);
      await pass(20_000);
      expect(run.commands).toBe(1);
    });

    it('does not count a peer in an older crash loop, until that peer has run for a minute', async () => {
      await fail(3, 'b-2');
      const run = start();
      await pass(55_000);
      expect([run.commands, run.lines]).toEqual([0, [expect.stringContaining('b-2 keeps failing.')]]);
      await pass(20_000);
      expect(run.commands).toBe(1);
    });

    it('waits if its own crash loop has ended long before that of a restarted peer', async () => {
      await fail(3, 'b-1');
      await pass(120_000);
      await restart('b-2');
      await fail(3, 'b-2');
      const run = start();
      await pass(60_000);
      expect(run.commands).toBe(0);
    });

    it('does not become a repair through a crash loop that begins while it waits', async () => {
      await restart('b-2');
      await fail(3, 'b-2');
      const run = start();
      await fail(3, 'b-1');
      await pass(60_000);
      expect(run.commands).toBe(0);
    });

    it.each<[string, () => Promise<unknown>]>([
      ['a single failure of a peer that was not restarted', () => fail(1, 'b-2')],
      ['a crash loop that a restart has ended', () => fail(3, 'b-2').then(() => restart('b-2'))],
      ['an older crash loop that leaves room', () => fail(3, 'b-2').then(() => addPeer('b-4'))],
      [
        'failures in a release that has reached it too',
        async () => {
          for (const draining of [true, false])
            await registry.client.setMaintenance({ name: 'billing', id: 'b-1', draining });
          await restart('b-2');
          await fail(2, 'b-1', 'b-2');
        },
      ],
      ['a crash loop of all instances', () => fail(3, 'b-1', 'b-2', 'b-3')],
      [
        'a loop that a restart has not cured',
        () =>
          fail(3, 'b-1')
            .then(() => restart('b-2'))
            .then(() => fail(3, 'b-2')),
      ],
    ])('is not delayed by %s', async (_title, prepare) => {
      await prepare();
      const run = start();
      await pass(5_500);
      expect(run.commands).toBe(1);
    });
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
