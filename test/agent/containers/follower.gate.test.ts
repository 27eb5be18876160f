import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Labels } from '../../../src/agent/containers/engine.ts';
import type { PastChange } from '../../../src/shared/model/history.ts';
import type { NodeProblem } from '../../../src/shared/model/nodes/node-problems.ts';
import { ScriptedEngine } from '../../harness/scripted-engine.ts';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { inFile, TestHost } from '../services/test-host.ts';
import { composed } from './served-engine.ts';

const killedOrStopped = 'the container was killed, or its stop timed out';

let member: Secured;
let services = 0;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

/** Starts a host with the token of its node and one container, whose name is also that of its service. */
async function running(labels: Labels = {}) {
  const [host, engine, name] = [new TestHost(member), new ScriptedEngine(), `app${++services}`];
  host.containers = { engine };
  const node = host.config.nodeName;
  host.config = { ...host.config, tokens: { agent: await member.create(node, { node, write: ['*'] }) } };
  const port = { isOpen: true };
  host.probe = async ({ options }) => ({
    status: port.isOpen && options.target === '10.0.0.7:20001' ? 'passing' : 'critical',
    output: '',
  });
  engine.start(name, labels);
  await host.start();
  // The overview lists only the worst nodes, so silent hosts of earlier tests would hide this one.
  onTestFinished(() => host.services.leave());
  const read = (path: string) => host.settle().then(() => host.atMember(path));
  const changes = async (): Promise<PastChange[]> => (await read(`history?service=${name}`)).changes;
  return {
    ...{ host, engine, name, port, read, changes },
    reasons: async () => (await changes()).flatMap(({ type, reason }) => (type === 'deregistered' ? reason : [])),
    check: async () => (await read(`health/checks/${name}`))[0],
    problem: async () => {
      const problems: NodeProblem[] = (await read('overview')).node_problems ?? [];
      return problems.find(({ node, kind }) => node === host.config.nodeName && kind === 'refused')?.refusal;
    },
  };
}

describe('the address of a container', () => {
  test('is a problem only while a label asks for a port that gives none', async () => {
    const { engine, name, read, problem } = await running({ 'manifest.port': '20001' });
    expect(await problem()).toMatch(/port 20001 is not published.*which is 80/);
    const Config = { Labels: { 'manifest.service': name } };
    engine.containers.set(name, { Id: name, Name: `/${name}`, State: { Status: 'running', Running: true }, Config });
    engine.emit(name, 'start');
    expect(await problem()).toBeUndefined();
    expect((await read(`why/${name}`)).summary).toContain('has no address, because no port is published');
  });

  test('comes from the container whose network it shares', async () => {
    const { engine, name, read } = await running();
    engine.containers.set('guest', {
      ...{ Id: 'guest', Name: '/guest', State: { Status: 'running', Running: true } },
      Config: { Labels: { 'manifest.service': 'guest', 'manifest.port': '80' } },
      HostConfig: { NetworkMode: `container:${name}` },
    });
    engine.emit('guest', 'start');
    expect(await read('health/service/guest')).toMatchObject([{ Service: { Port: 20_001 } }]);
  });
});

