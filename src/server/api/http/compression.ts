import { pipeline, Readable } from 'node:stream';
import { promisify } from 'node:util';
import { createGzip, gzip } from 'node:zlib';
import type { FastifyInstance } from 'fastify';
import { SharedLimit } from '../../../shared/base/runtime/shared-limit.ts';
import type { RestReply, RestRequest } from './route.ts';

/** Shorter responses are not compressed, because they fit into one or two packets anyway. */
const minBytes = 2_048;

/** The fastest level makes lists 13 times smaller. Higher levels take twice the time and save little more. */
const gzipOptions = { level: 1 };

/**
 * How many responses are compressed at the same time. The limit is low because the storage uses the same thread pool.
 */
const maxAtOnce = 4;

const compressedBodies = new WeakMap<object, Buffer>();

/** Compresses a static body once, at the highest level. The cached result is then sent even under load. */
export async function compressOnce(body: Buffer): Promise<void> {
  if (isLong(body)) compressedBodies.set(body, await promisify(gzip)(body, { level: 9 }));
}

/**
 * Compresses responses to reads for clients that accept gzip. Under load some responses are sent uncompressed, so that
 * compression takes a limited part of the CPU and one client cannot use all of it.
 */
export class Compression {
  readonly #places: SharedLimit;

  constructor(places = new SharedLimit(maxAtOnce)) {
    this.#places = places;
  }

  addTo(app: FastifyInstance): void {
    app.addHook('onSend', (request, reply, payload, done) => {
      const isFor = this.isFor(request, reply, payload);
      const compressed = Buffer.isBuffer(payload) && compressedBodies.get(payload);
      if (compressed && acceptsGzip(request.headers['accept-encoding'])) {
        reply.header('content-encoding', 'gzip');
        done(null, compressed);
      } else if (!isFor) {
        done(null, payload);
      } else if (payload instanceof Readable) {
        reply.header('content-encoding', 'gzip');
        done(null, pipeline(payload, createGzip(gzipOptions), this.#places.take(request.call.client)));
      } else {
        void this.compress(request, reply, payload as string | Buffer).then((body) => done(null, body));
      }
    });
  }

  /** Whether this body should be compressed now. Also sets `Vary: accept-encoding` on the response to any read. */
  isFor({ method, headers, call }: RestRequest, reply: RestReply, body: unknown): boolean {
    if (method !== 'GET' && method !== 'HEAD') return false;
    // If a stream fails before its first bytes, the error response comes through here with the same headers.
    reply.removeHeader('content-encoding');
    const vary = String(reply.getHeader('vary') ?? '');
    if (!vary.includes('accept-encoding'))
      reply.header('vary', vary === '' ? 'accept-encoding' : `${vary}, accept-encoding`);
    return isLong(body) && acceptsGzip(headers['accept-encoding']) && this.#places.hasRoom(call.client);
  }

  /** Compresses a body and sets `Content-Encoding`. Returns the original body if compression fails. */
  compress({ call }: RestRequest, reply: RestReply, body: string | Buffer): Promise<string | Buffer> {
    const leave = this.#places.take(call.client);
    return new Promise((resolve) =>
      gzip(body, gzipOptions, (error, compressed) => {
        leave();
        if (!error) reply.header('content-encoding', 'gzip');
        resolve(error ? body : compressed);
      }),
    );
  }
}

function isLong(payload: unknown): boolean {
  if (typeof payload === 'string' || Buffer.isBuffer(payload)) return payload.length >= minBytes;
  return payload instanceof Readable;
}

/**
 * Whether `Accept-Encoding` allows gzip. The header can have weights, and `gzip;q=0` rejects gzip (RFC 9110, 12.5.3).
 */
function acceptsGzip(header: string | string[] | undefined): boolean {
  const accepted = /(?:^|,)\s*gzip\s*(?:;\s*q=([\d.]+)\s*)?(?:,|$)/i.exec(String(header));
  return accepted !== null && Number(accepted[1] ?? 1) > 0;
}
