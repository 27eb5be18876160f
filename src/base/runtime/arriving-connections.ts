import { subscribe } from 'node:diagnostics_channel';
import { setImmediate } from 'node:timers';

/** How long work waits for connections that arrive. */
const acceptingMs = 20;

let isConnectionArriving = false;

subscribe('net.server.socket', () => {
  if (isConnectionArriving) return;
  isConnectionArriving = true;
  setImmediate(() => {
    isConnectionArriving = false;
  });
});

/**
 * Lets connections arrive before a slice of long work. Node accepts only one in each turn of the event loop, and long work makes turns
 * longer: one host with 100 new connections a second could keep out all others.
 */
export function afterConnections(work: () => void, untilMs = performance.now() + acceptingMs): void {
  if (isConnectionArriving && performance.now() < untilMs) setImmediate(() => afterConnections(work, untilMs));
  else work();
}
