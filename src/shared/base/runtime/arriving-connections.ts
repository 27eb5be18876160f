import { subscribe } from 'node:diagnostics_channel';
import { setImmediate } from 'node:timers';

/** The longest time for which long work is postponed so that new connections can be accepted. */
const acceptingMs = 20;

let isConnectionArriving = false;
let accepted = 0;

subscribe('net.server.socket', () => {
  accepted++;
  if (isConnectionArriving) return;
  isConnectionArriving = true;
  setImmediate(() => {
    isConnectionArriving = false;
  });
});

/** Returns how many connections this process has accepted. While the number grows in each iteration, further connections may wait. */
export function acceptedConnections(): number {
  return accepted;
}

/**
 * Runs `work` after the waiting connections have been accepted. Node accepts only one connection in each iteration of the
 * event loop, and long work makes the iterations longer. Without this wait, one host with 100 new connections a second could
 * lock out all other clients.
 */
export function afterConnections(work: () => void, untilMs = performance.now() + acceptingMs): void {
  if (isConnectionArriving && performance.now() < untilMs) setImmediate(() => afterConnections(work, untilMs));
  else work();
}
