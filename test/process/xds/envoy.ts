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

export const documentedBootstrap =
  /## Envoy\n.*?```yaml\n(.*?)```/s.exec(readFileSync('docs/xds.md', 'utf8'))?.[1] ?? '';

/** With this source, Envoy waits for ever if it gets no response, instead of continuing after 15 s. */
export const overAds = { ads: {}, initial_fetch_timeout: '0s' };

/** A cluster with Envoy's default settings. */
export const edsCluster = (name: string, service_name: string) => ({
  name,
  type: 'EDS',
  eds_cluster_config: { service_name, eds_config: overAds },
});

/** Returns a REST server that responds to each request with its id. */
export async function startRestBackend(id: string): Promise<Backend> {
  const [port = 0] = await freePorts(1);
  const server = createServer((_, response) => response.end(id));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return { id, address: `http://127.0.0.1:${port}`, kill: () => server.close().closeAllConnections() };
}

/**
 * Starts Envoy in the cluster's directory, and waits until it listens on the port.
 * The caller sends the name of Envoy's cluster in the header `x-cluster`.
 */
export async function startEnvoy({ directory }: Cluster, bootstrap: string, port: number): Promise<Caller> {
  const file = join(directory, `envoy-${randomUUID()}.yaml`);
  writeFileSync(file, bootstrap);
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
    call: (name, count) => Promise.all(Array.from({ length: count }, () => outcomeOf(name))),
    close,
  };
}

/** Starts an Envoy in the zone `a` of the region `eu` that has these clusters, and follows one member without TLS. */
export async function startPlainEnvoy(
  cluster: Cluster,
  clusters: readonly object[],
  dynamic = {},
  metadata = {},
): Promise<Caller> {
  const [port = 0] = await freePorts(1);
  const { node, dynamic_resources, static_resources } = parse(documentedBootstrap);
  const [listener] = static_resources.listeners;
  listener.address.socket_address.port_value = port;
  const routes = [{ match: { prefix: '/' }, route: { cluster_header: 'x-cluster' } }];
  listener.filter_chains[0].filters[0].typed_config.route_config.virtual_hosts = [
    { name: 'all', domains: ['*'], routes },
  ];
  const { transport_socket: _, ...members } = static_resources.clusters[1];
  const socket_address = { address: '127.0.0.1', port_value: cluster.members[0]?.grpc };
  members.load_assignment.endpoints = [{ lb_endpoints: [{ endpoint: { address: { socket_address } } }] }];
  const bootstrap = {
    node: { ...node, metadata },
    dynamic_resources: { ...dynamic_resources, ...dynamic },
    static_resources: { listeners: [listener], clusters: [members, ...clusters] },
  };
  return startEnvoy(cluster, JSON.stringify(bootstrap), port);
}
