/** This file starts the processes of a soak, and measures them. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { type Cluster, fastProgram, freePorts, startCluster } from '../../test/harness/cluster.ts';
import { call } from '../../test/harness/rest.ts';
import { ScriptedEngine } from '../../test/harness/scripted-engine.ts';
import { waitFor } from '../../test/harness/wait-for.ts';
import { serveEngine } from './engine-server.ts';
import { mebibyte, type Sample } from './verdict.ts';

/** With V8's young generation, this gives 256 MiB, the smallest supported heap. Most caches are a share of the heap. */
export const heapOption = '--max-old-space-size=208';

/** These options let the log and the history on disk reach their bounds in the first third of an hour. */
export const smallBounds = {
  MANIFEST_HISTORY_MAX_BYTES: String(16 * mebibyte),
  MANIFEST_SNAPSHOT_EVERY_BYTES: String(2 * mebibyte),
  MANIFEST_KEEP_ENTRIES: '100',
} as const;

/** Other work on the machine can stall a member for a second, which must not cause an election. */
const patientTimers = {
  MANIFEST_TICK_MS: '100',
  MANIFEST_RAFT_HEARTBEAT_MS: '300',
  MANIFEST_ELECTION_TIMEOUT_MS: '3000',
  MANIFEST_LEADER_WAIT_MS: '9000',
  MANIFEST_REQUEST_TIMEOUT_MS: '9000',
} as const;

const NODE_OPTIONS = `${heapOption} --expose-gc --import=${new URL('probe.mjs', import.meta.url)}`;
const keptLines = 10;

export interface Addresses {
  /** The REST addresses of the three members of the region `home`. `grpc` and `dnsPorts` have the same order. */
  readonly members: readonly string[];
  readonly grpc: readonly string[];
  readonly dnsPorts: readonly number[];
  readonly gateway: string;
  readonly gatewayXds: string;
  /** The REST address of the only member of the region `abroad`. */
  readonly abroad: string;
  /** The HTTP address of the host agent in the region `home`. */
  readonly agent: string;
  readonly agentDns: string;
  /** The address of `caller.ts`, which calls services of the region `home` by name. */
  readonly caller: string;
}

class MeasuredProcess {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #url: string | undefined;
  readonly #directory: string | undefined;
  readonly #lastLines: string[] = [];
  #memory: number[] | undefined;