describe('the reason for the end of a container', () => {
  test.each([
    { how: 'a crash', code: 7, reason: 'exit code 7' },
    { how: 'a finished job', code: 0, reason: 'exit code 0' },
    { how: 'a stop with a timeout', event: 'kill', signal: '15', code: 137, reason: 'stopped by SIGTERM' },
    { how: 'a kill', event: 'kill', signal: '9', code: 137, reason: 'exit code 137' },
    { how: 'a crash after a reload', event: 'kill', signal: '1', code: 1, reason: 'exit code 1' },
    { how: 'the event oom', event: 'oom', code: 137, reason: 'out of memory' },
    { how: 'the flag OOMKilled', state: { OOMKilled: true }, code: 137, reason: 'out of memory' },
    { how: "Podman's timeout", details: { containerExitCode: '137' }, code: 137, reason: killedOrStopped },
    { how: "Podman's kill", event: 'kill', details: { containerExitCode: '137' }, code: 137, reason: 'exit code 137' },
  ])('is "$reason" after $how', async ({ event, signal = '', code, state, details, reason }) => {
    const { host, engine, name, reasons } = await running();
    if (event) engine.emit(name, event, { signal });
    engine.die(name, code, state, details);
    expect(await reasons()).toEqual([reason]);
    expect(await host.listed()).toEqual([]);
  });

  test('explains the outage, if the container lacked memory', async () => {
    const { engine, name, read } = await running();
    engine.die(name, 137, { OOMKilled: true });
    expect(await read(`why/${name}`)).toMatchObject({
      summary: expect.stringContaining('ran out of memory'),
      verdict: { needs_attention: true },
    });
  });

  test('is recorded although the container has restarted at once', async () => {
    const { engine, name, reasons, check } = await running();
    engine.die(name, 3);
    engine.start(name);
    expect(await reasons()).toEqual(['exit code 3']);
    expect(await check()).toMatchObject({ Status: 'passing' });
  });

  test('is recorded although the container has crashed before any inspection', async () => {
    const { engine, name, reasons, changes, check } = await running();
    engine.die(name, 0);
    await reasons();
    engine.beforeResponse = () => setImmediate();
    engine.start(name);
    engine.die(name, 2);
    await expect.poll(reasons).toEqual(['exit code 2', 'exit code 0']);
    expect((await changes()).slice(0, 2).map(({ record }) => record.status)).not.toContain('up');
    expect(await check()).toBeUndefined();
  });

  test.each<Labels>([{ 'manifest.network': 'back' }, { SERVICE_CHECK_TCP: 'true' }])(
    'is recorded after an immediate crash, although %j needs an address',
    async (labels) => {
      const { engine, name, reasons } = await running();
      engine.beforeResponse = () => setImmediate();
      engine.start('brief', { 'manifest.service': '', SERVICE_NAME: name, ...labels });
      engine.die('brief', 2);
      await expect.poll(reasons).toEqual(['exit code 2']);
    },
  );

  test('is only the stop, if the container takes a minute for it', async () => {
    const { host, engine, name, reasons } = await running();
    engine.emit(name, 'kill', { signal: '15' });
    await host.pass(60);
    engine.die(name, 1);
    expect(await reasons()).toEqual(['stopped by SIGTERM']);
  });

  test('is the exit code, if only a child has lacked memory earlier', async () => {
    const { host, engine, name, reasons } = await running();
    engine.losesEvents = true;
    engine.die(name, 7, { OOMKilled: true });
    await host.pass(10);
    expect(await reasons()).toEqual(['exit code 7']);
  });

  test('is recorded for each end during an outage of the members', async () => {
    const { host, engine, name, reasons, changes } = await running();
    host.member = null;
    engine.die(name, 137, { OOMKilled: true });
    await host.pass(1);
    engine.start(name);
    await host.pass(1);
    engine.die(name, 143);
    await host.pass(1);
    host.member = member;
    await host.pass(10);
    expect(await reasons()).toEqual(['stopped by SIGTERM', 'out of memory']);
    expect((await changes()).slice(0, 2).map(({ record }) => record.status)).not.toContain('up');
  });

  test('outlasts an outage of the members and a restart of the agent', async () => {
    const { host, engine, name, reasons } = await running();
    host.member = null;
    engine.die(name, 4);
    engine.containers.clear();
    await host.settle();
    host.member = member;
    await host.restart();
    expect(await reasons()).toEqual(['exit code 4']);
  });

  test.each([
    ['Docker', {}, 'exit code 137'],
    ['Podman', { containerExitCode: '0' }, killedOrStopped],
  ])('is found by the next list if an event of %s is lost', async (_, details, reason) => {
    const { host, engine, name, reasons } = await running();
    engine.emit('other', 'create', details);
    engine.losesEvents = true;
    engine.die(name, 137);
    await host.pass(10);
    expect(await reasons()).toEqual([reason]);
  });
});

describe('why reports only what is known about a container that', () => {
  test.each<[string, (engine: ScriptedEngine, name: string) => unknown, RegExp]>([
    ['was stopped', (engine, name) => engine.die(name, 143), /was stopped by SIGTERM\./],
    ['has finished', (engine, name) => engine.die(name, 0), /ended with exit code 0\./],
    ['was removed unseen', (engine) => engine.containers.clear(), /does not know whether it crashed or was stopped/],
    [
      'Podman has ended',
      (engine, name) => engine.die(name, 137, {}, { containerExitCode: '137' }),
      /whether it was killed or a stop timed out/,
    ],
    [
      'is starting',
      (engine, name) => engine.start(name, {}, { Health: { Status: 'starting' } }),
      /still starting|ready yet/,
    ],
  ])('%s', async (_, act, words) => {
    const { host, engine, name, read } = await running();
    act(engine, name);
    await host.pass(10);
    const { summary } = await read(`why/${name}`);
    expect(summary).toMatch(words);
    // The services of the other tests share the registry, and do fail at about the same time.
    expect(summary).not.toMatch(/deregistered|failed(?! at about)|in turn/);
  });
});

