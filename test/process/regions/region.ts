import { execFile } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { SourceRecord } from '../../../src/shared/replicated/sources/sources.ts';
import { Cluster, fastProgram, freePorts } from '../../harness/cluster.ts';
import type { Following } from '../../harness/region-following.ts';
import { call, type RestAnswer, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** Repeats `check` until it throws nothing. */
export async function until(what: string, check: () => Promise<unknown>): Promise<void> {
  await waitFor(() => check().then(() => true as const), { what });
}

/** Runs `chora-manifest` with only these variables, and returns its standard output. */
export async function command(env: Readonly<Record<string, string>>, ...parameters: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [fastProgram(), ...parameters], { env })).stdout;
}

/** A real cluster with its own `--datacenter`. A region with a single member also serves DNS. */
export class Region {
  readonly name: string;
  readonly cluster: Cluster;
  readonly dns: Resolver = new Resolver();

  private constructor(name: string, cluster: Cluster, dnsPort: number) {
    this.name = name;
    this.cluster = cluster;
    this.dns.setServers([`127.0.0.1:${dnsPort}`]);
  }

  static async start(name: string, nodes = 1, more: Readonly<Record<string, string>> = {}): Promise<Region> {
    const [dnsPort = 0] = await freePorts(1);
    const dns = nodes === 1 ? { MANIFEST_DNS_PORT: String(dnsPort) } : {};
    const env = { ...dns, MANIFEST_DATACENTER: name, ...more };
    const region = new Region(name, await Cluster.start({ nodes, env }), dnsPort);
    await until('the members to list themselves', async () =>
      expect(await region.get('services/manifest/instances')).toHaveLength(nodes),
    );
    return region;
  }

  /** The URL of a member that runs. */
  get url(): string {
    return this.cluster.url(this.cluster.members.findIndex(({ child }) => child));
  }

  /** @throws Error unless the request succeeds */
  async send(method: Parameters<typeof call>[1], path: string, body?: object): Promise<RestAnswer['body']> {
    const response = await call(this.url, method, `/v1/${path}`, body, { timeoutMs: 30_000 });
    if (response.status < 300) return response.body;
    throw new Error(`${method} ${path} got ${response.status} in ${this.name}: ${JSON.stringify(response.body)}`);
  }

  get(path: string): Promise<RestAnswer['body']> {
    return this.send('GET', path);
  }

  /** The instance needs no heartbeats, so only the test changes it. */
  async register(name: string, id: string, more: Readonly<Record<string, unknown>> = {}): Promise<void> {
    await this.send('POST', 'services', registration(name, id, { permanent: true, ...more }));
  }

  async revision(): Promise<number> {
    return Number((await call(this.url, 'GET', '/v1/services?limit=1')).headers['x-manifest-index']);
  }

  async source(name: string): Promise<SourceRecord | undefined> {
    const sources: SourceRecord[] = (await this.get('sources')).sources;
    return sources.find((source) => source.name === name);
  }

  /** Returns the instances that match the query, without the members themselves, sorted by service and id. */
  async instances(query = ''): Promise<InstanceRecord[]> {
    const records: InstanceRecord[] = await this.get(`services?${query}`);
    const keyOf = ({ name, id }: InstanceRecord) => `${name} ${id}`;
    return records.filter(({ name }) => name !== 'manifest').sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  }

  /** Waits until this region's copy of `origin` is current, and equal to the local instances of `origin`. */
  hasCopied(origin: Region, following: Following): Promise<void> {
    const contentOf = ({ name, id, version, interfaces, metadata, status, draining, weight }: InstanceRecord) => ({
      ...{ name, id, version, interfaces, metadata },
      ...{ status, draining, weight },
    });
    return until(`${this.name} to have a copy of ${origin.name}`, async () => {
      following.expectRunning();
      expect(await this.source(origin.name)).toMatchObject({ state: 'current', remote: true });
      const originals = (await origin.instances()).map((record) => ({ ...record, id: `${origin.name}-${record.id}` }));
      const copies = await this.instances(`datacenter=${origin.name}`);
      expect(copies.map(contentOf)).toEqual(originals.map(contentOf));
    });
  }

  /** Starts the single member again without its data, so that it founds a new cluster at the same address. */
  async loseData(): Promise<void> {
    await this.cluster.kill(0);
    for (const { dataDirectory } of this.cluster.members) rmSync(dataDirectory, { recursive: true });
    this.cluster.startMember(0);
    await this.cluster.ready();
  }
}
