import { beforeEach, describe, expect, it } from 'vitest';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

const host = '10.0.0.1';
const interfaces = { REST: `http://${host}:8080` };
const waitMs = 900_000;

const checkOf = (id: string, type: CheckRecord['type']): CheckRecord => ({
  ...{ id, type, target: '', interval: 10, timeout: 1 },
  ...{ status: 'passing', output: '', since: 'before' },
});
const ofAgent = checkOf('serfHealth', 'ttl');
const ofEngine = checkOf('container:b-1', 'reported');

let registry: ScriptedRegistry;
const pass = (durationMs: number) => registry.time.pass(durationMs);

beforeEach(() => {
  registry = new ScriptedRegistry();
  for (const id of ['b-2', 'b-3']) registry.register(id);
});

describe.each([{ id: 'b-1' }, { node: 'db-1' }])('the restart of %j', (subject) => {
  const metadata = { manifest_node: 'db-1', min_up: 2 };
  const register = () => registry.register('b-1', { interfaces, metadata, checks: [ofAgent, ofEngine] });
  const fail = () =>
    registry.change('b-1', { status: 'unhealthy', checks: [ofAgent, { ...ofEngine, status: 'critical' }] });
  const start = () => registry.start({ ...subject, waitMs });

  beforeEach(() => {
    registry.register('agent', { name: 'manifest-agent', metadata: { manifest_node: 'db-1' } });
    register();
  });

  describe('without room', () => {
    beforeEach(() => registry.change('b-2', { draining: true }));

    it.each([
      ['fails', fail],
      ['leaves', () => registry.deregister('b-1')],
    ])('keeps waiting if its instance %s, until the service has room', async (_title, lose) => {
      const run = start();
      await pass(1_000);
      lose();
      await pass(300_000);
      expect([run.commands, registry.draining]).toEqual([0, ['b-2']]);
      expect(run.lines.at(-1)).toContain('has failed while this restart was waiting');
      registry.change('b-2', { draining: undefined });
      await pass(6_000);
      expect(run.commands).toBe(1);
    });

    it.each([
      ['repairs a death that the registry had not noticed', 20_000, 1],
      ['takes a port that refuses for long for no failure', 130_000, 0],
    ])('%s', async (_title, upMs, commands) => {
      registry.refusingHosts = [host];
      const run = start();
      await pass(upMs);
      fail();
      await pass(70_000);
      expect(run.commands).toBe(commands);
    });

    it('is no repair after its instance has recovered for more than a minute', async () => {
      registry.refusingHosts = [host];
      const run = start();
      await pass(1_000);
      registry.refusingHosts = [];
      await pass(49_000);
      registry.change('b-2', { status: 'unhealthy' });
      await pass(50_000);
      fail();
      await pass(80_000);
      expect(run.commands).toBe(0);
    });

    it('repairs a process that answers and fails its check', async () => {
      registry.answeringHosts = [host];
      fail();
      const run = start();
      await pass(70_000);
      expect(run.commands).toBe(1);
    });

    it('stops a silent process only when it no longer answers', async () => {
      registry.answeringHosts = [host];
      registry.change('b-1', {
        status: 'unhealthy',
        checks: [{ ...ofAgent, status: 'critical', output: 'TTL expired' }, ofEngine],
      });
      const run = start();
      await pass(300_000);
      expect([run.commands, run.lines]).toEqual([0, [expect.stringContaining('still answers at 10.0.0.1:8080')]]);
      registry.answeringHosts = [];
      await pass(70_000);
      expect(run.commands).toBe(1);
    });
  });

  it('keeps a container drained until its port is open', async () => {
    const live = async (rounds: number) => {
      for (let i = 0; i < rounds; i++) await registry.heartbeat('agent', 'b-1');
    };
    const run = start();
    await pass(5_000);
    register();
    registry.refusingHosts = [host];
    await live(16);
    expect([run.end, run.lines.at(-1)]).toEqual([null, 'waiting: billing/b-1 refuses connections at 10.0.0.1:8080']);
    registry.refusingHosts = [];
    await live(6);
    expect([run.end, run.lines.filter((line) => line.startsWith('warning'))]).toEqual([
      'done',
      [expect.stringContaining('manifest.check.http')],
    ]);
  });
});

it('repairs a container for UDP when no peer serves', async () => {
  for (const id of ['b-2', 'b-3']) registry.deregister(id);
  const register = () => registry.register('b-1', { interfaces, checks: [ofAgent, ofEngine] });
  registry.refusingHosts = [host];
  register();
  registry.change('b-1', { status: 'unhealthy', checks: [ofAgent, { ...ofEngine, status: 'critical' }] });
  const run = registry.start();
  await pass(6_000);
  register();
  for (let i = 0; i < 65 && !run.end; i++) await registry.heartbeat('b-1');
  expect(String(run.end)).toBe('done');
});

it('the heartbeats of the old process prove nothing while it stops', async () => {
  registry.register('b-1', { interfaces });
  const run = registry.start();
  for (let i = 0; i < 6; i++) await registry.heartbeat('b-1');
  expect([run.end, registry.draining]).toEqual([null, ['b-1']]);
  registry.register('b-1', { interfaces });
  for (let i = 0; i < 2; i++) await registry.heartbeat('b-1');
  expect([run.end, run.lines.join()]).toEqual(['done', expect.not.stringContaining('no sign')]);
});

it('the command "true", which ends a drain after a reboot, needs no sign of a new process', async () => {
  registry.register('b-1', { interfaces, checks: [checkOf('http', 'http')] });
  const run = registry.start({ words: ['true'] });
  await pass(26_000);
  expect([run.end, run.lines.join()]).toEqual(['done', expect.not.stringContaining('no sign')]);
});

it.each([
  ['a warning if its port stays open', [], [expect.stringContaining('no sign of a new process')]],
  ['no warning if its port has closed', [host], []],
])('an instance whose check never fails gets %s', async (_title, refusing: string[], warnings) => {
  registry.register('b-1', { interfaces, checks: [checkOf('http', 'http')] });
  const run = registry.start();
  await pass(4_000);
  registry.refusingHosts = refusing;
  await pass(2_000);
  registry.refusingHosts = [];
  await pass(20_000);
  expect([run.end, run.lines.filter((line) => line.startsWith('warning'))]).toEqual(['done', warnings]);
});
