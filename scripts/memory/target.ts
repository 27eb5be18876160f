import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { type Cluster, startCluster } from '../../test/harness/cluster.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { fillWithDrains } from './drains.ts';
import { fillWithKeys } from './keys.ts';
import { fillWithLeases, leaseConditions } from './leases.ts';
import { fillWithNodes } from './nodes.ts';
import { largeService, type Prepared } from './requests.ts';
import { type Provider, startProvider } from './sign-in.ts';
import { fillWithSources } from './sources.ts';

/**
 * `changing`: all records are replaced again and again. `connected`: few services with many dependencies, and `numerous`: many
 * small services. Both fill the quota, and one of their services changes all the time. The conditions of `leases.ts` fill the quota
 * of claims or sessions, in addition to the instances. `keys`, `sources` and `copies` do the same for their quotas. With
 * `sign-in`, the member has an OpenID provider. `nodes` fills the quota with the instances of host agents. With `drained`,
 * the member remembers as many drains of removed instances as it can.
 */
export const conditions = [
  'steady',
  'changing',
  'leaderless',
  'connected',
  'numerous',
  ...leaseConditions,
  'keys',
  'sources',
  'copies',
  'sign-in',
  'nodes',
  'drained',
] as const;
export type Condition = (typeof conditions)[number];

/** The values are in MiB. `kept` is the heap after a garbage collection, and the others are peaks. */
export type Memory = Readonly<Record<'heap' | 'kept' | 'rss', number>>;

/** With 9 KB each, they take most of the quota for one client. */
const instances = 1_100;
const ttl = { heartbeat_interval: 1_000, unhealthy_after: 2_000, remove_after: 80_000 };
const nodeOptions = `--max-old-space-size=128 --expose-gc --import=${new URL('probe.mjs', import.meta.url)}`;

/** A member with a heap of 128 MiB, and the clients that use it properly. */
export class Target {
  readonly #cluster: Cluster;
  readonly #onReport: ((memory: Memory | null) => void)[] = [];
  readonly #child: ChildProcess;
  readonly #provider: Provider | null;
  #leases: Prepared['leases'] = new Map();
  #writes = 0;
  /** How often the member has closed connections because of its heap. */
  reliefs = 0;

