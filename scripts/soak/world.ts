/** This file has what all loads share: new names, the addresses of the processes, and checked requests. */
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ManifestClient } from '../../src/client/grpc/index.ts';
import { adminTokenOf } from '../../src/server/api/access/secrets.ts';
import { clusterSecret } from '../../test/harness/cluster.ts';
import { call, type RestAnswer } from '../../test/harness/rest.ts';
import type { ScriptedEngine } from '../../test/harness/scripted-engine.ts';
import { waitFor } from '../../test/harness/wait-for.ts';
import type { Addresses } from './processes.ts';

let names = 0;

/** Returns a name that this run has not used. All names of a kind have the same length, so sizes stay comparable. */
export const fresh = (kind: string): string => `${kind}-${(names++).toString(36).padStart(6, '0')}`;

export const anyOf = <T>(choices: readonly T[]): T => choices[randomInt(choices.length)] as T;

/** Random text cannot be compressed, so it fills the history on disk at a modest rate of writes. */
const noteBytes = 6_600;

export interface Instance {
  readonly name: string;
  readonly id: string;
  readonly version: string;
  readonly interfaces: Readonly<Record<string, string>>;
  readonly metadata: { readonly tags: string[]; readonly dependencies: string[]; readonly description: string };
  readonly ttl: Readonly<Record<'heartbeat_interval' | 'unhealthy_after' | 'remove_after', number>>;
}

/** Nothing calls the addresses of these instances. An instance expires by itself if its load fails halfway. */
export function newInstance(dependency: string = fresh('missing')): Instance {
  const address = `127.0.0.1:${1 + (names % 30_000)}`;
  const metadata = {
    tags: [fresh('tag'), fresh('tag')],
    dependencies: [dependency, fresh('missing')],
    description: `Converts ${fresh('word')} to ${fresh('word')}`,
    owner: fresh('owner'),
    region: fresh('region'),
    [fresh('key')]: randomBytes(noteBytes).toString('base64'),
  };
  return {
    name: fresh('service'),
    id: fresh('id'),
    version: `1.${names}.0`,
    interfaces: { REST: `http://${address}`, gRPC: address },
    metadata,
    ttl: { heartbeat_interval: 4, unhealthy_after: 12, remove_after: 15 },
  };
}

export const pathOf = ({ name, id }: Pick<Instance, 'name' | 'id'>): string => `/v1/services/${name}/${id}`;

export const bearer = (token: string): Record<string, string> => ({ authorization: `Bearer ${token}` });
export const asAdmin = { headers: bearer(adminTokenOf(clusterSecret)) };

interface Expectation {
  /** By default, any status from 200 to 299 is right. */
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
}

/** @param request a method and a path, such as `GET /v1/catalog` @throws Error if the status is not the expected one */
export async function send(
  url: string,
  request: string,
  body?: unknown,
  { status, headers = {} }: Expectation = {},
): Promise<RestAnswer> {
  const [method, path] = request.split(' ') as [Parameters<typeof call>[1], string];
  const answer = await call(url, method, path, body, { headers });
  if (status === undefined ? answer.status < 300 : answer.status === status) return answer;
  throw new Error(`${request} got ${answer.status}: ${JSON.stringify(answer.body).slice(0, 200)}`);
}

/** Repeats a step until it succeeds. */
export async function eventually(what: string, step: () => Promise<unknown>): Promise<void> {
  await waitFor(() => step().then(() => true as const), { timeoutMs: 15_000, everyMs: 1_000, what });
}

/** The mock server answers this path with 503. */
export const failingPath = '/failing';

export class World {
  readonly addresses: Addresses;
  /** The container engine that the host agent follows. */
  readonly engine: ScriptedEngine;
  /** There is one client for each member, so that all members get gRPC calls. */
  readonly clients: readonly ManifestClient[];
  /** An instance of the region `home` that stays `up` for several more seconds. The load `expiries` replaces it. */
  present: Instance = newInstance();
  readonly #mock: Server = createServer(({ url }, response) =>
    response.writeHead(url === failingPath ? 503 : 200).end(fresh('output')),
  );
  /** The load of checks waits here for the probe of a path. */
  readonly probed = new Map<string, () => void>();

  constructor(addresses: Addresses, engine: ScriptedEngine) {
    this.engine = engine;
    this.addresses = addresses;
    this.clients = addresses.grpc.map((address) => new ManifestClient(address));
    this.#mock.on('request', ({ url = '' }) => this.probed.get(url)?.());
  }

  async open(): Promise<void> {
    await once(this.#mock.listen(0, '127.0.0.1'), 'listening');
    await send(this.member, 'POST /v1/services', this.present);
  }

  get mockUrl(): string {
    return `http://127.0.0.1:${(this.#mock.address() as AddressInfo).port}`;
  }

  /** A random member of the region `home`. */
  get member(): string {
    return anyOf(this.addresses.members);
  }

  /** A random member of the region `home`, or its gateway. */
  get memberOrGateway(): string {
    return anyOf([...this.addresses.members, this.addresses.gateway]);
  }

  close(): void {
    for (const client of this.clients) client.close();
    this.#mock.close().closeAllConnections();
  }
}
