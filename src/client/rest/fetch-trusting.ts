import type { Agent } from 'node:https';
import { trusting } from '../../shared/base/trust.ts';

/** Members close an idle connection after 65 s, so the client closes it a little earlier. */
const idleMs = 60_000;

let agent: Agent | undefined;

interface Sent {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal: AbortSignal;
}

/**
 * Behaves like `fetch`, including its errors, but trusts only the given CA. The `fetch` of Node.js has no option for
 * that.
 */
export function fetchTrusting(ca: string, url: string, { body, signal, ...head }: Sent): Promise<Response> {
  const https = process.getBuiltinModule('node:https');
  const { Readable } = process.getBuiltinModule('node:stream');
  agent ??= new https.Agent({ keepAlive: true, timeout: idleMs });
  return new Promise((resolve, reject) => {
    const request = https.request(url, { ...head, ...trusting(ca), agent, signal }, (response) => {
      const { statusCode: status = 500, headersDistinct } = response;
      const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [
        name,
        values.join(', '),
      ]);
      const hasBody = ![204, 205, 304].includes(status);
      if (!hasBody) response.resume();
      try {
        resolve(new Response(hasBody ? (Readable.toWeb(response) as ReadableStream) : null, { status, headers }));
      } catch (error) {
        request.destroy(error as Error);
      }
    });
    request.on('error', (cause) => reject(signal.aborted ? signal.reason : new TypeError('fetch failed', { cause })));
    request.end(body);
  });
}
