import { afterEach, beforeEach, describe } from 'vitest';
import { describeCrashes } from './conformance-crashes.ts';
import { describeDamage } from './conformance-damage.ts';
import { describeFailures } from './conformance-failures.ts';
import { describeLog } from './conformance-log.ts';
import { describeSnapshots } from './conformance-snapshots.ts';
import { Lives } from './lives.ts';
import type { FilesWorld } from './worlds.ts';

/** What storage has to do on every kind of files. @param makeWorld makes an empty data directory for each test */
export function describeStorage(name: string, makeWorld: () => FilesWorld): void {
  describe(name, () => {
    let lives: Lives;
    beforeEach(() => {
      lives = new Lives(makeWorld());
    });
    afterEach(() => lives.world.destroy());

    describeLog(() => lives);
    describeSnapshots(() => lives);
    describeCrashes(() => lives);
    describeDamage(() => lives);
    describeFailures(() => lives);
  });
}
