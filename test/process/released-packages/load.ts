import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';

export const until = (what: string, look: () => Promise<boolean> | boolean) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 90_000, everyMs: 200, what });

/** Repeats `step` until `stop`. `rounds` waits for three more steps. Both fail if a step has failed. */
export function repeat(what: string, everyMs: number, step: (count: number) => Promise<unknown>) {
  let count = 0;
  let isStopped = false;
  const running = (async () => {
    for (; !isStopped; await sleep(everyMs)) await step(count++);
    return count;
  })();
  running.catch(() => {});
  const stop = () => {
    isStopped = true;
    return running;
  };
  onTestFinished(() => void stop());
  const rounds = () => {
    const wanted = count + 3;
    return Promise.race([running, until(what, () => isStopped || count >= wanted)]);
  };
  return { stop, rounds };
}
