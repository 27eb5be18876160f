/** Waits until a server accepts connections. */

import type { Server } from 'node:http';
import { accepts } from '../../shared/base/own-address.ts';
import { invalidParameter } from '../../shared/replicated/errors.ts';
import { sleep, systemFacilities } from '../calls/facilities.ts';
import { warn } from '../calls/warnings.ts';

const pollMs = 50;
const warnAfterMs = 10_000;

/** A server of `node:http`, `node:https`, `node:http2` or `node:net`. Projects for browsers lack the types of those modules. */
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
  throw invalidParameter('server', message);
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
