import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster, type ClusterOptions, freePorts } from '../../../test/harness/cluster.ts';
import { call } from '../../../test/harness/rest.ts';
import { waitFor } from '../../../test/harness/wait-for.ts';

export const host = '127.0.0.1';

/** The processes that serve Consul's API and DNS. */
export interface Servers {
  readonly httpPorts: readonly number[];
  readonly dnsPorts: readonly number[];
  readonly pids: readonly number[];
}

/** Registers a cleanup that runs when the benchmark ends, even if its start fails. */
export type AtEnd = (stop: () => unknown) => void;

/** The quotas are raised, because all load comes from one address, which may use only half of a quota. */
const quotas = { MANIFEST_MAX_INSTANCES: '100000000', MANIFEST_MAX_STATE_BYTES: '100000000000' };

export async function startManifest(
  atEnd: AtEnd,
  options: ClusterOptions = {},
): Promise<Servers & { readonly cluster: Cluster }> {
  const cluster = await Cluster.start({ ...options, manual: true, env: { ...quotas, ...options.env } });
  atEnd(() => cluster.stop());
  const dnsPorts = await freePorts(cluster.members.length);
  const pids = dnsPorts.map((port, i) => cluster.startMember(i, { MANIFEST_DNS_PORT: String(port) }).pid ?? 0);
  await cluster.ready();
  return { cluster, httpPorts: cluster.members.map(({ rest }) => rest), dnsPorts, pids };
}

/** Starts Consul with the timing that its manual recommends for production, and without its limit of 200 connections per address. */
export async function startConsul(
  program: string,
  atEnd: AtEnd,
  count = 3,
): Promise<Servers & { readonly serfPorts: number[] }> {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-consul-'));
  const children: ChildProcess[] = [];
  atEnd(async () => {
    for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
    rmSync(directory, { recursive: true, force: true });
  });
  const ports = await freePorts(4 * count);
  const [httpPorts = [], dnsPorts = [], serfPorts = [], rpcPorts = []] = [0, 1, 2, 3].map((i) =>
    ports.slice(i * count, (i + 1) * count),
  );
  for (const [i, http] of httpPorts.entries()) {
    const file = join(directory, `${i}.json`);
    const config = {
      server: true,
      bootstrap_expect: count,
      node_name: `server-${i}`,
      data_dir: join(directory, String(i)),
      bind_addr: host,
      client_addr: host,
      ports: { http, dns: dnsPorts[i], serf_lan: serfPorts[i], serf_wan: -1, server: rpcPorts[i] },
      retry_join: serfPorts.map((port) => `${host}:${port}`),
      retry_interval: '200ms',
      disable_update_check: true,
      log_level: 'err',
      performance: { raft_multiplier: 1 },
      limits: { http_max_conns_per_client: 100_000 },
    };
    writeFileSync(file, JSON.stringify(config));
    children.push(spawn(program, ['agent', '-config-file', file], { stdio: 'ignore', env: {} }));
  }
  for (const port of httpPorts) {
    const look = async () => (await call(`http://${host}:${port}`, 'GET', '/v1/catalog/nodes')).body.length === count;
    await waitFor(async () => (await look()) || undefined, { timeoutMs: 40_000, what: 'the servers of Consul' });
  }
  return { httpPorts, dnsPorts, serfPorts, pids: children.map(({ pid }) => pid ?? 0) };
}

/** Returns a text such as "Consul v1.7.3". */
export function versionOfConsul(program: string): string {
  const text = execFileSync(program, ['version'], { encoding: 'utf8', env: { CHECKPOINT_DISABLE: '1' } });
  return text.split('\n')[0] ?? '';
}

export const service = 'bench';
export const instances = 10;
export const healthPath = `/v1/health/service/${service}?passing`;

/** @param mark is a text that the responses contain after this registration */
export async function registerInstance({ httpPorts }: Servers, number: number, mark = 'first'): Promise<void> {
  const { status, body } = await call(`http://${host}:${httpPorts[0]}`, 'PUT', '/v1/agent/service/register', {
    ID: `${service}-${number}`,
    Name: service,
    Address: `127.0.1.${number + 1}`,
    Port: 9_000,
    Meta: { mark },
    Check: { TTL: '1h', Status: 'passing' },
  });
  if (status !== 200) throw new Error(`A registration got the status ${status}: ${body}`);
}

export async function registerService(servers: Servers): Promise<void> {
  for (let number = 0; number < instances; number++) await registerInstance(servers, number);
  for (const port of servers.httpPorts) {
    const count = async () => (await call(`http://${host}:${port}`, 'GET', `${healthPath}&stale`)).body.length;
    await waitFor(async () => (await count()) === instances || undefined, { timeoutMs: 20_000, what: 'all instances' });
  }
}
