import { afterAll, beforeAll, expect, test } from 'vitest';
import type { InspectedContainer } from '../../../src/agent/containers/engine.ts';
import type { PortState } from '../../../src/shared/probes/open-port.ts';
import { ScriptedEngine } from '../../harness/scripted-engine.ts';
import { type Secured, startSecured } from '../../server/security/secured.ts';
import { TestHost } from '../services/test-host.ts';

const closedPort = 'The container accepts no connections on port 80';
const ownAddress = '172.18.0.2';
const bound = [{ HostIp: '0.0.0.0', HostPort: '9000' }];

let member: Secured;
let services = 0;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

/** Returns a host that has not started yet, and whose connections end as `network` says. */
function hostWith(published: PortState, direct: PortState = 'unknown', isLocal = true) {
  const [host, engine, name] = [new TestHost(member), new ScriptedEngine(), `app${++services}`];
  const network = { published, direct, connections: 0, held: 0 };
  const connect = async (to: { readonly host: string }, mayBeProxy = true): Promise<PortState> => {
    if (mayBeProxy) network.held++;
    network.connections++;
    return to.host === ownAddress ? network.direct : network.published;
  };
  host.containers = { engine, ports: { test: connect, isLocal: () => isLocal } };
  host.probe = async () => ({ status: 'passing', output: '' });
  const read = (path: string) => host.settle().then(() => host.atMember(path));
  return {
    ...{ host, engine, name, network, read },
    run(change: Partial<InspectedContainer> = {}): void {
      engine.start(name);
      const NetworkSettings = { Ports: { '80/tcp': bound }, Networks: { back: { IPAddress: ownAddress } } };
      const Config = { ...change.Config, Labels: { 'manifest.service': name, ...change.Config?.Labels } };
      engine.containers.set(name, {
        ...(engine.containers.get(name) as InspectedContainer),
        NetworkSettings,
        ...change,
        Config,
      });
    },
    async hasTrafficAfter(seconds: number): Promise<boolean> {
      await host.pass(seconds);
      return (await read(`health/service/${name}?passing`)).length > 0;
    },
    changes: async (): Promise<{ record: { status: string } }[]> => (await read(`history?service=${name}`)).changes,
  };
}

test.each(['refused', 'dropped'] as const)('a container gets traffic only while it listens (%s)', async (closed) => {
  const { host, name, network, run, read, changes, hasTrafficAfter } = hostWith(closed);
  await host.start();
  run();
  expect(await hasTrafficAfter(7)).toBe(false);
  expect((await changes()).map(({ record }) => record.status)).not.toContain('up');
  expect((await read(`why/${name}`)).summary).toContain(closedPort);
  network.published = 'open';
  expect(await hasTrafficAfter(2)).toBe(true);
  network.published = closed;
  expect(await hasTrafficAfter(11)).toBe(false);
});

test.each<[string, boolean, PortState, PortState, boolean]>([
  ['a firewall drops the connections', true, 'unknown', 'unknown', true],
  ['a firewall rejects only the published port', true, 'refused', 'open', true],
  ["a router refuses the node's public address", true, 'refused', 'unknown', false],
  ['the program itself closes the connections', true, 'dropped', 'dropped', true],
  ['the container refuses too', false, 'refused', 'refused', false],
])('if %s, traffic is %s', async (_, expected, published, direct, isLocal) => {
  const { host, run, hasTrafficAfter } = hostWith(published, direct, isLocal);
  await host.start();
  run();
  expect(await hasTrafficAfter(12)).toBe(expected);
});

test.each<[string, Partial<InspectedContainer>]>([
  ['a health check', { State: { Status: 'running', Running: true, Health: { Status: 'healthy' } } }],
  ['a probe', { Config: { Labels: { 'manifest.check.http': '/' } } }],
  ['a labelled network', { Config: { Labels: { 'manifest.network': 'back' } } }],
  ['a labelled address', { Config: { Labels: { 'manifest.address': '192.0.2.9' } } }],
  ['a port for UDP', { NetworkSettings: { Ports: { '80/udp': bound } } }],
  ['a port for UDP and TCP', { NetworkSettings: { Ports: { '80/udp': bound, '80/tcp': bound } } }],
  ['no port', { NetworkSettings: {} }],
])('a container with %s is up without a test of its port', async (_, change) => {
  const { host, network, run, changes } = hostWith('refused');
  await host.start();
  run(change);
  await host.pass(2);
  expect((await changes())[0]?.record.status).toBe('up');
  expect(network.connections).toBe(0);
});

