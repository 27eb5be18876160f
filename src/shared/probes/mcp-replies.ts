import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { type HttpResponse, resultOfStatus } from './http-probe.ts';

export type McpFields = Readonly<Record<string, unknown>>;

/** What an MCP server has returned for one request. */
export interface McpReply {
  /** The HTTP response to the request. */
  readonly response: HttpResponse;
  readonly result?: McpFields | undefined;
  /** The code of a JSON-RPC error. Its message is dropped, because the output of a check never shows text of the target. */
  readonly errorCode?: number | undefined;
  /** Whether the probe stopped reading because the reply exceeds its limit. */
  readonly isTooLarge?: boolean;
}

export const methodNotFound = -32601;

const errorNames: Readonly<Record<number, string>> = {
  [-32700]: 'Parse error',
  [-32600]: 'Invalid request',
  [methodNotFound]: 'Method not found',
  [-32602]: 'Invalid params',
  [-32603]: 'Internal error',
};

/** Says why a reply has no result, for the output of the check. */
export function reasonOf({ response, errorCode, isTooLarge }: McpReply): string {
  if (isTooLarge) return 'The response is too large';
  const http = resultOfStatus(response);
  if (errorCode === undefined) return http.output;
  const error = `JSON-RPC error ${errorCode}${errorNames[errorCode] ? ` (${errorNames[errorCode]})` : ''}`;
  return http.status === 'passing' ? error : `${http.output}, ${error}`;
}

export function isEventStream({ headers }: HttpResponse): boolean {
  return /^text\/event-stream/i.test(headers['content-type'] ?? '');
}

/** Reads server-sent events from a response, which can stay open between two reads. */
export class SseReader {
  readonly #parts: AsyncIterator<string>;
  readonly #events: EventSourceMessage[] = [];
  readonly #parser = createParser({ onEvent: (event) => this.#events.push(event) });

  constructor(response: HttpResponse) {
    this.#parts = response.setEncoding('utf8')[Symbol.asyncIterator]();
  }

  /** Skips events until one is wanted. @param maxLength limits the characters that this call reads */
  async find(
    isWanted: (event: EventSourceMessage) => boolean,
    maxLength: number,
  ): Promise<EventSourceMessage | 'ended' | 'too-large'> {
    for (let length = 0; ;) {
      for (let event = this.#events.shift(); event; event = this.#events.shift()) if (isWanted(event)) return event;
      const { done, value } = await this.#parts.next();
      if (done) return 'ended';
      length += value.length;
      if (length > maxLength) return 'too-large';
      this.#parser.feed(value);
    }
  }

  /** Waits for the reply to the request with this id. The server's own requests can have the same id, and are skipped. */
  async replyTo(id: number, response: HttpResponse, maxLength: number): Promise<McpReply> {
    const isReply = ({ id: own, method }: McpFields) => own === id && method === undefined;
    // Some servers of the transport HTTP+SSE open their stream for a POST, too. No reply ever arrives on that stream.
    const found = await this.find(({ event, data }) => event === 'endpoint' || isReply(parseObject(data)), maxLength);
    if (typeof found === 'string') return { response, isTooLarge: found === 'too-large' };
    return replyOf(response, parseObject(found.data));
  }
}

/** Reads a reply from the body of its response, which is one JSON message or a stream of events. */
export async function replyIn(response: HttpResponse, id: number, maxLength: number): Promise<McpReply> {
  if (isEventStream(response)) return new SseReader(response).replyTo(id, response, maxLength);
  const message = await jsonIn(response, maxLength);
  return message ? replyOf(response, message) : { response, isTooLarge: resultOfStatus(response).status === 'passing' };
}

/** @returns `null` if the body is longer than `maxLength`, and an empty object if it is no JSON object */
export async function jsonIn(response: HttpResponse, maxLength: number): Promise<McpFields | null> {
  let text = '';
  for await (const part of response.setEncoding('utf8')) {
    text += part;
    if (text.length > maxLength) return null;
  }
  return parseObject(text);
}

function replyOf(response: HttpResponse, { result, error }: McpFields): McpReply {
  if (typeof result === 'object' && result !== null) return { response, result: result as McpFields };
  const { code } = Object(error);
  return { response, errorCode: Number.isSafeInteger(code) ? code : undefined };
}

function parseObject(text: string): McpFields {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}