test("Consul's API gives callers no container without a published port", async () => {
  const { host, name, read, changes } = await running({ 'manifest.port': '81' });
  for (const path of [`health/service/${name}`, `catalog/service/${name}`]) expect(await read(path)).toEqual([]);
  expect(await read('catalog/services')).not.toHaveProperty(name);
  expect((await read(`query/${name}/execute`)).Nodes).toEqual([]);
  expect([await host.listed(), (await changes())[0]?.record.status]).toEqual([[name], 'up']);
});

test('a container whose engine is silent does not count towards a minimum', async () => {
  const labels = { 'manifest.service': 'doubted', 'manifest.min_up': '1' };
  await running(labels);
  const sound = (await member.member.registry.list({})).value.instances.find(({ name }) => name === 'doubted');
  const { host, engine, read } = await running(labels);
  engine.beforeResponse = () => Promise.reject(new Error('refused'));
  await host.pass(15);
  expect(await read('health/service/doubted?passing')).toHaveLength(2);
  const path = `/v1/services/doubted/${sound?.id}/maintenance`;
  expect((await member.ask(adminToken, 'PATCH', path, { draining: true })).status).toBe(409);
});

test('a container leaves at its stop signal, and returns if it keeps running', async () => {
  const { host, engine, name } = await running();
  engine.emit(name, 'kill', { signal: '15' });
  await host.pass(301);
  expect(await host.listed()).toEqual([]);
  await host.pass(2);
  expect(await host.listed()).toEqual([name]);
});

test('the check follows the health and the pauses of the container', async () => {
  const { engine, name, check } = await running();
  for (const [event, state, Status, words] of [
    ['start', { Health: { Status: 'starting' } }, 'critical', 'starting'],
    [
      'health_status: unhealthy',
      { Health: { Status: 'unhealthy', Log: [{ Output: 'no disk' }] } },
      'critical',
      'no disk',
    ],
    ['health_status: healthy', { Health: { Status: 'healthy' } }, 'passing', 'is healthy'],
    ['pause', { Paused: true }, 'critical', 'paused'],
  ] as const) {
    engine.change(name, state);
    engine.emit(name, event);
    expect(await check()).toMatchObject({ Status, Output: expect.stringContaining(words) });
  }
});

test('an inspection from before its end does not revive a container', async () => {
  const { host, engine, name, check } = await running();
  engine.beforeResponse = () => new Promise<void>((resolve) => host.time.after(1_000, resolve));
  engine.emit(name, 'unpause');
  await host.settle();
  engine.die(name, 1);
  await host.pass(1);
  expect(await check()).toBeUndefined();
});

describe('an event that changes no container', () => {
  test.each([
    ['healthy', 'passing'],
    ['unhealthy', 'critical'],
  ])('keeps it %s when the engine resets its health, until it starts again', async (health, Status) => {
    const { host, engine, name, check } = await running();
    engine.start(name, {}, { Health: { Status: health } });
    await host.settle();
    engine.beforeResponse = () => Promise.reject(new Error('refused'));
    await host.pass(15);
    engine.change(name, { Health: { Status: 'starting' } });
    await host.restart();
    engine.beforeResponse = async () => {};
    await host.pass(2);
    expect(await check()).toMatchObject({ Status, Output: `The container is ${health}` });
    engine.start(name, {}, { Health: { Status: 'starting' } });
    expect(await check()).toMatchObject({ Status: 'critical', Output: 'The container is starting' });
  });

  test('keeps the dependencies after --no-deps and a reboot, until a label replaces them', async () => {
    const { host, engine, name, read } = await running(composed('db'));
    const deploy = async (id: string, labels: Labels) => {
      engine.start(id, labels);
      const [{ Service }] = await read(`health/service/${id}`);
      engine.die(id, 0);
      engine.containers.clear();
      await host.pass(10);
      return Service.Meta.dependencies;
    };
    await deploy('first', composed('shop', 'db:service_started'));
    expect(await deploy('second', composed('shop'))).toBe(name);
    host.isRebooted = true;
    await host.restart();
    expect(await deploy('third', composed('shop'))).toBe(name);
    expect(await deploy('foreign', composed('shop', '', 'other'))).toBeUndefined();
    expect(await deploy('alone', { ...composed('shop'), 'manifest.dependencies': '' })).toBeUndefined();
    await deploy('changed', composed('shop', 'unlabelled:service_started'));
    expect(await deploy('last', composed('shop'))).toBeUndefined();
  });

  test('keeps the name of a dependency whose hook runs', async () => {
    const { host, engine, name, read } = await running(composed('db'));
    engine.die(name, 0);
    await host.settle();
    const Labels = { 'com.docker.compose.project': 'shop', 'com.docker.compose.service': 'db' };
    engine.containers.set('hook', { Id: 'hook', Name: '/hook', State: { Running: true }, Config: { Labels } });
    engine.emit('hook', 'start');
    await host.settle();
    engine.start('caller', composed('caller', 'db:service_started'));
    expect((await read('health/service/caller'))[0].Service.Meta.dependencies).toBe(name);
  });

  test('registers no command of "podman-compose run"', async () => {
    const { host, engine, name } = await running();
    engine.die(name, 0);
    for (const id of ['shop_web_tmp412', 'shop_web_1'])
      engine.start(id, { ...composed('web'), 'io.podman.compose.project': 'shop' });
    await host.settle();
    expect(await host.listed()).toEqual(['shop_web_1']);
  });
});

