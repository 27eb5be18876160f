import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { DnsFront } from '../../../src/agent/forward/dns-front.ts';
import { HttpFront } from '../../../src/agent/forward/http-front.ts';
import { type AgentLimits, agentLimits } from '../../../src/agent/forward/limits.ts';
import { createForwarding, type ForwardingOptions } from '../../../src/agent/forwarding.ts';
import type { Facilities } from '../../../src/client/calls/facilities.ts';
import type { Endpoint } from '../../../src/shared/replicated/endpoints.ts';
import { freePorts } from '../../harness/cluster.ts';
import { decode } from '../../server/api/dns/dns-member.ts';

const host = '127.0.0.1';

/** Time passes only when the test says so. All sockets are in this process, so a few turns deliver what was sent. */
export class SteppedTime implements Facilities {
  nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();

  monotonicMs = (): number => this.nowMs;
  /** With this number, the members keep the order in which they are named. */
  random = (): number => 0.999;

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.nowMs + delayMs, callback };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  async pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    for (const endMs = this.nowMs + ms; ;) {
      for (let turn = 0; turn < 30; turn++) await nextIteration();
      if (this.nowMs >= endMs || isDone()) return;
      this.nowMs = Math.max(this.nowMs, Math.min(endMs, ...[...this.#timers].map(({ atMs }) => atMs)));
      for (const timer of [...this.#timers])
        if (timer.atMs <= this.nowMs && this.#timers.delete(timer)) timer.callback();
    }
  }

  /** Lets time pass until the promise is settled. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    await this.pass(600_000, () => isSettled);
    return promise;
  }
}

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

/** A member whose responses the test chooses. */
export async function scriptedMember(handle: Handler = (_, response) => response.end('[]')) {
  const server = createServer((request, response) => {
    const isOwn = request.url === '/readyz' || request.url === '/v1/cluster';
    if (!isOwn) member.requests.push(request);
    if (member.state === 'silent') return;
    if (request.url === '/readyz') response.writeHead(member.state === 'ready' ? 200 : 503).end('{}');
    else if (isOwn)
      response.end(JSON.stringify({ cluster_identity: member.identity, node: member.node, members: member.members }));
    else member.handle(request, response);
  });
  await once(server.listen(0, host), 'listening');
  const member = {
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    state: 'ready' as 'ready' | 'leaderless' | 'silent',
    identity: 'first',
    node: 'one',
    members: [] as readonly object[],
    requests: [] as IncomingMessage[],
    handle,
    stop() {
      server.close();
      server.closeAllConnections();
    },
  };
  onTestFinished(member.stop);
  return member;
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-agent-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export interface Sending {
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
}

export async function open(port: number, path: string, { body, ...more }: Sending = {}): Promise<IncomingMessage> {
  const sent = request({ host, port, path, agent: false, ...more }).on('error', () => {});
  return (await once(sent.end(body), 'response'))[0];
}

export async function send(port: number, path: string, sending?: Sending) {
  const response = await open(port, path, sending);
  return { status: response.statusCode, headers: response.headers, text: (await response.toArray()).join('') };
}

export async function askDns(port: number, query: Buffer) {
  const socket = createSocket('udp4');
  socket.send(query, port, host);
  const [packet] = await once(socket, 'message').finally(() => socket.close());
  return { ...decode(packet), bytes: (packet as Buffer).length };
}

interface BenchOptions extends Partial<Omit<ForwardingOptions, 'limits'>> {
  readonly limits?: Partial<AgentLimits>;
  readonly domain?: string;
  readonly recursors?: readonly Endpoint[];
}

/** An agent without services of its own. */
export async function startForwarder(members: readonly { readonly url: string }[], options: BenchOptions = {}) {
  const { domain = 'consul', recursors = [], dataDirectory = temporaryDirectory() } = options;
  const time = new SteppedTime();
  const log = { info() {}, warn() {}, error() {} };
  const limits = { ...agentLimits, ...options.limits };
  const forwarding = createForwarding({
    urls: members.map(({ url }) => url),
    nodeName: 'web-4',
    dataDirectory,
    defaultToken: () => undefined,
    agentToken: () => undefined,
    dnsSettings: () => ({ domain, recursors }),
    facilities: time,
    wallMs: () => 1e12 + time.nowMs,
    log,
    ...options,
    limits,
  });
  const http = new HttpFront({ serve: (each) => forwarding.http.forward(each), allowedHosts: [], limits, log });
  const dns = new DnsFront(forwarding.dns, limits);
  await forwarding.start();
  const port = await http.listen(host, 0);
  const dnsPort = await dns.listen(host, (await freePorts(1))[0] ?? 0);
  const stop = async () => void (await Promise.all([forwarding.stop(), http.close(), dns.close()]));
  onTestFinished(stop);
  return {
    time,
    port,
    dnsPort,
    dataDirectory,
    link: forwarding.link,
    containerHttp: forwarding.containerHttp,
    send: (path: string, sending?: Sending) => send(port, path, sending),
    stop,
  };
}
