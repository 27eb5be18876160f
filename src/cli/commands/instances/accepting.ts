import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { Address } from '../../../consensus/transport/address.ts';

const pauseMs = 100;
const connectTimeoutMs = 1_000;

/** Resolves when a program accepts connections at this address, and rejects when `signal` is aborted. */
export async function accepting(address: Address, signal: AbortSignal): Promise<void> {
  while (!(await accepts(address))) await delay(pauseMs, undefined, { signal });
  signal.throwIfAborted();
}

export function accepts({ host, port }: Address): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectTimeoutMs });
    const end = (isAccepted: boolean) => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.once('connect', () => end(true));
    socket.once('error', () => end(false));
    socket.once('timeout', () => end(false));
  });
}