  constructor(name: string, child: ChildProcess, url?: string, directory?: string) {
    this.name = name;
    this.#child = child;
    this.#url = url;
    this.#directory = directory;
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input: input as NodeJS.ReadableStream }).on('line', (line) => {
        if (line.startsWith('memory ')) this.#memory = line.split(' ').slice(1).map(Number);
        else if (this.#lastLines.push(line) > keptLines) this.#lastLines.shift();
      });
    }
  }

  get #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** @throws Error if the process has ended, or does not respond */
  async sample(seconds: number): Promise<Sample> {
    if (this.#hasEnded) throw new Error(`${this.name} has ended by itself:\n${this.#lastLines.join('\n')}`);
    this.#memory = undefined;
    this.#child.kill('SIGUSR2');
    const what = `the memory of ${this.name}`;
    const [heap = 0, rss = 0, external = 0] = await waitFor(() => this.#memory, { timeoutMs: 20_000, what });
    return {
      seconds,
      process: this.name,
      heapMiB: inMiB(heap),
      externalMiB: inMiB(external),
      rssMiB: inMiB(rss),
      openFiles: readdirSync(`/proc/${this.#child.pid}/fd`).length,
      ...(this.#directory && { diskMiB: inMiB(bytesIn(this.#directory)) }),
      ...(this.#url && { series: await seriesAt(this.#url) }),
    };
  }

  async stop(): Promise<void> {
    if (!this.#hasEnded && this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}

const inMiB = (bytes: number): number => Math.round((100 * bytes) / mebibyte) / 100;

function bytesIn(directory: string): number {
  return readdirSync(directory).reduce((bytes, name) => {
    const path = join(directory, name);
    // The process deletes files while they are counted.
    const file = statSync(path, { throwIfNoEntry: false });
    return bytes + (file?.isDirectory() ? bytesIn(path) : (file?.size ?? 0));
  }, 0);
}

function seriesAt(url: string): Promise<number> {
  const count = async (): Promise<number | undefined> => {
    const { status, body } = await call(url, 'GET', '/v1/metrics');
    return status === 200 ? String(body).match(/^[^#\n]/gm)?.length : undefined;
  };
  return waitFor(count, { timeoutMs: 20_000, everyMs: 500, what: `the metrics of ${url}` });
}

/** Two regions that copy each other, and a gateway, a host agent and a caller in front of the larger one. */
export class Processes {
  readonly engine = new ScriptedEngine();
  #engineServer: Server | undefined;
  readonly #clusters: Cluster[] = [];
  readonly #all: MeasuredProcess[] = [];

  async start(): Promise<Addresses> {
    const [gatewayPort, xdsPort, ...dnsPorts] = await freePorts(5);
    const home = await this.#startRegion('home', 3, dnsPorts);
    const abroad = await this.#startRegion('abroad', 1, []);
    const gateway = `http://127.0.0.1:${gatewayPort}`;
    const ports = ['--port', String(gatewayPort), '--xds-port', String(xdsPort)];
    this.#run('gateway', ['gateway', '--endpoints', home.grpcAddresses.join(), ...ports], gateway);
    this.#run('sync to home', ['sync', 'manifest', abroad.urls.join(), '--url', home.urls.join()]);
    this.#run('sync to abroad', ['sync', 'manifest', home.urls.join(), '--url', abroad.urls.join()]);
    for (const [url, region] of [
      [gateway, 'abroad'],
      [abroad.url(0), 'home'],
    ] as const) {
      const hasCopy = async (): Promise<true | undefined> =>
        (await call(url, 'GET', `/v1/services?datacenter=${region}`)).status === 200 || undefined;
      await waitFor(hasCopy, { timeoutMs: 60_000, everyMs: 250, what: `a copy of the region ${region} at ${url}` });
    }
    const gatewayXds = `127.0.0.1:${xdsPort}`;
    const host = await this.#startAgent(home);
    return {
      ...host,
      caller: await this.#startCaller(home),
      members: home.urls,
      grpc: home.grpcAddresses,
      dnsPorts,
      gateway,
      gatewayXds,
      abroad: abroad.url(0),
    };
  }

  async #startRegion(name: string, nodes: number, dnsPorts: readonly number[]): Promise<Cluster> {
    const env = {
      ...smallBounds,
      ...patientTimers,
      NODE_OPTIONS,
      MANIFEST_DATACENTER: name,
      MANIFEST_CLUSTER_ID: name,
    };
    const cluster = await startCluster({ nodes, env, manual: true });
    this.#clusters.push(cluster);
    for (const [i, { dataDirectory }] of cluster.members.entries()) {
      const child = cluster.startMember(i, dnsPorts[i] ? { MANIFEST_DNS_PORT: String(dnsPorts[i]) } : {});
      this.#all.push(new MeasuredProcess(`${name} ${i + 1}`, child, cluster.url(i), dataDirectory));
    }
    await cluster.ready();
    return cluster;
  }

  async #startAgent({ directory, urls }: Cluster): Promise<Pick<Addresses, 'agent' | 'agentDns'>> {
    const [http, dns] = await freePorts(2);
    const socket = join(directory, 'engine.sock');
    this.#engineServer = await serveEngine(this.engine, socket);
    const [file, data] = [join(directory, 'agent.json'), join(directory, 'agent')];
    writeFileSync(file, JSON.stringify({ node_name: 'host', advertise_addr: '127.0.0.7', ports: { http, dns } }));
    const flags = ['--url', urls.join(), '--config-file', file, '--data-dir', data, '--containers', socket];
    // The agent forwards `/v1/metrics` to a member, so its series are not counted.
    this.#run('agent', ['agent', ...flags], undefined, data);
    const agent = `http://127.0.0.1:${http}`;
    const node = async (): Promise<unknown> => (await call(agent, 'GET', '/v1/catalog/node/host')).body?.Node;
    await waitFor(node, { timeoutMs: 60_000, everyMs: 250, what: 'the node of the host agent' });
    return { agent, agentDns: `127.0.0.1:${dns}` };
  }

  async #startCaller({ grpcAddresses }: Cluster): Promise<string> {
    const [port] = await freePorts(1);
    const program = fileURLToPath(new URL('caller.ts', import.meta.url));
    this.#runNode('caller', [...process.execArgv, program, String(port), grpcAddresses.join()]);
    const url = `http://127.0.0.1:${port}`;
    await waitFor(() => call(url, 'GET', '/missing/'), { timeoutMs: 60_000, everyMs: 250, what: 'the caller' });
    return url;
  }

  #run(name: string, words: readonly string[], url?: string, directory?: string): void {
    this.#runNode(name, [fastProgram(), ...words], url, directory);
  }

  #runNode(name: string, words: readonly string[], url?: string, directory?: string): void {
    const child = spawn(process.execPath, words, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { NODE_OPTIONS },
    });
    this.#all.push(new MeasuredProcess(name, child, url, directory));
  }

  /** The processes collect their garbage one after the other, so that the cluster keeps its majority. */
  async sample(seconds: number): Promise<Sample[]> {
    const samples: Sample[] = [];
    for (const each of this.#all) samples.push(await each.sample(seconds));
    return samples;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#all.map((each) => each.stop()));
    this.#engineServer?.close();
    for (const cluster of this.#clusters) await cluster.stop();
  }
}
