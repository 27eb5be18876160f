/** This program sends the requests in a JSON file without a token, and writes the responses to a second file. */

import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';

export interface Attempt {
  /** The scheme, the address and the port. */
  readonly origin: string;
  readonly method: string;
  readonly path: string;
  /** The body of a gRPC call is in Base64. */
  readonly body?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Outcome {
  /** The status of HTTP or gRPC, or `null` if the connection has failed. */
  readonly status: number | null;
  readonly text: string;
}

const tls = { rejectUnauthorized: false };
const agents = { 'http:': new http.Agent({ keepAlive: true }), 'https:': new https.Agent({ keepAlive: true, ...tls }) };
const sessions = new Map<string, http2.ClientHttp2Session>();

async function sendHttp({ origin, method, path, body, headers }: Attempt): Promise<Outcome> {
  const [client, agent] = origin.startsWith('https') ? [https, agents['https:']] : [http, agents['http:']];
  const all = { ...(body !== undefined && { 'content-type': 'application/json' }), ...headers };
  const request = client.request(origin + path, { method, agent, headers: all }).end(body);
  const [response] = (await once(request, 'response')) as [http.IncomingMessage];
  const isEndless = response.headers['content-type']?.includes('event-stream');
  const text = isEndless ? '' : (await response.toArray()).join('');
  if (isEndless) response.destroy();
  return { status: response.statusCode ?? null, text };
}

/** A call has succeeded as soon as it returns a message. */
function sendGrpc({ origin, path, body = '' }: Attempt): Promise<Outcome> {
  const session = sessions.get(origin) ?? http2.connect(origin, tls).on('error', () => {});
  sessions.set(origin, session);
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  return new Promise<Outcome>((resolve, reject) => {
    const ended = (headers: http2.IncomingHttpHeaders): void => {
      if (headers['grpc-status'] !== undefined) resolve({ status: Number(headers['grpc-status']), text: '' });
    };
    stream.on('response', ended).on('trailers', ended).on('error', reject).on('close', reject);
    stream.on('data', (data) => resolve({ status: 0, text: String(data) }));
    stream.end(Buffer.from(body, 'base64'));
  }).finally(() => stream.close());
}

const outcomes: Outcome[] = [];
for (const attempt of JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as Attempt[]) {
  const send = async (): Promise<Outcome> => (attempt.method === 'gRPC' ? sendGrpc(attempt) : sendHttp(attempt));
  outcomes.push(await send().catch(() => ({ status: null, text: '' })));
}
writeFileSync(process.argv[3] ?? '', JSON.stringify(outcomes));
// The connections are still open.
process.exit(0);
