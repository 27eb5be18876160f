import type { Check } from '../replicated/checks/checks.ts';
import type { Attempt } from './attempt.ts';
import { fetchHead, type HttpResponse, maxResponseBytes, resultOfStatus } from './http-probe.ts';
import { isEventStream, type McpFields, type McpReply, replyIn, SseReader } from './mcp-replies.ts';
import type { Redirect } from './redirects.ts';

export type Headers = Readonly<Record<string, string>>;

/** Replies can be large: `tools/list` has the input schema of each tool, and a server can describe itself with icons. */
const maxReplyLength = 2 * 1024 * 1024;

/** The stream on which replies arrive with HTTP+SSE. */
interface SseStream {
  readonly events: SseReader;
  /** The redirect that has led to the stream and its URL for messages. */
  readonly redirect: Redirect | undefined;
}

/** Sends JSON-RPC messages to one MCP server. */
export class McpTransport {
  readonly #url: string;
  readonly #headers: Headers | undefined;
  readonly #attempt: Attempt;
  readonly #stream: SseStream | undefined;
  #nextId = 1;

  /** @param stream is absent with Streamable HTTP, where each POST returns its reply */
  constructor({ target, headers }: Pick<Check, 'target' | 'headers'>, attempt: Attempt, stream?: SseStream) {
    this.#url = target;
    this.#headers = headers;
    this.#attempt = attempt;
    this.#stream = stream;
  }

  get usesSse(): boolean {
    return this.#stream !== undefined;
  }

  async call(method: string, params: McpFields, headers: Headers): Promise<McpReply> {
    const id = this.#nextId++;
    const response = await this.post({ id, method, params }, headers);
    const isAccepted = resultOfStatus(response).status === 'passing';
    return this.#stream && isAccepted
      ? this.#stream.events.replyTo(id, response, maxReplyLength)
      : replyIn(response, id, maxReplyLength);
  }

  post(message: McpFields, headers: Headers): Promise<HttpResponse> {
    const types = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
    const body = JSON.stringify({ jsonrpc: '2.0', ...message });
    const request = { method: 'POST', headers: { ...types, ...this.#headers, ...headers }, body };
    return fetchHead(this.#url, request, this.#attempt, this.#stream?.redirect);
  }

  /** Never rejects. Without this request, each probe would leave a session behind in the server. */
  async endSession(headers: Headers): Promise<void> {
    const request = { method: 'DELETE', headers: { ...this.#headers, ...headers } };
    await fetchHead(this.#url, request, this.#attempt).catch(() => {});
  }
}

/**
 * Connects with the transport HTTP+SSE of revision 2024-11-05: a GET opens a stream, whose first event names the URL for
 * messages. The session ends when the probe closes its connections.
 * @returns without a transport if the target does not open such a stream. `isForeign` means that the URL for messages has
 *   another origin, to which a probe must not send the headers of the check
 */
export async function openSse(
  { target, headers }: Check,
  attempt: Attempt,
): Promise<{ readonly response: HttpResponse; readonly transport?: McpTransport; readonly isForeign?: true }> {
  const response = await fetchHead(target, { headers: { accept: 'text/event-stream', ...headers } }, attempt);
  if (response.statusCode !== 200 || !isEventStream(response)) return { response };
  const events = new SseReader(response);
  const first = await events.find(({ data }) => data !== '', maxResponseBytes);
  const { finalUrl } = response;
  const url = typeof first !== 'string' && first.event === 'endpoint' && URL.parse(first.data, finalUrl);
  if (!url) return { response };
  const isAtTarget = url.origin === new URL(target).origin;
  if (!isAtTarget && url.origin !== finalUrl.origin) return { response, isForeign: true };
  const stream = { events, redirect: response.redirect };
  return { response, transport: new McpTransport({ target: url.href, headers }, attempt, stream) };
}