describe('a stop with Podman 5 is no crash', () => {
  test('if a cleanup follows it', async () => {
    const { engine, name, reasons } = await running();
    engine.beforeResponse = () => setImmediate();
    engine.die(name, 137, {}, { containerExitCode: '137' });
    engine.emit(name, 'cleanup');
    await expect.poll(reasons).toHaveLength(1);
    expect(await reasons()).toEqual([killedOrStopped]);
  });

  test.each([
    [{ Status: 'running', Running: false }, 'stopped by SIGTERM'],
    [{ Status: 'exited', Running: false, ExitCode: 137 }, killedOrStopped],
  ])('if only an inspection shows %j', async (state, reason) => {
    const { host, engine, name, reasons } = await running();
    Object.assign(engine, { isPodman: true }).change(name, state);
    await host.pass(10);
    expect(await reasons()).toEqual([reason]);
  });
});

test('a shutdown of the machine deregisters a container until the next boot', async () => {
  const { host, engine, name, reasons, check } = await running();
  await host.services.noteShutdown();
  await host.pass(11);
  expect([await reasons(), await check()]).toEqual([['stopped by SIGTERM'], undefined]);
  host.isRebooted = true;
  await host.restart();
  engine.start(name);
  await host.pass(1);
  expect(await check()).toMatchObject({ Status: 'passing' });
});

describe('a restart of the agent', () => {
  test('changes nothing for a container that runs', async () => {
    const { host, engine, changes } = await running();
    const before = await changes();
    engine.beforeResponse = () => new Promise<void>((resolve) => host.time.after(1_000, resolve));
    await host.restart();
    await host.pass(40);
    expect(await changes()).toEqual(before);
  });

  test('keeps a dependency whose container was removed', async () => {
    const { host, engine, name, read } = await running(composed('db'));
    engine.start('shop', composed('shop', 'db:service_started'));
    await host.settle();
    engine.containers.delete(name);
    await host.pass(10);
    await host.restart();
    await host.pass(1);
    expect((await read('health/service/shop'))[0].Service.Meta.dependencies).toBe(name);
  });

  test('finds why a container has ended meanwhile', async () => {
    const { host, engine, name, reasons } = await running();
    await host.services.stop();
    engine.die(name, 9);
    await host.start();
    expect(await reasons()).toEqual(['exit code 9']);
  });

  test('after a power loss gives a container no traffic, and then finds its end', async () => {
    const { host, engine, name, reasons, check } = await running();
    await host.services.stop();
    engine.die(name, 255);
    engine.beforeResponse = () => Promise.reject(new Error('not started'));
    host.isRebooted = true;
    await host.start();
    await host.pass(6);
    expect(await check()).toMatchObject({ Status: 'critical' });
    engine.beforeResponse = async () => {};
    await host.pass(1);
    expect(await reasons()).toEqual(['exit code 255']);
  });

  test.each([
    ['before the boot', 'stopped during a shutdown', {}],
    ['after it has run again', 'stopped by SIGTERM', { StartedAt: 'later' }],
  ])('after a reboot finds that a container was stopped %s', async (_, reason, state) => {
    const { host, engine, name, reasons } = await running();
    await host.services.stop();
    engine.die(name, 143, state);
    host.isRebooted = true;
    await host.start();
    await host.pass(1);
    expect(await reasons()).toEqual([reason]);
  });

  test('without the option removes the containers', async () => {
    const { host, reasons } = await running();
    host.containers = undefined;
    await host.restart();
    expect(await reasons()).toEqual(['the agent was started without --containers']);
    expect(await host.listed()).toEqual([]);
  });
});

