import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished, vi } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { fetchByName, ManifestClient } from '../../../src/client/index.ts';
import type { CallReport } from '../../../src/shared/model/causes/call-reports.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { patienceMs } from '../../harness/wait-for.ts';

export type Handler = (response: ServerResponse, request: IncomingMessage) => unknown;

export async function listening(handler: Handler | 'closed', seen: object[] = [], id = '') {
  const server = createServer(async (request, response) => {
    seen.push({ id, url: request.url, body: await text(request), type: request.headers['content-type'] });
    if (handler !== 'closed') handler(response, request);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const close = () => void server.close().closeAllConnections();
  if (handler === 'closed') close();
  onTestFinished(close);
  return url;
}

/** Registers two instances. A caller in the zone `first` begins with the instance that has the given handler. */
export async function billing(first: Handler | 'closed') {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url, { timeoutMs: patienceMs });
  onTestFinished(() => {
    client.close();
    return registry.close();
  });
  const seen: object[] = [];
  const add = async (id: string, handler: Handler | 'closed', more = {}) => {
    const interfaces = { REST: await listening(handler, seen, id) };
    await client.register({ name: 'billing', id, version: '1.0.0', interfaces, metadata: { zone: id }, ...more });
  };
  await add('first', first);
  await add('second', (response) => response.end('second'), { version: '2.0.0' });
  return { registry, client, add, seen, call: fetchByName(client, { zone: 'first' }) };
}

export const post = { method: 'POST', body: '{}', headers: { 'content-type': 'application/json' } };
export const textOf = async (response: Promise<Response>) => (await response).text();

/** Returns a client whose timers for reports run only in `reports`. */
export function reportingClient(url: string) {
  const due = new Set<() => void>();
  const after = (delayMs: number, callback: () => void) => {
    if (delayMs !== 10_000) return systemFacilities.after(delayMs, callback);
    due.add(callback);
    return () => void due.delete(callback);
  };
  const client = new ManifestClient(url, { timeoutMs: 61_000, environment: { ...systemFacilities, after } });
  onTestFinished(() => client.close());
  const sent = vi.spyOn(client.calls, 'reportCalls');
  const reports = async () => {
    for (const callback of [...due]) callback();
    await Promise.all(sent.mock.results.map(({ value }) => value));
    return sent.mock.calls.map(([report]) => report as CallReport);
  };
  return { client, reports };
}

/** Gives the instance `first` another address or more metadata. */
export function replaceFirst(client: ManifestClient, REST: string, metadata = {}) {
  return client.register({
    name: 'billing',
    id: 'first',
    version: '1.0.0',
    interfaces: { REST },
    metadata: { zone: 'first', ...metadata },
  });
}

/** Starts any server until the end of the test. */
export async function addressOf(server: Server, scheme = 'http'): Promise<string> {
  const sockets: Socket[] = [];
  await once(server.on('connection', (socket) => sockets.push(socket)).listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
