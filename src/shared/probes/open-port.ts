import { connect } from 'node:net';
import type { Endpoint } from '../replicated/endpoints.ts';

/**
 * - `open`: the connection has stayed open, or the server has sent something.
 * - `refused`: nothing listens, or a firewall rejects this machine.
 * - `dropped`: the connection was accepted and closed without a byte, as by Docker's proxy while its container does not listen.
 * - `unknown`: any other failure, such as a timeout, which may only mean that this machine has no route.
 */
export type PortState = 'open' | 'refused' | 'dropped' | 'unknown';

export type PortTest = (endpoint: Endpoint, mayBeProxy?: boolean) => Promise<PortState>;

const connectTimeoutMs = 1_000;

/** A proxy normally closes the connection within milliseconds. The rest of this time is for a busy machine. */
const holdMs = 500;

const statesOfErrors: Readonly<Record<string, PortState>> = { ECONNREFUSED: 'refused', ECONNRESET: 'dropped' };

/**
 * Tests whether a program listens at a TCP port. It sends nothing, and never rejects.
 * @param mayBeProxy if false, the connection is not held, which would block a server that has only one thread
 */
export function testPort({ host, port }: Endpoint, mayBeProxy = true): Promise<PortState> {
  return new Promise<PortState>((resolve) => {
    const socket = connect({ host, port, timeout: connectTimeoutMs });
    const end = (state: PortState): void => {
      socket.destroy();
      resolve(state);
    };
    socket
      .once('connect', () => (mayBeProxy ? socket.setTimeout(holdMs) : end('open')))
      .once('data', () => end('open'))
      .once('end', () => end('dropped'))
      .on('error', ({ code = '' }: NodeJS.ErrnoException) => end(statesOfErrors[code] ?? 'unknown'))
      // After a pause of this process, timers run before a close that has already arrived is read.
      .once('timeout', () => setImmediate(end, socket.connecting ? 'unknown' : 'open'));
  }).catch(() => 'unknown');
}
