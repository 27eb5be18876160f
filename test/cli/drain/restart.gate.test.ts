import { beforeEach, describe, expect, it } from 'vitest';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

const outage = (message = 'No leader.') => new RegistryError('service_unavailable', message);
const failed = (exitCode: number, text = '') => ({ exitCode, message: expect.stringContaining(text) });

let registry: ScriptedRegistry;
const pass = (durationMs: number) => registry.time.pass(durationMs);

beforeEach(() => {
  registry = new ScriptedRegistry();
  for (const id of ['b-1', 'b-2', 'b-3']) registry.register(id);
});

/** Returns a command that does something, and succeeds. */
const doing = (work: () => void) => () => {
  work();
  return 0;
};

describe('the wait for a turn', () => {
  beforeEach(() => registry.change('b-2', { draining: true }));

  it('tries again after each change, and prints each cause once', async () => {
    const run = registry.start({ waitMs: 600_000 });
    await pass(10_000);
    registry.change('b-3', { version: '1.0.1' });
    await pass(10_000);
    expect(registry.writes).toHaveLength(2);
    registry.change('b-2', { draining: undefined, status: 'unhealthy' });
    await pass(1_000);
    registry.change('b-2', { status: 'up' });
    await pass(1_000);
    expect(run.lines).toEqual([
      'waiting: billing needs 2 instances that are up, and only b-3 would remain. b-2 is draining.',
      'waiting: billing needs 2 instances that are up, and only b-3 would remain. b-2 is unhealthy.',
      expect.stringMatching(/^warning: billing\/b-1 has only heartbeats.*--check http/),
      'billing/b-1 is draining; waiting 5 s for clients to notice',
    ]);
  });

  it('lasts through an outage, and through a loss of all data', async () => {
    registry.failure = outage();
    const run = registry.start({ waitMs: 600_000 });
    await pass(3_000);
    registry.failure = outage('No member responded.');
    await pass(3_000);
    expect(run.lines).toEqual(['waiting: the registry is not available: No leader.']);
    registry.failure = null;
    await pass(3_000);
    registry.loseData();
    await pass(10_000);
    expect(run).toMatchObject({ commands: 0, end: null });
    for (const id of ['b-1', 'b-2', 'b-3']) registry.register(id);
    await pass(6_000);
    expect(run.commands).toBe(1);
  });

  it('ends with 6 and the cause when the time is over', async () => {
    const run = registry.start({ waitMs: 90_000 });
    await pass(90_000);
    expect(run).toMatchObject({ commands: 0, end: failed(6, 'not drained after 90s: billing needs 2 instances') });
  });

  it('does not happen without --wait', async () => {
    const run = registry.start();
    await pass(0);
    expect(run).toMatchObject({ commands: 0, end: { code: 'too_few_instances' } });
  });
});

describe('before the command runs', () => {
  it('clients get five seconds', async () => {
    const run = registry.start();
    await pass(4_999);
    expect([run.commands, registry.draining]).toEqual([0, ['b-1']]);
    await pass(1);
    expect(run.commands).toBe(1);
  });

  it('an instance that has lost its drain needs a new turn', async () => {
    const run = registry.start({ waitMs: 60_000 });
    await pass(1_000);
    registry.change('b-1', { draining: undefined });
    registry.change('b-2', { draining: true });
    await pass(20_000);
    expect(run).toMatchObject({ commands: 0, end: null });
  });

  it.each([
    ['its own drain', () => {}, []],
    ['a drain whose response was lost', () => (registry.losesResponse = true), []],
    ['no drain of a failed restart', () => registry.failRestart('b-1'), ['b-1']],
    ['no earlier drain', () => registry.change('b-1', { draining: true }), ['b-1']],
  ])('a signal undoes %s', async (_title, prepare, draining) => {
    prepare();
    const run = registry.start({ waitMs: 60_000 });
    await pass(3_000);
    run.stop();
    await pass(0);
    expect([run.commands, run.end, registry.draining]).toMatchObject([0, { exitCode: 143 }, draining]);
  });

  it('an instance that loses its drain again and again has one deadline', async () => {
    const run = registry.start({ waitMs: 20_000 });
    for (let i = 0; i < 30; i++) {
      await pass(1_000);
      registry.change('b-1', { draining: undefined });
    }
    expect(run).toMatchObject({ commands: 0, end: failed(6, 'has lost its drain') });
  });

  it('an instance returns to use if another one fails meanwhile', async () => {
    const run = registry.start({ waitMs: 60_000 });
    await pass(1_000);
    registry.change('b-2', { status: 'unhealthy' });
    await pass(20_000);
    expect([run.commands, run.end, registry.draining]).toEqual([0, null, []]);
  });

  it('a failure of the instance after its turn does not make its restart a repair', async () => {
    const run = registry.start();
    await pass(1_000);
    for (const id of ['b-1', 'b-2']) registry.change(id, { status: 'unhealthy' });
    await pass(20_000);
    expect([run.commands, registry.draining]).toEqual([0, []]);
  });

  it('a command that cannot start undoes the drain', async () => {
    const run = registry.start({ command: () => null });
    await pass(5_000);
    expect([run.end, registry.draining]).toMatchObject([{ exitCode: 126 }, []]);
  });

  it('a service without any evidence of life gets a warning', async () => {
    for (const id of ['b-1', 'b-2', 'b-3']) registry.register(id, { metadata: {}, permanent: true });
    const bare = registry.start();
    await pass(5_000);
    expect(bare.lines.join()).toMatch(
      /warning: the minimum of billing rests.*warning: billing\/b-1 has neither heartbeats/,
    );
    expect(bare.end).toBe('done');
  });
});

