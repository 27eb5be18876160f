/** Waits until a server accepts connections, and stops it without cutting off a request. */

import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { RegistryError } from '../../model/errors.ts';
import { sleep, systemFacilities } from '../calls/facilities.ts';
import { warn } from '../calls/warnings.ts';

const pollMs = 50;
const warnAfterMs = 10_000;

/** A server of `node:http`, `node:https` or `node:net`. Projects for browsers lack the types of those modules. */
export interface NodeServer {
  readonly listening: boolean;
  address(): { readonly address: string; readonly port: number } | string | null;
  close(closed?: () => void): unknown;
}

/** An application that owns its server, as in Fastify. */
export interface ServerOwner {
  readonly server: NodeServer;
  close(): PromiseLike<unknown>;
}

export const serverOf = (given: NodeServer | ServerOwner): NodeServer => ('server' in given ? given.server : given);

export async function boundAddress(
  server: NodeServer,
  signal: AbortSignal,
): Promise<{ address: string; port: number }> {
  if (!server.listening) {
    const listening = process.getBuiltinModule('node:events').once(server as Server, 'listening', { signal });
    await listening.finally(warnLater('its server does not listen. Call listen before you await serve'));
  }
  const address = server.address();
  if (address && typeof address === 'object') return address;
  const message = 'Other machines cannot reach a Unix socket. Let the server listen on a TCP port.';
  throw new RegistryError('invalid_parameter', message, { field: 'server' });
}

export async function waitForPort(host: string, port: number, signal: AbortSignal): Promise<void> {
  // Behind NAT, a machine may be unable to reach its own public address.
  const hosts = process.env.MANIFEST_ADDRESS ? ['127.0.0.1', host] : [host];
  const cancel = warnLater(`port ${port} of ${host} accepts no connections. Let the server listen on all interfaces`);
  try {
    for (;;) {
      signal.throwIfAborted();
      for (const each of hosts) if (await accepts(each, port)) return;
      await sleep(systemFacilities, pollMs, signal);
    }
  } finally {
    cancel();
  }
}

function warnLater(cause: string): () => void {
  const text = `The service is not registered yet, because ${cause}.`;
  return systemFacilities.after(warnAfterMs, () => warn(text, 'ManifestRegistrationWarning'));
}

function accepts(host: string, port: number): Promise<boolean> {
  const socket = process.getBuiltinModule('node:net').connect({ host, port, timeout: 1_000 });
  return new Promise<boolean>((resolve) => {
    for (const event of ['connect', 'error', 'timeout']) socket.on(event, () => resolve(event === 'connect'));
  }).finally(() => socket.destroy());
}

/** Tells callers not to reuse their connections, so that no request is on its way when the server closes one. */
export function endKeepAlive(server: NodeServer): void {
  (server as Server).prependListener('request', (request, response) => {
    if (request.httpVersionMajor === 1) response.setHeader('connection', 'close');
  });
}

const connections = new WeakMap<object, Set<Socket>>();

/** Node.js does not count a connection as idle before its first request, so `closeServer` must end such connections. */
export function trackConnections(server: NodeServer): void {
  if (!('closeIdleConnections' in server) || connections.has(server)) return;
  const open = new Set<Socket>();
  connections.set(server, open);
  (server as Server).on('connection', (socket) => open.add(socket.once('close', () => open.delete(socket))));
}

/** Resolves when the open requests have ended. Aborting `cutOff` ends them at once. */
export async function closeServer(given: NodeServer | ServerOwner, cutOff: AbortSignal): Promise<void> {
  const server = serverOf(given) as Partial<Server>;
  // `close` ends only the connections that are idle at that moment.
  const sweep = setInterval(() => {
    server.closeIdleConnections?.();
    for (const socket of connections.get(server) ?? []) if (socket.bytesRead === 0) socket.destroy();
  }, pollMs).unref();
  cutOff.addEventListener('abort', () => server.closeAllConnections?.());
  try {
    await ('server' in given ? given.close() : new Promise<void>((resolve) => given.close(() => resolve())));
  } finally {
    clearInterval(sweep);
  }
}
