import { type IncomingMessage, request } from 'node:http';
import { version } from '../base/runtime/version.ts';
import type { Check, CheckResult } from '../model/checks/checks.ts';
import type { Attempt } from './attempt.ts';

const maxRedirects = 3;

/** Of a body. Node.js accepts 16 KiB of headers. */
export const maxResponseBytes = 64 * 1024;

/** Only the status counts, and a body can be a stream that never ends. */
const bodyMs = 50;

export type HttpRequest = Pick<Check, 'method' | 'headers' | 'body'>;

/** Resolves with the headers of the last response. Follows only redirects to the same scheme, host and port. */
export async function fetchHead(target: string, first: HttpRequest, attempt: Attempt): Promise<IncomingMessage> {
  let [url, sent] = [new URL(target), first];
  for (let redirects = 0; ; redirects++) {
    const response = await send(url, sent, attempt);
    const { statusCode = 0, headers } = response;
    const isRedirect = [301, 302, 303, 307, 308].includes(statusCode) && headers.location !== undefined;
    const next = isRedirect && URL.canParse(headers.location ?? '', url.href) && new URL(headers.location ?? '', url);
    if (!next || next.origin !== url.origin || redirects === maxRedirects) return response;
    url = next;
    if (statusCode < 307 && sent.method !== 'HEAD') sent = { headers: sent.headers };
  }
}

function send(url: URL, { method = 'GET', headers, body }: HttpRequest, attempt: Attempt): Promise<IncomingMessage> {
  return new Promise((resolve, fail) => {
    const all = { host: url.host, 'user-agent': `chora-manifest/${version}`, accept: '*/*', ...headers };
    const createConnection = () => attempt.connect(url.protocol === 'https:');
    const outgoing = request({ method, path: url.pathname + url.search, headers: all, createConnection }, (response) =>
      resolve(response.on('error', () => {})),
    );
    outgoing.on('error', fail).end(body);
  });
}

/** 429 is a warning: the instance runs, and has too much to do. */
export function resultOfStatus({ statusCode = 0 }: IncomingMessage): CheckResult {
  const status = statusCode >= 200 && statusCode < 300 ? 'passing' : statusCode === 429 ? 'warning' : 'critical';
  const hint =
    statusCode >= 300 && statusCode < 400 ? `. Probes follow ${maxRedirects} redirects to the same host and port` : '';
  return { status, output: `HTTP ${statusCode}${hint}` };
}

export async function probeHttp(check: Check, attempt: Attempt): Promise<CheckResult> {
  const response = await fetchHead(check.target, check, attempt);
  // A target whose short response is not read may log a broken connection each time.
  await new Promise((resolve) => {
    let bytes = 0;
    if (!response.complete) setTimeout(resolve, bodyMs);
    response.once('close', resolve).on('data', ({ length }: Buffer) => {
      bytes += length;
      if (bytes >= maxResponseBytes) response.destroy();
    });
  });
  return resultOfStatus(response);
}
