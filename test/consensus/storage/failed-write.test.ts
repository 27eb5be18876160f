import { expect, test } from 'vitest';
import { Lives } from './lives.ts';
import { append, entries, entry, hardState } from './samples.ts';
import { SimulatedDiskWorld } from './worlds.ts';

/** The next process can read a failed write, although the disk does not have it and a sync does not write it again. */
test('disk faults: a write that failed and is there after a restart is still there after a power failure', async () => {
  let found = 0;
  for (let seed = 0; seed < 200; seed++) {
    const world = new SimulatedDiskWorld(`${seed}`);
    const lives = new Lives(world);
    const first = await lives.begin();
    await first.storage.write(append(hardState(1), ...entries(1, 3)));
    world.failsWrites = true;
    await expect(first.storage.write(append(null, entry(4, 1, 'long'.repeat(300))))).rejects.toThrow('EIO');
    world.failsWrites = false;

    const second = await lives.reopenAfterCrash();
    const last = second.opened.restored.entries.length;
    if (last === 4) found++;
    // The member has told others of what it found. The next write is at another place on the disk.
    if (seed % 2 === 0) await second.storage.write(append(null, entry(last + 1)));
    const third = await lives.reopenAfterCrash();
    expect(third.opened.restored.entries, `seed ${seed}`).toHaveLength(seed % 2 === 0 ? last + 1 : last);
  }
  expect(found).toBeGreaterThan(5);
});
