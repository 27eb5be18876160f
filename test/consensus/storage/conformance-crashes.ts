import { describe, expect, it } from 'vitest';
import type { RestoredState } from '../../../src/consensus/raft/types.ts';
import type { Storage } from '../../../src/consensus/storage/storage.ts';
import type { Lives } from './lives.ts';
import { append, entries, hardState, snapshotAt, staged } from './samples.ts';

/** Writes, replacements of replacements, and snapshots. */
const steps: readonly ((storage: Storage) => Promise<unknown>)[] = [
  (s) => s.write(append(hardState(1, 'a', 0), ...entries(1, 4))),
  (s) => s.write(append(hardState(1, 'a', 3), ...entries(5, 10))),
  (s) => s.write(append(hardState(2, 'b', 3), ...entries(7, 8, 2))),
  (s) => s.write(append(hardState(3, null, 6), ...entries(8, 12, 3))),
  async (s) => s.commitSnapshot(await staged(s, snapshotAt(6), 'six', 1), 5),
  (s) => s.write(append(hardState(4, null, 7), ...entries(9, 10, 4))),
  async (s) => s.commitSnapshot(await staged(s, snapshotAt(8, 3), 'eight', 2), 8),
  (s) => s.write(append(hardState(5, null, 8), ...entries(9, 11, 5))),
  (s) => s.write(append(hardState(6, 'c', 10), ...entries(11, 13, 6))),
];

/** Term, commit index, where the log starts, and the terms of its entries: at first, and after each step. */
const summaries = [
  '0, 0, after 0: ',
  '1, 0, after 0: 1111',
  '1, 3, after 0: 1111111111',
  '2, 3, after 0: 11111122',
  '3, 6, after 0: 111111233333',
  '3, 6, after 5: 1233333',
  '4, 7, after 5: 12344',
  '4, 7, after 8: 44',
  '5, 8, after 8: 555',
  '6, 10, after 8: 55666',
];

function summary({ hardState: { term, commitIndex }, logStart, entries: found }: RestoredState): string {
  return `${term}, ${commitIndex}, after ${logStart.index}: ${found.map((each) => each.term).join('')}`;
}

export function describeCrashes(lives: () => Lives): void {
  describe('a crash between any two writes', () => {
    it('leaves all that was completed before, and the member can continue', async () => {
      for (let stopAt = 0; ; stopAt++) {
        const { storage, files } = await lives().begin();
        for (let passed = 0; passed < stopAt; passed++) files.gate().open();
        const stop = files.gate();
        let finished = 0;
        const running = (async () => {
          for (const step of steps) {
            await step(storage);
            finished++;
          }
        })();
        const isStopped = await Promise.race([stop.reached.then(() => true), running.then(() => false)]);
        if (!isStopped) {
          expect(stopAt).toBeGreaterThan(15);
          return;
        }
        const life = await lives().reopenAfterCrash();
        const found = summaries.indexOf(summary(life.opened.restored));
        // A new term or vote is written twice. After the first time, the step is complete but not acknowledged.
        expect([finished, finished + 1]).toContain(found);
        for (const step of steps.slice(found)) await step(life.storage);
        expect(summary((await lives().reopenAfterCrash()).opened.restored)).toBe(summaries.at(-1));
        await lives().close();
        lives().world.replace(new Map());
      }
    });
  });
}
