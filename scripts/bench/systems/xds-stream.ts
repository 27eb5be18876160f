import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import protobuf from 'protobufjs';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';

export const xdsPath = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';

export const xdsTypes = {
  listener: 'type.googleapis.com/envoy.config.listener.v3.Listener',
  cluster: 'type.googleapis.com/envoy.config.cluster.v3.Cluster',
  assignment: 'type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment',
} as const;

const { root } = protobuf.parse(`
  syntax = "proto3";
  message Request { string version = 1; Node node = 2; repeated string names = 3; string type = 4; string nonce = 5; }
  message Node { string id = 1; Locality locality = 4; }
  message Locality { string region = 1; }
  message Response { string version = 1; repeated bytes resources = 2; string type = 4; string nonce = 5; }
`);
const requestType = root.lookupType('Request');
const responseType = root.lookupType('Response');

export interface XdsRequest {
  readonly type: string;
  readonly names: readonly string[];
  readonly node?: { readonly id: string; readonly locality?: { readonly region: string } };
  readonly version?: string;
  readonly nonce?: string;
}

interface XdsResponse {
  readonly type: string;
  readonly resources: readonly Buffer[];
  readonly version: string;
  readonly nonce: string;
}

/** Returns the request as a gRPC message, with its prefix. */
export function xdsMessageOf(request: XdsRequest): Buffer {
  return withPrefix(Buffer.from(requestType.encode(request).finish()));
}

const prefixBytes = 5;

/** Follows one service on a connection of its own, and acknowledges each response, as a gRPC client does. */
export class XdsStream {
  readonly #name: string;
  readonly #session: ClientHttp2Session;
  readonly #stream: ClientHttp2Stream;
  #unread: Buffer = Buffer.alloc(0);
  #error: Error | null = null;
  #waiting: { readonly host: string; resolve(atMs: number): void; reject(error: Error): void } | null = null;

  constructor(target: string, id: string, name: string) {
    this.#name = name;
    this.#session = connect(`http://${target}`).on('error', (error) => this.#fail(error));
    this.#stream = this.#session
      .request({ ':method': 'POST', ':path': xdsPath, 'content-type': 'application/grpc', te: 'trailers' })
      .on('data', (bytes: Buffer) => this.#read(bytes))
      .on('error', (error) => this.#fail(error))
      .on('end', () => this.#fail(new Error(`The member at ${target} ended an xDS stream.`)));
    for (const [i, type] of Object.values(xdsTypes).entries()) {
      this.#stream.write(xdsMessageOf({ type, names: [name], ...(i === 0 && { node: { id } }) }));
    }
  }

  /** Returns the time of `performance.now()` at which the next assignment with this host has arrived. */
  receives(host: string): Promise<number> {
    if (this.#error) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#waiting = { host, resolve, reject };
    });
  }

  close(): void {
    this.#waiting = null;
    this.#session.destroy();
  }

  #fail(error: Error): void {
    this.#error ??= error;
    this.#waiting?.reject(error);
  }

  #read(bytes: Buffer): void {
    this.#unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes]);
    while (this.#unread.length >= prefixBytes) {
      const end = prefixBytes + this.#unread.readUInt32BE(1);
      if (this.#unread.length < end) return;
      this.#accept(responseType.decode(this.#unread.subarray(prefixBytes, end)) as unknown as XdsResponse);
      this.#unread = this.#unread.subarray(end);
    }
  }

  #accept({ type, resources, version, nonce }: XdsResponse): void {
    const waiting = this.#waiting;
    if (waiting && type === xdsTypes.assignment && resources.some((resource) => resource.includes(waiting.host))) {
      waiting.resolve(performance.now());
    }
    this.#stream.write(xdsMessageOf({ type, names: [this.#name], version, nonce }));
  }
}