describe('after the command', () => {
  it.each([
    ['keeps its registration', () => {}, ['b-1']],
    ['deregisters', () => registry.deregister('b-1'), ['b-1']],
  ])('an instance that %s is up again after a heartbeat of its new lease', async (_title, stop, draining) => {
    const run = registry.start({ command: doing(stop) });
    await pass(8_000);
    registry.register('b-1');
    await pass(10_000);
    expect([run.end, registry.draining]).toEqual([null, draining]);
    await registry.heartbeat('b-1');
    expect([run.end, registry.draining]).toEqual(['done', []]);
  });

  it('a dead process does not count, although its old lease is alive', async () => {
    const run = registry.start();
    await pass(5_000);
    // This heartbeat was on its way when the process died.
    await registry.heartbeat('b-1');
    await pass(20_000);
    registry.change('b-1', { status: 'unhealthy' });
    await pass(600_000);
    expect([run.end, registry.draining]).toMatchObject([
      {
        ...failed(11, 'not up again after 10m00s: billing/b-1 is unhealthy. billing/b-1 stays drained.'),
        hint: expect.stringMatching(/run this command again.*UNDO$/),
      },
      ['b-1'],
    ]);
  });

  it('a crash during the restart is named when the time is over', async () => {
    const run = registry.start();
    await pass(6_000);
    registry.crash('b-1', 'exit code 3');
    await pass(620_000);
    expect(run.end).toMatchObject({
      message: expect.stringContaining('It has crashed during this restart (exit code 3)'),
    });
  });

  it('a process that keeps its lease counts in the end, with a warning, even with a very short --wait', async () => {
    const run = registry.start({ waitMs: 1_000 });
    await pass(6_000);
    for (let i = 0; i < 6; i++) await registry.heartbeat('b-1');
    expect([run.end, run.lines.at(-1)]).toEqual(['done', expect.stringContaining('no sign of a new process')]);
  });

  it('a release that registers and crashes in a loop does not count', async () => {
    const run = registry.start({ waitMs: 120_000 });
    await pass(5_000);
    for (let i = 0; i < 41; i++) {
      registry.register('b-1');
      await pass(3_000);
    }
    expect([run.end, registry.draining]).toMatchObject([failed(11), ['b-1']]);
  });

  describe('an instance with a check', () => {
    const check: CheckRecord = {
      ...{ id: 'http', type: 'http', target: '', interval: 10, timeout: 5 },
      ...{ status: 'passing', output: '', since: 'before' },
    };

    it.each([
      [1, 17_000],
      [3, 37_000],
    ])('with a threshold of %i must stay up for %i ms', async (failures_before_critical, holdMs) => {
      registry.register('b-1', { checks: [{ ...check, failures_before_critical }] });
      const run = registry.start();
      await pass(5_000 + holdMs - 1);
      expect(run.end).toBeNull();
      await pass(1);
      expect(run.end).toBe('done');
    });

    it.each([
      ['a failure between two reads', () => registry.change('b-1', { checks: [{ ...check, since: 'later' }] })],
      ['an outage of the registry', () => (registry.failure = outage())],
    ])('begins its time again after %s', async (_title, disturb) => {
      registry.register('b-1', { checks: [check] });
      const run = registry.start();
      await pass(15_000);
      disturb();
      await pass(1_000);
      registry.failure = null;
      await pass(15_000);
      expect(run.end).toBeNull();
      await pass(3_000);
      expect(run.end).toBe('done');
    });
  });

  it('an instance with a warning is not up again', async () => {
    const run = registry.start({ command: doing(() => registry.register('b-1', { permanent: true, warning: true })) });
    await pass(610_000);
    expect([run.end, registry.draining]).toMatchObject([failed(11, 'billing/b-1 has a warning'), ['b-1']]);
  });

  it('an instance with a new id is named', async () => {
    const run = registry.start({ command: doing(() => registry.deregister('b-1')) });
    await pass(6_000);
    registry.register('b-7fea');
    await pass(600_000);
    expect(run.end).toMatchObject(failed(11, 'If it has returned as b-7fea, give it a fixed id'));
    expect(run.end).toMatchObject({ hint: expect.not.stringContaining('run this command again') });
  });

  it('a new id at the same address drains until its proof', async () => {
    const interfaces = { REST: 'http://10.0.0.1:8080' };
    registry.register('b-1', { interfaces });
    const run = registry.start({ command: doing(() => registry.deregister('b-1')) });
    await pass(6_000);
    registry.register('b-7fea', { interfaces, registered_at: 'later' });
    await pass(1_000);
    expect([run.end, registry.draining]).toEqual([null, ['b-7fea']]);
    await registry.heartbeat('b-7fea');
    expect([run.end, registry.draining]).toEqual(['done', []]);
  });

  it('another instance behind the same address proves nothing', async () => {
    const interfaces = { REST: 'http://10.0.0.9:80' };
    for (const id of ['b-1', 'b-2']) registry.register(id, { interfaces });
    const run = registry.start({ command: doing(() => registry.deregister('b-1')) });
    await pass(6_000);
    registry.register('b-2', { interfaces, registered_at: 'later' });
    for (let i = 0; i < 3; i++) await registry.heartbeat('b-2');
    expect([run.end, run.lines.at(-1)]).toEqual([null, 'waiting: billing/b-1 is not registered']);
  });

  it('a port that refused connections even before is not awaited', async () => {
    registry.register('b-1', { interfaces: { DNS: '10.0.0.1:53' } });
    registry.refusingHosts = ['10.0.0.1'];
    const run = registry.start({ command: doing(() => registry.change('b-1', { lease_id: 99 })) });
    await pass(6_000);
    for (let i = 0; i < 2; i++) await registry.heartbeat('b-1');
    expect([run.end, run.lines[0]]).toEqual(['done', expect.stringContaining('warning: 10.0.0.1:53 already refuses')]);
  });

  it('a failure keeps the drain', async () => {
    const run = registry.start({ command: () => 3 });
    await pass(5_000);
    expect([run.end, registry.draining]).toMatchObject([failed(10, 'exit code 3. billing/b-1 stays drained'), ['b-1']]);
  });

  it('a signal keeps the drain', async () => {
    const run = registry.start();
    await pass(6_000);
    run.stop();
    await pass(0);
    expect([run.end, registry.draining]).toMatchObject([{ exitCode: 143 }, ['b-1']]);
    // A reboot sends such a signal, and repeating the command would reboot again.
    expect(run.lines.at(-1)).toContain('with "true" as its command');
    expect(run.lines.at(-1)).toContain('UNDO');
  });
});