  private constructor(cluster: Cluster, provider: Provider | null) {
    this.#provider = provider;
    this.#cluster = cluster;
    this.#child = cluster.startMember(0, { NODE_OPTIONS: nodeOptions, ...provider?.env });
    this.#child.once('exit', () => this.#onReport.shift()?.(null));
    for (const input of [this.#child.stdout, this.#child.stderr]) {
      createInterface({ input: input as NodeJS.ReadableStream }).on('line', (line) => this.#read(line));
    }
  }

  static async start(condition: Condition): Promise<Target> {
    const isLeaderless = condition === 'leaderless';
    const cluster = await startCluster({ nodes: isLeaderless ? 2 : 1, manual: true });
    const target = new Target(cluster, condition === 'sign-in' ? await startProvider() : null);
    if (isLeaderless) cluster.startMember(1);
    await cluster.ready();
    await call(target.url, 'POST', '/v1/services', registration('other', 'one', { ttl }));
    // This comes first, because the large service leaves this client no room for further instances.
    if (condition === 'drained') console.log(`drained: the member removed ${await fillWithDrains(target.url)}`);
    if (condition === 'connected') await target.#fillWithServices(255);
    else if (condition === 'numerous') await target.#fillWithServices(1);
    else if (condition === 'nodes') console.log(`nodes: the member accepted ${await fillWithNodes(target.url)}`);
    else await target.change(() => target.#writes < instances);
    const leases = leaseConditions.find((each) => each === condition);
    if (leases) console.log(`${leases}: the member accepted ${await fillWithLeases(target.url, leases)}`);
    if (condition === 'keys') console.log(`keys: the member accepted ${await fillWithKeys(target.url)}`);
    if (condition === 'sources' || condition === 'copies')
      target.#leases = await fillWithSources(target.url, condition === 'copies');
    if (isLeaderless) await cluster.kill(1);
    return target;
  }

  get url(): string {
    return this.#cluster.url(0);
  }

  async prepared(): Promise<Prepared> {
    const { revision } = (await call(this.url, 'GET', '/v1/cluster')).body.state;
    const keyIndex = String((await call(this.url, 'GET', '/v1/kv/?keys&stale')).headers['x-consul-index']);
    return { leases: this.#leases, issuer: this.#provider?.issuer ?? '', revision, keyIndex };
  }

  port(api: 'rest' | 'grpc'): number {
    return this.#cluster.members[0]?.[api] ?? 0;
  }

  #read(line: string): void {
    if (line.includes('the heap is nearly full')) this.reliefs++;
    if (!line.startsWith('memory ')) return;
    const [, heap = 0, kept = 0, rss = 0] = line.split(' ').map((bytes) => Math.round(Number(bytes) / 2 ** 20));
    this.#onReport.shift()?.({ heap, kept, rss });
  }

  /** `null` if the member has ended. */
  async memory(): Promise<Memory | null> {
    if (!this.#cluster.isRunning(0)) return null;
    this.#child.kill('SIGUSR2');
    return new Promise((resolve) => this.#onReport.push(resolve));
  }

  /** Registers the instances of the large service in turn, each time with other metadata and another gRPC port. */
  async change(continues: () => boolean): Promise<void> {
    const write = async () => {
      while (continues()) {
        const metadata = { text: String(this.#writes).padEnd(9_000, 'x') };
        const interfaces = { REST: 'http://127.0.0.1:9', gRPC: `127.0.0.1:${1 + (this.#writes % 60_000)}` };
        const body = registration(largeService, `i-${this.#writes++ % instances}`, { interfaces, metadata, ttl });
        await call(this.url, 'POST', '/v1/services', body).catch(() => setTimeout(50));
      }
    };
    await Promise.all(Array.from({ length: 32 }, write));
  }

  /** Each depends on the next one, and on some that are missing. */
  async #fillWithServices(missing: number): Promise<void> {
    const nameOf = (i: number) => (i === 0 ? largeService : `s-${i}`);
    const write = async () => {
      for (let status = 201; status !== 429;) {
        const i = this.#writes++;
        const dependencies = [nameOf(i + 1), ...Array.from({ length: missing }, (_, k) => `m-${i}-${k}`)];
        const body = registration(nameOf(i), 'i-0', {
          interfaces: { MCP: 'http://127.0.0.1:9/mcp' },
          metadata: { dependencies, owner: `o-${i}` },
          ttl,
        });
        ({ status } = await call(this.url, 'POST', '/v1/services', body));
      }
    };
    await Promise.all(Array.from({ length: 32 }, write));
  }

  /** Changes the dependencies of one service, so that responses cannot be shared. */
  async changeGraph(signal: AbortSignal): Promise<void> {
    for (let i = 0; !signal.aborted; i++) {
      const body = registration('s-1', 'i-0', { metadata: { dependencies: ['s-2', `m-${i}`] }, ttl });
      await call(this.url, 'POST', '/v1/services', body).catch(() => undefined);
      await setTimeout(20);
    }
  }

  /** Sends heartbeats of another client. @returns their status codes, 0 for no response */
  async heartbeats(signal: AbortSignal): Promise<number[]> {
    const statuses: Promise<number>[] = [];
    while (!signal.aborted) {
      const response = call(this.url, 'PUT', '/v1/services/other/one/heartbeat');
      statuses.push(response.then(({ status }) => status).catch(() => 0));
      await setTimeout(200);
    }
    return Promise.all(statuses);
  }

  stop(): Promise<void> {
    this.#provider?.stop();
    return this.#cluster.stop();
  }
}
