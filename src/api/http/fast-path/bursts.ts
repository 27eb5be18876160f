import { setImmediate } from 'node:timers';

/** Their time does not count in a turn of the scheduler. */
const mostWrites = 64;

const writes: (() => void)[] = [];

/**
 * Writes a response together with the others of this turn. In a row, they find the kernel's code in the processor's cache, and
 * their readers awake.
 */
export function inBurst(write: () => void): void {
  if (writes.push(write) === mostWrites) endBurst();
  else if (writes.length === 1) setImmediate(endBurst);
}

export function endBurst(): void {
  for (const write of writes.splice(0)) write();
}
