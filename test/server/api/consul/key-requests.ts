import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';

/** Sends the path as it is, and returns the body unparsed, because `JSON.parse` would round the flags. */
export async function sendRaw(
  url: string,
  method: string,
  path: string,
  body: string | Buffer = '',
  headers: Readonly<Record<string, string>> = {},
) {
  const sent = request(url, { method, path: `/v1/${path}`, headers, agent: false });
  // A server can refuse a long body and close the connection before the client has sent all of it.
  sent.on('error', () => {}).end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const bytes = await buffer(response);
  return { status: response.statusCode, headers: response.headers, bytes, text: String(bytes) };
}

export const transactionOf = (...steps: readonly object[]) => JSON.stringify(steps.map((KV) => ({ KV })));
