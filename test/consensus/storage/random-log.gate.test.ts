import { describe, expect, test } from 'vitest';
import type { RestoredState } from '../../../src/consensus/raft/types.ts';
import { isLongRun } from '../../long-run.ts';
import { seededRandom } from '../raft/harness/random.ts';
import { Lives } from './lives.ts';
import { LogModel } from './log-model.ts';
import { DiskWorld, type FilesWorld, SimulatedDiskWorld } from './worlds.ts';

/** One text compares quickly. An assertion on long arrays of bytes takes many times as long. */
function textOf({ entries, ...rest }: RestoredState): string {
  const texts = entries.map(({ index, term, kind, data }) => `${index}/${term} ${kind} ${Buffer.from(data)}`);
  return [JSON.stringify(rest), ...texts].join('\n');
}

/** Appends, replacements, snapshots, crashes and restarts in a random order, each restart held against a plain array. */
async function runSeed(seed: number, world: FilesWorld, changes: number): Promise<void> {
  const random = seededRandom(seed);
  const lives = new Lives(world);
  const model = new LogModel(random);
  let { storage } = await lives.begin();
  const history: string[] = [];
  for (let change = 0; change < changes; change++) {
    history.push(await model.change(storage));
    if (change < changes - 1 && random(4) > 0) continue;
    const life = random(2) === 0 ? await lives.reopen() : await lives.reopenAfterCrash();
    const isEqual = textOf(life.opened.restored) === textOf(model.restored);
    expect(isEqual, `seed ${seed}:\n${history.join('\n')}`).toBe(true);
    history.push('restart');
    ({ storage } = life);
  }
}

/** This works like `runSeed`, but each life ends at any moment, also within a write. */
async function runCrashes(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const lives = new Lives(new SimulatedDiskWorld(`${seed}`));
  const model = new LogModel(random);
  let { storage } = await lives.begin();
  for (let life = 0; life < 8; life++) {
    let isOver = false;
    const running = (async () => {
      while (!isOver) await model.change(storage);
    })();
    for (let turn = random(150); turn > 0; turn--) await new Promise((resolve) => setImmediate(resolve));
    isOver = true;
    // Nothing that the dead process began continues.
    const next = lives.reopenAfterCrash();
    const { opened, storage: again } = await Promise.race([next, running.then(() => next)]);
    const found = textOf(opened.restored);
    const state = model.possible.find((each) => textOf(each) === found);
    if (!state) expect.fail(`seed ${seed}, life ${life}: ${found.slice(0, 300)}`);
    model.continueFrom(state);
    storage = again;
  }
}

describe('a log that is changed at random', () => {
  test.each(Array.from({ length: isLongRun ? 10 : 3 }, (_, i) => i * 10))(
    'is the same after each restart: on a simulated disk, 10 seeds from %d on',
    async (first) => {
      for (let seed = first; seed < first + 10; seed++) await runSeed(seed, new SimulatedDiskWorld(`${seed}`), 60);
    },
  );

  test.each(isLongRun ? [1, 101] : [1])(
    'loses nothing in crashes at any moment: 100 seeds from %d on',
    async (first) => {
      for (let seed = first; seed < first + 100; seed++) await runCrashes(seed);
    },
  );

  test.each(Array.from({ length: isLongRun ? 4 : 1 }, (_, i) => 1_000 + i))(
    'is the same after each restart: on disk, seed %d',
    async (seed) => {
      const world = new DiskWorld();
      try {
        await runSeed(seed, world, 40);
      } finally {
        await world.destroy();
      }
    },
  );
});
