import { createSocket } from 'node:dgram';
import { connect, isIPv6 } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { Address } from '../../../consensus/transport/address.ts';

export const pauseMs = 100;
const connectTimeoutMs = 1_000;

/** A machine reports a closed UDP port of its own within this time. */
const datagramMs = 200;

/** A connection has `failed` if no machine has responded. */
export type ConnectResult = 'accepted' | 'refused' | 'failed';

/** Resolves when a program accepts connections at this address, and rejects when `signal` is aborted. */
export async function accepting(address: Address, signal: AbortSignal): Promise<void> {
  while (!(await accepts(address))) await delay(pauseMs, undefined, { signal });
  signal.throwIfAborted();
}

export async function accepts(address: Address): Promise<boolean> {
  return (await tryConnection(address)) === 'accepted';
}

export function tryConnection({ host, port }: Address): Promise<ConnectResult> {
  const socket = connect({ host, port, timeout: connectTimeoutMs });
  return new Promise<ConnectResult>((resolve) => {
    socket.once('connect', () => resolve('accepted'));
    socket.once('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED' ? 'refused' : 'failed'));
    socket.once('timeout', () => resolve('failed'));
  }).finally(() => socket.destroy());
}

/** Returns whether a UDP port of this machine is open. Only a closed port refuses an empty datagram. */
export function takesDatagrams({ host, port }: Address): Promise<boolean> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  return new Promise<boolean>((resolve) => {
    socket.on('error', () => resolve(false));
    // A timer can fire before the refusal is read, so the result waits for one more round of the event loop.
    const awaitRefusal = () => setTimeout(() => setImmediate(resolve, true), datagramMs);
    socket.on('connect', () => socket.send('', (error) => (error ? resolve(false) : awaitRefusal())));
    socket.connect(port, host);
  }).finally(() => socket.close());
}
