import { setImmediate } from 'node:timers';

/** A burst is limited to this many writes, because the scheduler does not count their time. */
const maxWrites = 64;

const writes: (() => void)[] = [];

/**
 * Queues a socket write, to run together with the other writes of this iteration of the event loop. Consecutive writes are
 * faster, because the kernel's code stays in the CPU cache and the reading processes stay awake.
 */
export function inBurst(write: () => void): void {
  if (writes.push(write) === maxWrites) endBurst();
  else if (writes.length === 1) setImmediate(endBurst);
}

export function endBurst(): void {
  for (const write of writes.splice(0)) write();
}
