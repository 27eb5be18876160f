import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { parse } from 'yaml';
import { type Cluster, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isMissing } from '../programs/program.ts';
import type { Backend } from './backend.ts';
import type { Caller } from './callers.ts';
import { timeoutMs } from './setting.ts';

const envoyPath = process.env.TEST_ENVOY ?? '';

export const lacksEnvoy = isMissing([envoyPath], 'Set TEST_ENVOY to the path of Envoy.');

const page = readFileSync('docs/xds.md', 'utf8');
const section = /\n## Envoy\n.*?\n## /s.exec(page)?.[0] ?? '';
const [bootstrap = '', token = '', securedMembers = ''] = [...section.matchAll(/```yaml\n(.*?)```/gs)].map(
  ([, text]) => text,
);

/** The manual's texts. A secured cluster needs `token` in the node, and `securedMembers` in place of the last cluster. */
export const documented = {
  bootstrap,
  token,
  securedMembers,
  /** The warning of `doctor` for a `service_name` without its interface. */
  warning: /^xds +warning +(.*)/m.exec(page)?.[1],
  /** The arguments of the command that registers an instance. */
  registration: /npx chora-manifest (register .*)/.exec(section)?.[1] ?? '',
};

/** With this source, Envoy waits for ever if it gets no response, instead of continuing after 15 s. */
export const overAds = { ads: {}, initial_fetch_timeout: '0s' };

/** Returns the manual's cluster with other names. */
export const edsCluster = (name: string, service_name: string): object => ({
  ...parse(bootstrap).static_resources.clusters[0],
  name,
  eds_cluster_config: { service_name, eds_config: overAds },
});

/** Returns a REST server that responds to each request with its id. */
export async function startRestBackend(id: string, givenPort?: number): Promise<Backend> {
  const [port = 0] = givenPort === undefined ? await freePorts(1) : [givenPort];
  const server = createServer((_, response) => response.end(id));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return { id, address: `http://127.0.0.1:${port}`, kill: () => server.close().closeAllConnections() };
}

export interface RunningEnvoy extends Caller {
  readLog(): string;
}

/**
 * Starts Envoy in the cluster's directory, and waits until it listens on the port.
 * The caller sends the name of Envoy's cluster in the header `x-cluster`.
 */
export async function startEnvoy(
  { directory }: Pick<Cluster, 'directory'>,
  text: string,
  port: number,
): Promise<RunningEnvoy> {
  const file = join(directory, `envoy-${randomUUID()}.yaml`);
  writeFileSync(file, text);
  const flags = ['--config-path', file, '--concurrency', '1', '--disable-hot-restart', '--log-level', 'warn'];
  const child = spawn(envoyPath, flags, { cwd: directory, stdio: ['ignore', 'ignore', 'pipe'] });
  const closed = once(child, 'close');
  let log = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    log += text;
  });
  const close = async () => {
    child.kill('SIGKILL');
    await closed;
  };
  const send = (name: string) =>
    call(`http://127.0.0.1:${port}`, 'GET', '/', undefined, { headers: { 'x-cluster': name } });
  try {
    await waitFor(async () => (child.exitCode === null ? await send('none') : null), { timeoutMs, what: 'Envoy' });
    if (child.exitCode !== null) throw new Error('Envoy has ended.');
  } catch (cause) {
    await close();
    throw new Error(`Envoy has not started:\n${log}`, { cause });
  }
  const outcomeOf = async (name: string): Promise<string> => {
    const { status, body } = await send(name);
    return status === 200 ? body : `failed: ${status}: ${body}`;
  };
  return {
    sampleSize: 40,
    readLog: () => log,
    call: (name, count) => Promise.all(Array.from({ length: count }, () => outcomeOf(name))),
    close,
  };
}

interface Additions {
  readonly dynamic_resources?: object;
  readonly cluster_manager?: object;
  readonly metadata?: object;
}

/** Starts the manual's Envoy, which is in the zone `a` of the region `eu`, with these clusters and with one member. */
export async function startPlainEnvoy(
  cluster: Cluster,
  clusters: readonly object[],
  { dynamic_resources: dynamic, cluster_manager, metadata }: Additions = {},
): Promise<RunningEnvoy> {
  const [port = 0] = await freePorts(1);
  const { node, dynamic_resources, static_resources } = parse(bootstrap);
  const [listener] = static_resources.listeners;
  listener.address.socket_address.port_value = port;
  const [host] = listener.filter_chains[0].filters[0].typed_config.route_config.virtual_hosts;
  host.routes[0].route = { cluster_header: 'x-cluster' };
  const members = static_resources.clusters[1];
  const socket_address = { address: '127.0.0.1', port_value: cluster.members[0]?.grpc };
  members.load_assignment.endpoints = [{ lb_endpoints: [{ endpoint: { address: { socket_address } } }] }];
  const changed = {
    node: { ...node, metadata },
    cluster_manager,
    dynamic_resources: { ...dynamic_resources, ...dynamic },
    static_resources: { listeners: [listener], clusters: [members, ...clusters] },
  };
  return startEnvoy(cluster, JSON.stringify(changed), port);
}