test.each([
  ['fails', () => Promise.reject(new Error('refused'))],
  ['hangs', () => new Promise(() => {})],
])(
  'an engine that %s is reported, and its containers keep their traffic while their port is open',
  async (_, failure) => {
    const { host, engine, port, check, problem } = await running();
    engine.beforeResponse = failure;
    await host.pass(15);
    expect([(await check()).Status, await problem()]).toEqual([
      'passing',
      expect.stringContaining('engine does not respond'),
    ]);
    port.isOpen = false;
    await host.pass(4);
    expect(await check()).toMatchObject({ Status: 'critical' });
    engine.beforeResponse = async () => {};
    await host.pass(10);
    expect([(await check()).Status, await problem()]).toEqual(['passing', undefined]);
  },
);

test('a wrong label and a failed inspection are reported, and stop no other container', async () => {
  const { host, engine, name, problem } = await running({ 'manifest.port': 'eighty\u001b' });
  engine.beforeResponse = async (id) => id === 'odd' && Promise.reject(new Error('broken'));
  engine.start('odd');
  engine.start('sound');
  await host.pass(1);
  expect(await problem()).toMatch(new RegExp(`${name} is not registered: .*manifest.port.*odd cannot be inspected`));
  expect(await host.listed()).toEqual(['sound']);
  engine.containers.clear();
  await host.pass(10);
  expect(await problem()).toBeUndefined();
});

test("a request can change only the maintenance of a container's service, and a file can replace it", async () => {
  const { host, name, check, problem } = await running();
  await host.services.reload({ ...host.config, tokens: { default: adminToken } });
  expect(await host.put('service/register', { Name: name })).toBe(400);
  for (const path of ['service/deregister/', 'check/deregister/container:', 'check/fail/container:'])
    expect(await host.put(path + name)).toBe(400);
  for (const enable of [true, false]) expect(await host.put(`service/maintenance/${name}?enable=${enable}`)).toBe(200);
  await host.services.reload({ ...host.config, services: [inFile({ Name: name })] });
  await host.pass(30);
  expect([await check(), await problem()]).toEqual([undefined, expect.stringContaining('A file has registered')]);
});

test.each(['maintenance', 'drain'])('a %s outlasts restarts of the container until it is ended', async (kind) => {
  const { host, engine, name } = await running();
  const instance = async () =>
    (await member.member.registry.list({})).value.instances.find((each) => each.name === name);
  const path = `/v1/services/${name}/${(await instance())?.id}/maintenance`;
  for (const draining of [true, false]) {
    if (kind === 'drain') await member.ask(adminToken, 'PATCH', path, { draining });
    else await host.put(`service/maintenance/${name}?enable=${draining}`, undefined, adminToken);
    engine.die(name, 1);
    await host.settle();
    await host.restart();
    engine.start(name);
    await host.pass(1);
    expect({ draining: false, ...(await instance()) }).toMatchObject({ status: 'up', draining });
  }
});

test('the drain of a restart outlasts the container, and keeps the minimum', async () => {
  const labels = { 'manifest.service': 'guarded', 'manifest.min_up': '1' };
  const { host, engine, name } = await running(labels);
  const instances = async () =>
    (await member.member.registry.list({})).value.instances.filter((each) => each.name === 'guarded');
  const [own] = await instances();
  await running(labels);
  const drain = async (id?: string) =>
    (await member.ask(adminToken, 'PATCH', `/v1/services/guarded/${id}/maintenance`, { draining: true, restart: true }))
      .status;
  expect(await drain(own?.id)).toBe(200);
  engine.emit(name, 'kill', { signal: '15' });
  engine.die(name, 0);
  await host.settle();
  const [other] = await instances();
  engine.start(name, labels);
  await host.settle();
  expect((await instances()).find(({ id }) => id === own?.id)).toMatchObject({ status: 'up', draining: true });
  expect(await drain(other?.id)).toBe(409);
});
