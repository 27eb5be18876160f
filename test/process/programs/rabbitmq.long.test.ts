import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { isMissing, startMembers, startProgram, temporaryDirectory, timeoutMs } from './program.ts';

/** Debian's commands in `/usr/sbin` switch to the user and the directories of the system's service, and these do not. */
const [server, control] = ['/usr/lib/rabbitmq/bin/rabbitmq-server', '/usr/lib/rabbitmq/bin/rabbitmqctl'];
const portMapper = toolPath('epmd');
const isSkipped = isMissing([server, portMapper], 'Run: apt-get install rabbitmq-server');

/** RabbitMQ derives the name of a peer from its address, unless the address is a whole name. That lets two nodes share a host. */
const nodes = ['one@localhost', 'two@localhost'] as const;

async function startNode(name: string, memberUrl: string, shared: NodeJS.ProcessEnv): Promise<void> {
  const [amqpPort, peerPort] = await freePorts(2);
  const directory = temporaryDirectory();
  const settings = {
    'listeners.tcp.1': `127.0.0.1:${amqpPort}`,
    'distribution.listener.interface': '127.0.0.1',
    'cluster_formation.peer_discovery_backend': 'consul',
    'cluster_formation.consul.host': '127.0.0.1',
    'cluster_formation.consul.port': new URL(memberUrl).port,
    'cluster_formation.consul.svc_addr': name,
    'cluster_formation.consul.svc_port': amqpPort,
  };
  const lines = Object.entries(settings).map(([key, value]) => `${key} = ${value}\n`);
  writeFileSync(join(directory, 'rabbitmq.conf'), lines.join(''));
  writeFileSync(join(directory, 'plugins'), '[rabbitmq_peer_discovery_consul].');
  const env = {
    ...shared,
    RABBITMQ_NODENAME: name,
    RABBITMQ_NODE_PORT: String(amqpPort),
    RABBITMQ_DIST_PORT: String(peerPort),
    RABBITMQ_CONFIG_FILE: join(directory, 'rabbitmq.conf'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(directory, 'plugins'),
    RABBITMQ_MNESIA_BASE: directory,
    RABBITMQ_LOG_BASE: directory,
    RABBITMQ_LOGS: '-',
  };
  startProgram(server, [], { env, cwd: directory });
}

test.skipIf(isSkipped)('two RabbitMQ nodes that start together form one cluster', async () => {
  const cluster = await startMembers();
  const [mapperPort] = await freePorts(1);
  const HOME = temporaryDirectory();
  writeFileSync(join(HOME, '.erlang.cookie'), 'acookieofthistest', { mode: 0o400 });
  // By default, Erlang's threads spin while they wait, so that a node needs minutes to start on a busy machine.
  const ERL_FLAGS = '+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none';
  const env = { PATH: process.env.PATH, HOME, LANG: 'C.UTF-8', ERL_FLAGS, ERL_EPMD_PORT: String(mapperPort) };
  // Erlang would start this program as a daemon, which outlives the test.
  startProgram(portMapper, ['-address', '127.0.0.1'], { env });
  for (const [member, name] of nodes.entries()) await startNode(name, cluster.url(member), env);

  const read = async (path: string) => (await call(cluster.url(2), 'GET', `/v1/${path}`)).body;
  const patiently = { timeout: timeoutMs, interval: 500 };
  await expect.poll(() => read('health/service/rabbitmq?passing'), patiently).toHaveLength(2);
  const runningNodes = async () => {
    const args = ['--node', nodes[0], 'cluster_status', '--formatter', 'json'];
    return JSON.parse((await promisify(execFile)(control, args, { env })).stdout).running_nodes.sort();
  };
  await expect.poll(runningNodes, patiently).toEqual(nodes);
  const [lock] = await read('kv/rabbitmq/?recurse');
  expect(lock.LockIndex).toBe(2);
  expect(lock.Session).toBeUndefined();
});