describe('five machines with min_up 3 that restart at once', () => {
  const ids = ['b-1', 'b-2', 'b-3', 'b-4', 'b-5'];
  const fields = { metadata: { min_up: 3 } };

  it.each([
    ['all restart', true, 5, Array(5).fill('done')],
    ['keep three running if the release dies', false, 2, [failed(11), failed(11), failed(6), failed(6), failed(6)]],
  ])('%s', async (_title, starts, commands, ends) => {
    const dead = new Set<string>();
    for (const id of ids) registry.register(id, fields);
    const runs = ids.map((id) =>
      registry.start({
        id,
        waitMs: 300_000,
        command: doing(() => (starts ? registry.register(id, fields) : dead.add(id))),
      }),
    );
    for (let round = 0; round < 12; round++) {
      for (const id of ids.filter((each) => !dead.has(each))) {
        await registry.heartbeat(id);
        expect(registry.draining.length).toBeLessThanOrEqual(2);
      }
    }
    expect([runs.filter((run) => run.commands === 1).length, runs.map(({ end }) => end)]).toMatchObject([
      commands,
      ends,
    ]);
  });
});

describe('a second run after a failed release', () => {
  beforeEach(() => registry.change('b-2', { draining: true }));

  it.each([
    ['drained', () => registry.failRestart('b-1')],
    ['unhealthy', () => registry.change('b-1', { status: 'unhealthy' })],
    ['not registered', () => registry.deregister('b-1')],
  ])('repairs an instance that is %s, although the service is below its minimum', async (_title, fail) => {
    fail();
    await pass(60_000);
    const run = registry.start({ command: doing(() => registry.register('b-1')) });
    await pass(6_000);
    await registry.heartbeat('b-1');
    expect([run.end, registry.draining]).toEqual(['done', ['b-2']]);
  });

  it('runs no command for a mistyped id, unless it is forced', async () => {
    const mistyped = registry.start({ id: 'b1', waitMs: 60_000 });
    const forced = registry.start({ id: 'b1', request: { force: true } });
    await pass(0);
    expect([mistyped, forced]).toMatchObject([{ commands: 0, end: { code: 'service_not_found' } }, { commands: 1 }]);
  });
});

