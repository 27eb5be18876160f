import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createSecureContext } from 'node:tls';
import { pino } from 'pino';
import { clientAuthorities } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { serveMember } from '../../../src/server/serve-member.ts';
import { clusterSecret, freePorts } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';

export const ca = clientAuthorities([clusterSecret]);
/** All requests share this context, so that the CA is parsed only once. */
const secureContext = createSecureContext({ ca });
export const adminToken = adminTokenOf(clusterSecret);

export const instanceOf = (name: string) => ({ name, id: `${name}-1`, version: '1.0.0', interfaces: { CLI: name } });

/** Requests that share such an agent save their TLS handshakes. */
export const connectionPool = (): Agent => new Agent({ secureContext, keepAlive: true });

/** Without a pool, the request gets its own connection: one that Fastify has served never returns to the fast path. */
export async function open(url: string, token: string | null, method = 'GET', body?: unknown, more = {}, pool?: Agent) {
  const headers = {
    ...(token !== null && { authorization: `Bearer ${token}` }),
    ...(body !== undefined && { 'content-type': 'application/json' }),
    ...more,
  };
  const agent = pool ?? connectionPool();
  const sent = request(url, { method, headers, agent }).end(JSON.stringify(body));
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return pool ? response : response.once('close', () => agent.destroy());
}

export async function ask(...request: Parameters<typeof open>) {
  const response = await open(...request);
  const body = await text(response);
  return {
    status: response.statusCode,
    body: response.headers['content-type']?.includes('json') ? JSON.parse(body) : body,
  };
}

export function temporaryDirectory() {
  const path = mkdtempSync(join(tmpdir(), 'manifest-secured-'));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}

/** A real member with `--secure`, in this process. */
export async function startSecured(flags: Record<string, string> = {}) {
  const [restPort, grpcPort, peerPort] = (await freePorts(3)) as [number, number, number];
  const ports = { 'rest-port': `${restPort}`, 'grpc-port': `${grpcPort}`, 'peer-port': `${peerPort}` };
  const all = { secure: 'true', storage: 'memory', 'cluster-secret': clusterSecret, ...ports, ...flags };
  const lines: string[] = [];
  const logger = pino({ level: 'debug' }, { write: (line) => void lines.push(line) });
  const { member, stop } = await serveMember(readOptions({ flags: all, environment: {} }), logger);
  await waitFor(() => member.registry.catchUp().then(() => true as const), { what: 'a leader' });
  // The first healthy report opens the DNS port.
  await member.cluster.health();
  const url = `https://127.0.0.1:${restPort}`;
  return {
    url,
    restPort,
    peerPort,
    grpc: `127.0.0.1:${grpcPort}`,
    member,
    lines,
    stop,
    ask: (token: string | null, method: string, path: string, body?: unknown) => ask(url + path, token, method, body),
    async create(name: string, rights: object = {}): Promise<string> {
      return (await ask(`${url}/v1/tokens`, adminToken, 'POST', { name, ...rights })).body.token;
    },
    remove: (name: string) => ask(`${url}/v1/tokens/${name}`, adminToken, 'DELETE'),
  };
}

export type Secured = Awaited<ReturnType<typeof startSecured>>;
