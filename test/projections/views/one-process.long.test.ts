import { expect, test } from 'vitest';
import { Incidents } from '../../harness/incidents.ts';
import { atAgent, register } from '../../state/registry/growth/instances.ts';

/** Returns the least CPU time of `why` for a process that has taken a new id so many times. */
async function costOfWhy(ids: number, seconds: number): Promise<number> {
  const stage = new Incidents();
  for (let serial = 0; serial < ids; serial++) {
    stage.pass(seconds * 1_000);
    stage.apply(register(atAgent({ name: 'web', id: `id-${serial}`, host: 1 })));
  }
  let least = Number.POSITIVE_INFINITY;
  for (let round = 0; round < 4; round++) {
    const before = process.threadCpuUsage();
    await stage.why('web');
    const { user, system } = process.threadCpuUsage(before);
    least = Math.min(least, user + system);
  }
  return least;
}

// Linear work shows as the factor 10, and quadratic work as 100.
test.each([1, 70])(
  'why is linear in the ids of a process that restarts every %i s',
  { timeout: 600_000 },
  async (seconds) => {
    expect(await costOfWhy(1_000, seconds)).toBeLessThan(35 * (await costOfWhy(100, seconds)));
  },
);
