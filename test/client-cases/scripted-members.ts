import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { systemFacilities } from '../../src/client/calls/facilities.ts';

/** One request that a member received. */
export interface SeenRequest {
  /** Which of the members, from 0 on. */
  readonly member: number;
  readonly method: string;
  /** The path includes the query string. */
  readonly path: string;
  readonly body: unknown;
  readonly atMs: number;
}

/** What a member does with a request. */
export type Reaction =
  | {
      readonly status: number;
      readonly headers?: Readonly<Record<string, string>>;
      readonly body?: unknown;
      /** How long the response takes; 0 by default. */
      readonly afterMs?: number;
    }
  /** Server-Sent Events, after which the connection stays open or breaks. */
  | { readonly events: readonly string[]; readonly afterwards: 'stay open' | 'break' }
  /** Sends nothing. */
  | 'hang'
  /** Closes the connection without a response. */
  | 'reset'
  /** Responds like the gRPC port. */
  | 'another protocol';

export type Script = (request: SeenRequest, earlier: readonly SeenRequest[]) => Reaction;

/** Members that do what a script says. Requests for the cluster's status are not part of the script. */
export class ScriptedMembers {
  readonly urls: readonly string[];
  readonly seen: SeenRequest[] = [];
  readonly #servers: readonly Server[];

  private constructor(servers: readonly Server[]) {
    this.#servers = servers;
    this.urls = servers.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  }

  /** @param clusterOf response to `GET /v1/cluster` of each member, or a promise of it; without it nobody can be discovered */
  static async start(
    count: number,
    script: Script,
    clusterOf: (member: number, urls: readonly string[]) => unknown = () => null,
  ): Promise<ScriptedMembers> {
    const servers: Server[] = [];
    const state: { members: ScriptedMembers | null } = { members: null };
    for (let member = 0; member < count; member++) {
      const server = createServer((request, response) => {
        void bodyOf(request).then(async (body) => {
          const { members } = state;
          if (!members) return;
          const { method = '', url: path = '' } = request;
          if (path.startsWith('/v1/cluster')) {
            const status = await clusterOf(member, members.urls);
            react(response, status === null ? { status: 404 } : { status: 200, body: status });
            return;
          }
          if (path.startsWith('/v1/health')) {
            react(response, { status: 200, body: { status: 'healthy' } });
            return;
          }
          const seen = { member, method, path, body, atMs: performance.now() };
          const reaction = script(seen, members.seen);
          members.seen.push(seen);
          react(response, reaction);
        });
      });
      servers.push(server);
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    }
    const members = new ScriptedMembers(servers);
    state.members = members;
    return members;
  }

  /** Closes the port and the connections of one member. */
  kill(member: number): void {
    this.#servers[member]?.closeAllConnections();
    this.#servers[member]?.close();
  }

  close(): void {
    this.urls.forEach((_, member) => void this.kill(member));
  }
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const text = Buffer.concat(chunks).toString();
  return text === '' ? null : JSON.parse(text);
}

function react(response: ServerResponse, reaction: Reaction): void {
  if (reaction === 'hang') return;
  if (reaction === 'reset') {
    response.destroy();
    return;
  }
  if (reaction === 'another protocol') {
    response.socket?.end('\0\0\u0012\u0004\0\0\0\0\0\0');
    return;
  }
  if ('events' in reaction) {
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    response.write(`: begin\n\n${reaction.events.join('')}`, () => {
      if (reaction.afterwards === 'break') response.destroy();
    });
    return;
  }
  const { status, headers = {}, body, afterMs = 0 } = reaction;
  const text = body === undefined ? '' : JSON.stringify(body);
  response.writeHead(status, { 'content-type': 'application/json', 'x-manifest-index': '1', ...headers });
  if (afterMs === 0) response.end(text);
  else systemFacilities.after(afterMs, () => response.end(text));
}

/** An error as the registry sends it. */
export function refusal(status: number, error: string, headers: Readonly<Record<string, string>> = {}): Reaction {
  const body = { error, message: `${error}.`, request_id: 'r', retryable: status >= 429 };
  return { status, headers, body };
}

export function event(type: string, id: number | null, data: unknown): string {
  return `${id === null ? '' : `id: ${id}\n`}event: ${type}\ndata: ${JSON.stringify(data)}\n\n`;
}

export function record(id: string, more: Readonly<Record<string, unknown>> = {}) {
  return {
    name: 'web',
    id,
    version: '1.0.0',
    interfaces: { REST: `http://${id}` },
    metadata: {},
    ttl: { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 },
    status: 'up',
    last_heartbeat: '2026-01-01T00:00:00.000Z',
    registered_at: '2026-01-01T00:00:00.000Z',
    revision: 1,
    lease_id: 1,
    ...more,
  };
}

export const registered = (lease_id = 1, heartbeat_interval = 10, id = 'web-1'): Reaction => ({
  status: 201,
  body: {
    id,
    name: 'web',
    version: '1.0.0',
    status: 'up',
    registered_at: '2026-01-01T00:00:00.000Z',
    lease_id,
    heartbeat_interval,
    heartbeat_timeout: 30,
    revision: 1,
  },
});