test('the agent holds no connection to a working container that it reaches directly', async () => {
  const { host, network, run, hasTrafficAfter } = hostWith('open', 'open');
  await host.start();
  run();
  expect([await hasTrafficAfter(45), network.held]).toEqual([true, 1]);
  Object.assign(network, { published: 'dropped', direct: 'refused' });
  expect(await hasTrafficAfter(12)).toBe(false);
});

test('an upgrade of the agent, its restart, and one failed test write nothing about a working container', async () => {
  const { host, engine, network, run, changes, hasTrafficAfter } = hostWith('open');
  const upgraded = host.containers;
  host.containers = { engine };
  run();
  await host.start();
  const before = await changes();
  host.containers = upgraded;
  await host.restart();
  await host.restart();
  network.published = 'refused';
  await host.pass(10);
  network.published = 'open';
  expect(await hasTrafficAfter(2)).toBe(true);
  expect(await changes()).toEqual(before);
});

test('a container that a new agent finds has traffic until two tests fail, and no restart returns it', async () => {
  const { host, run, hasTrafficAfter } = hostWith('refused');
  run();
  await host.start();
  expect([await hasTrafficAfter(0), await hasTrafficAfter(10)]).toEqual([true, false]);
  for (const isRebooted of [false, true]) {
    host.isRebooted = isRebooted;
    await host.restart();
    expect(await hasTrafficAfter(0)).toBe(false);
  }
});

test('a new run does not inherit the open port of a run whose end was missed', async () => {
  const { host, network, run, hasTrafficAfter } = hostWith('open');
  run();
  await host.start();
  network.published = 'dropped';
  run();
  expect(await hasTrafficAfter(0)).toBe(false);
});

test('a port that opens while the engine is silent leaves the warning', async () => {
  const { host, engine, name, network, run, read } = hostWith('refused');
  await host.start();
  run();
  await host.pass(1);
  engine.beforeResponse = () => Promise.reject(new Error('The engine is down.'));
  await host.pass(16);
  network.published = 'open';
  await host.pass(5);
  expect(await read(`health/checks/${name}`)).toMatchObject([
    { Output: 'The engine does not say whether the container runs' },
  ]);
});

test.each(['container', 'agent'])('a port costs one connection in 10 s, until the %s ends', async (ended) => {
  const { host, engine, name, network, run } = hostWith('open', 'open');
  run();
  await host.start();
  await host.pass(29);
  if (ended === 'agent') await host.services.stop();
  else engine.die(name, 0);
  await host.pass(20);
  expect(network.connections).toBe(3);
});

const exposing = (Labels = {}): Partial<InspectedContainer> => ({
  Config: { Labels, ExposedPorts: { '80/tcp': {} } },
  NetworkSettings: { Networks: { back: { IPAddress: ownAddress } } },
});
const onHost = { ...exposing(), HostConfig: { NetworkMode: 'host' } };

test.each<[string, PortState, Partial<InspectedContainer>]>([
  ["the host's network", 'refused', onHost],
  [
    'a health check',
    'refused',
    { ...onHost, State: { Status: 'running', Running: true, Health: { Status: 'healthy' } } },
  ],
  ['a labelled network', 'unknown', exposing({ 'manifest.network': 'back' })],
  ['a labelled address', 'refused', exposing({ 'manifest.address': '192.0.2.9' })],
])('with %s, a port from EXPOSE gets no traffic while it is %s', async (_, state, change) => {
  const { host, name, network, run, read, hasTrafficAfter } = hostWith(state, state);
  run(change);
  await host.start();
  expect([await hasTrafficAfter(0), await hasTrafficAfter(11)]).toEqual([false, false]);
  expect((await read(`why/${name}`)).summary).toContain('manifest.port');
  Object.assign(network, { published: 'open', direct: 'open' });
  expect(await hasTrafficAfter(4)).toBe(true);
});

test('an upgrade writes nothing about a working port from EXPOSE', async () => {
  const { host, engine, run, changes, hasTrafficAfter } = hostWith('open');
  const upgraded = host.containers;
  host.containers = { engine };
  run(onHost);
  await host.start();
  const before = await changes();
  host.containers = upgraded;
  await host.restart();
  expect([await hasTrafficAfter(11), await changes()]).toEqual([true, before]);
});

test('the log names settings without effect once, even if the container restarts', async () => {
  const { host, run } = hostWith('open');
  await host.start();
  for (const seconds of [11, 1]) {
    run({ Config: { Labels: { SERVICE_TAGS: 'a' } } });
    await host.pass(seconds);
  }
  expect(host.warnings.filter((text) => text.includes('without effect'))).toHaveLength(1);
});
