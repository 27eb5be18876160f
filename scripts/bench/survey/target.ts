import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Agent, request } from 'undici';
import { type AtEnd, host, type Servers, startConsul, startManifest } from '../consul/servers.ts';
import type { Fleet } from './fleet.ts';

/** No instance of the fleet sends heartbeats, so the leases must outlast the survey. */
const longLeases = { MANIFEST_UNHEALTHY_AFTER: '80000', MANIFEST_REMOVE_AFTER: '86000' };

/** One server with one fleet: either a member of Manifest, or a server of Consul. */
export class Target {
  readonly fleet: Fleet;
  readonly isConsul: boolean;
  /** The path of `bin/chora-manifest.js`, or of Consul's program. */
  readonly program: string;
  readonly url: string;
  readonly dnsPort: number;
  /** The address for gRPC in Manifest, and the address that agents join in Consul. */
  readonly otherAddress: string;
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[];
  readonly atEnd: AtEnd;
  /** Rows can keep files here. */
  readonly directory = mkdtempSync(join(tmpdir(), 'manifest-survey-'));
  readonly #connections = new Agent();
  readonly #started = new Map<unknown, Promise<unknown>>();

  private constructor(fleet: Fleet, program: string, servers: Servers, otherAddress: string, atEnd: AtEnd) {
    this.fleet = fleet;
    this.isConsul = !('cluster' in servers);
    this.program = program;
    this.url = `http://${host}:${servers.httpPorts[0]}`;
    this.dnsPort = servers.dnsPorts[0] ?? 0;
    this.otherAddress = otherAddress;
    this.pids = servers.pids;
    this.atEnd = atEnd;
    atEnd(() => rmSync(this.directory, { recursive: true, force: true }));
    atEnd(() => this.#connections.destroy());
  }

  static async ofManifest(fleet: Fleet, program: string, atEnd: AtEnd): Promise<Target> {
    const env = { ...longLeases, MANIFEST_MAX_KEYS: String(4 * fleet.size + 100_000) };
    const servers = await startManifest(atEnd, { nodes: 1, program, env });
    return new Target(fleet, program, servers, servers.cluster.grpcAddresses[0] ?? '', atEnd);
  }

  static async ofConsul(fleet: Fleet, program: string, atEnd: AtEnd): Promise<Target> {
    const servers = await startConsul(program, atEnd, 1);
    return new Target(fleet, program, servers, `${host}:${servers.serfPorts[0]}`, atEnd);
  }

  /** The checkout whose build is measured. */
  get checkout(): string {
    return resolve(this.program, '../..');
  }

  /** Starts a client or an agent when the first row needs it, and returns the same one afterwards. */
  once<T>(start: (target: Target) => Promise<T>): Promise<T> {
    if (!this.#started.has(start)) this.#started.set(start, start(this));
    return this.#started.get(start) as Promise<T>;
  }

  /** Kills a process when the survey leaves this target. */
  own<Child extends ChildProcess>(child: Child): Child {
    this.atEnd(() => child.kill('SIGKILL') && once(child, 'exit'));
    return child;
  }

  /**
   * Sends a request that is not measured. It has other connections than the measured requests, because a member serves a
   * connection more slowly once it has had a rare request.
   */
  async http(method: string, path: string, body?: unknown): Promise<string> {
    return String(await fetchBytes(this.#connections, method, this.url + path, { body }));
  }
}

export interface HttpOptions {
  /** A text is sent as it is, and any other value as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** A stream is read until it contains this text. */
  readonly until?: string;
  /** This status counts as a success, in addition to those below 300. */
  readonly status?: number;
}

/** @throws unless the response reports a success */
export async function fetchBytes(
  dispatcher: Agent,
  method: string,
  url: string,
  options: HttpOptions,
): Promise<Buffer> {
  const { body, until } = options;
  const headers = { ...(body !== undefined && { 'content-type': 'application/json' }), ...options.headers };
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  const response = await request(url, { dispatcher, method, headers, body: text });
  const chunks: Buffer[] = [];
  for await (const chunk of response.body) {
    chunks.push(chunk);
    if (until !== undefined && chunk.includes(until)) break;
  }
  const bytes = Buffer.concat(chunks);
  if (response.statusCode < 300 || response.statusCode === options.status) return bytes;
  throw new Error(`${method} ${url} got the status ${response.statusCode}: ${bytes.subarray(0, 300)}`);
}
