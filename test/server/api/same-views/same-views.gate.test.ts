/** After any write through any interface, all interfaces show the address, tags, metadata, weight and status of the model. */

import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { isLongRun } from '../../../long-run.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startInterfaces } from './interfaces.ts';
import { normalized } from './model.ts';
import { reads } from './reads.ts';
import { RandomWrites } from './writes.ts';

useVirtualTime();

const seeds = Array.from({ length: isLongRun ? 8 : 2 }, (_, position) => position + 1);

test.each(seeds)(
  'all interfaces agree with the model after each write of seed %i',
  async (seed) => {
    const apis = await startInterfaces();
    const writes = new RandomWrites(apis, new SeededRandom(seed));
    const history: string[] = [];
    for (let step = 0; step < 100; step++) {
      const before = await apis.consul('GET', 'health/service/web');
      history.push(await writes.next());
      for (const [name, { read, expected }] of Object.entries(reads)) {
        const message = `${name} after\n${history.slice(-10).join('\n')}\n`;
        expect(normalized(await read(apis)), message).toEqual(normalized(expected(writes.instances)));
      }
      const after = await apis.consul('GET', 'health/service/web');
      const [earlier = 0, later] = [before, after].map(({ headers }) => Number(headers['x-consul-index']));
      // A blocking query returns only for a greater index.
      if (!isDeepStrictEqual(before.body, after.body)) expect(later, history.at(-1)).toBeGreaterThan(earlier);
    }
  },
  60_000,
);
