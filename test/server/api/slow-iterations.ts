import { expect, onTestFinished, vi } from 'vitest';
import { type Lane, processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';

/**
 * Makes each look at the clock take 10 ms, so that a turn of the event loop has time for one request.
 * @param turn called in each turn
 * @returns a function that ends it
 */
export function slowIterations(turn: () => void): () => void {
  let counting: NodeJS.Immediate;
  const count = () => {
    turn();
    counting = setImmediate(count);
  };
  count();
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 10));
  const end = () => {
    clearImmediate(counting);
    clock.mockRestore();
  };
  // This holds even if the test fails before it calls it.
  onTestFinished(end);
  return end;
}

/** Work in this lane of the process gets no turn until `end`. */
export function holdLane(lane: Lane) {
  const held: (() => void)[] = [];
  const [isFree, later] = [
    processScheduler.isFree.bind(processScheduler),
    processScheduler.later.bind(processScheduler),
  ];
  const spies = [
    vi.spyOn(processScheduler, 'isFree').mockImplementation((each) => each !== lane && isFree(each)),
    vi.spyOn(processScheduler, 'later').mockImplementation((...work) => {
      if (work[0] === lane) held.push(() => later(...work));
      else later(...work);
    }),
  ];
  const end = () => {
    for (const spy of spies) spy.mockRestore();
    for (const queue of held.splice(0)) queue();
  };
  onTestFinished(end);
  return { end, waiting: (count: number) => expect.poll(() => held.length).toBe(count) };
}