describe('the restart of a node', () => {
  const ofNode = { manifest_node: 'db-1' };
  const all = ['b-1', 'agent', 'mail-1'];

  beforeEach(() => {
    registry.register('b-1', { metadata: { ...ofNode, min_up: 2 } });
    registry.register('agent', { name: 'manifest-agent', metadata: ofNode });
    registry.register('mail-1', { name: 'mail', metadata: ofNode });
  });

  it('needs a new turn if one of its instances has lost the drain', async () => {
    const run = registry.start({ node: 'db-1', waitMs: 60_000 });
    await pass(1_000);
    registry.change('b-1', { draining: undefined });
    registry.change('b-2', { draining: true });
    await pass(20_000);
    expect(run).toMatchObject({ commands: 0, end: null });
    expect(run.lines).toContainEqual(expect.stringContaining('has lost its drain'));
  });

  it('leaves the end of the drain to the next boot, and waits for all instances', async () => {
    const run = registry.start({ node: 'DB-1' });
    await pass(5_000);
    for (const id of [...all, ...all, ...all]) await registry.heartbeat(id);
    expect([run.end, registry.draining]).toEqual([null, all]);
    for (const id of all) registry.change(id, { draining: undefined, status: id === 'b-1' ? 'unhealthy' : 'up' });
    await pass(60_000);
    registry.change('b-1', { status: 'up' });
    await pass(1_000);
    expect(registry.writes).toEqual([{ node: 'DB-1', draining: true, restart: true }]);
    expect([run.end, run.lines.filter((line) => /^(waiting|warning):/.test(line))]).toEqual([
      'done',
      [
        expect.stringContaining('warning: billing/b-1 has only heartbeats'),
        expect.stringContaining('warning: mail/mail-1 has only heartbeats'),
        'waiting: node DB-1 must reboot, or stay up for 120 s',
        'waiting: billing/b-1 is unhealthy',
      ],
    ]);
  });

  it.each([[[]], [['mail-1']]])('ends its own drain without a reboot, and keeps %j', async (earlier: string[]) => {
    for (const id of earlier) registry.change(id, { draining: true });
    const run = registry.start({ node: 'db-1' });
    await pass(5_000);
    for (const id of [...all, ...all, ...all]) await registry.heartbeat(id);
    registry.change('b-1', { status: 'unhealthy' });
    await pass(1_000);
    registry.change('b-1', { status: 'up' });
    await pass(1_000);
    for (const id of [...all, ...all, ...all]) await registry.heartbeat(id);
    expect([run.end, registry.draining]).toEqual([null, all]);
    await pass(31_000);
    expect([run.end, registry.draining]).toEqual(['done', earlier]);
  });

  it('ignores an instance that only names the node in its metadata', async () => {
    registry.register('native', { metadata: ofNode });
    const run = registry.start({ node: 'db-1' });
    await pass(5_000);
    expect(run.commands).toBe(1);
  });

  it.each([{ node: 'db-1' }, { id: 'b-1' }])(
    'warns of a service with only the checks of its node: %j',
    async (start) => {
      const checksOf = (...ids: string[]) => ({
        checks: ids.map((id) => ({ id, type: 'reported', interval: 10, timeout: 5, status: 'passing' }) as CheckRecord),
      });
      for (const id of ['agent', 'b-1']) registry.change(id, checksOf('serfHealth', 'disk'));
      registry.change('mail-1', checksOf('serfHealth', 'disk', 'smtp'));
      const run = registry.start(start);
      await pass(0);
      expect(run.lines.filter((line) => line.includes('neither'))).toEqual([
        expect.stringContaining('billing/b-1 has'),
      ]);
    },
  );

  it('keeps the drain of a machine whose service does not start again', async () => {
    const run = registry.start({ node: 'db-1' });
    await pass(60_000);
    registry.change('b-1', { status: 'unhealthy' });
    await pass(545_000);
    expect([run.end, registry.draining]).toMatchObject([failed(11, 'billing/b-1 is unhealthy'), all]);
  });

  it.each([[[]], [['mail-1']]])('keeps only the earlier drains %j after a signal', async (earlier: string[]) => {
    for (const id of earlier) registry.change(id, { draining: true });
    const run = registry.start({ node: 'db-1' });
    await pass(1_000);
    run.stop();
    await pass(0);
    expect([run.commands, registry.draining]).toEqual([0, earlier]);
  });
});
