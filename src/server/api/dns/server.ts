import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, Socket } from 'node:net';
import { andThen } from '../../../shared/base/eventually.ts';
import { inNetworks } from '../../../shared/base/networks.ts';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import {
  encodeResponse,
  maxQueryBytes,
  type Response,
  readQuery,
  responseCodes,
} from '../../../shared/listeners/dns-packets.ts';
import { UdpPort } from '../../../shared/listeners/udp-port.ts';
import { clientOf } from '../admission/client-address.ts';
import type { ApiOptions, CompatOptions } from '../api-options.ts';
import { Call } from '../call.ts';
import { operations } from '../operations.ts';
import { Pipeline } from '../pipeline.ts';
import { dnsClusterOf } from './over-http.ts';
import { type DnsCluster, respond } from './responder.ts';

export interface DnsOptions extends ApiOptions {
  readonly compat: CompatOptions;
  /** The networks whose clients may send queries. An empty list allows all clients. */
  readonly allowed: readonly string[];
}

const idleMs = 30_000;

/** Few clients use DNS over TCP, so most of the process's open files are left to the other ports. */
const maxConnections = 512;

/** UDP queries wait in this buffer of the kernel while the event loop is busy. */
const receiveBufferBytes = 1024 * 1024;

/** How long a query waits for a member that no longer serves. After SERVFAIL a client can ask the next member at once. */
const waitMs = 100;

const lengthBytes = 2;

/** DNS over UDP and TCP (docs/dns.md). It has no tokens, so the network of a client decides whether it may read. */
export class DnsServer {
  readonly #pipeline: Pipeline;
  readonly #cluster: DnsCluster;
  readonly #isAllowed: (address: string) => boolean;
  readonly #tcp: Server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
    this.#opening ? void this.#serveTcp(socket) : socket.destroy(),
  );
  readonly #connections = new Set<Socket>();
  readonly #udp = new UdpPort({
    recvBufferSize: receiveBufferBytes,
    receive: (packet, sender, respond) =>
      this.#serve(packet, this.#unconnected, sender, (response) => response && respond(response)),
    onError: (err) => this.#pipeline.services.logger.debug({ err }, 'a DNS packet was lost'),
  });
  /** The pipeline needs a socket for each call. This one stands in for all UDP queries. */
  readonly #unconnected = new Socket();
  #opening: Promise<void> | null = null;

  constructor(options: DnsOptions) {
    const connections = Math.min(
      maxConnections,
      Math.ceil((options.limits?.connections ?? Number.POSITIVE_INFINITY) / 8),
    );
    this.#pipeline = new Pipeline({ ...options, anonymous: 'read', tls: undefined, limits: { connections } }, 'DNS');
    this.#pipeline.watch(this.#tcp);
    this.#cluster = dnsClusterOf(options.compat, options.memberAddresses);
    this.#isAllowed = options.allowed.length > 0 ? inNetworks(options.allowed) : () => true;
  }

  /**
   * Takes the port for TCP, so that no other member starts with it. Connections are closed at once until `open` is called.
   * @returns the port
   * @throws if the port cannot be used
   */
  async reserve(host: string, wanted: number): Promise<number> {
    await once(this.#tcp.listen(wanted, host), 'listening');
    return (this.#tcp.address() as AddressInfo).port;
  }

  /** Begins to answer on the reserved port. It is idempotent. @throws if the port cannot be used for UDP */
  async open(): Promise<void> {
    if (this.#pipeline.isClosing) return;
    if (!this.#opening) {
      const { address, port } = this.#tcp.address() as AddressInfo;
      this.#opening = this.#udp.listen(address, port);
    }
    await this.#opening;
  }

  /** Serves one query at a time, so that a client that does not read its responses cannot fill the memory. */
  async #serveTcp(socket: Socket): Promise<void> {
    this.#connections.add(socket);
    socket.on('error', () => {}).on('close', () => this.#connections.delete(socket));
    socket.setTimeout(idleMs, () => socket.destroy());
    const held = this.#pipeline.budget.held.of(socket);
    const address = socket.remoteAddress ?? '';
    let unread: Buffer = Buffer.alloc(0);
    try {
      for await (const bytes of socket) {
        unread = Buffer.concat([unread, bytes]);
        while (unread.length >= lengthBytes) {
          const end = lengthBytes + unread.readUInt16BE();
          if (end > lengthBytes + maxQueryBytes) return;
          if (unread.length < end) break;
          const query = unread.subarray(lengthBytes, end);
          unread = unread.subarray(end);
          const response = await new Promise<Buffer | null>((send) => this.#serve(query, socket, address, send));
          if (!response) return;
          const message = Buffer.concat([Buffer.of(response.length >> 8, response.length & 0xff), response]);
          held.set(message.length + unread.length);
          await new Promise((written) => socket.write(message, written));
          if (!processScheduler.hasTime()) await processScheduler.waitInLane('request', clientOf(address));
        }
        held.set(0);
      }
    } catch {
      // The client is gone.
    } finally {
      held.set(0);
    }
  }

  /** @param send is called exactly once, with `null` if the packet gets no response */
  #serve(packet: Buffer, socket: Socket, address: string, send: (response: Buffer | null) => void): void {
    const query = readQuery(packet, socket !== this.#unconnected);
    if (!query) {
      send(null);
      return;
    }
    const arrival = {
      socket,
      client: clientOf(address),
      requestId: '',
      arrivedMs: performance.now(),
      deadlineMs: Date.now() + waitMs,
      headBytes: packet.length,
      header: noHeader,
      headerNames: () => [],
    };
    const call = new Call(this.#pipeline, arrival);
    const end = (response: Response) => {
      send(encodeResponse(query, response));
      call.close({ endpoint: 'dns', method: '', status: responseCodes[response.code] });
    };
    const fail = (thrown: unknown) => {
      call.explain(thrown);
      end({ code: 'SERVFAIL' });
    };
    try {
      call.admit(operations.listing);
    } catch (thrown) {
      fail(thrown);
      return;
    }
    call.begin(
      () => andThen(this.#isAllowed(address) ? respond(query, call, this.#cluster) : { code: 'REFUSED' as const }, end),
      fail,
    );
  }

  async close(): Promise<void> {
    this.#pipeline.close();
    this.#udp.close();
    for (const socket of this.#connections) socket.destroy();
    await new Promise((closed) => this.#tcp.close(closed));
  }
}

function noHeader(): undefined {
  return undefined;
}
