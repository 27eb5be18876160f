/** A safe restart counts only the time in which somebody has observed the new process. */

import { expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { checkPace } from './bounds.ts';
import { live } from './live.ts';

const limitMs = timeLimit(60_000);

/** Returns the second in which the restart of the first host succeeds. Its command runs at 35 s. */
async function findSuccess(health: string, release: string, event: string): Promise<number | undefined> {
  const members = event.includes('kill-members') ? 3 : 1;
  const fleet = `fleet members=${members} hosts=2\nservice web health=${health} on=h1,h2 min_up=1`;
  const { text } = await live(`${fleet}\n30s roll-out web h1 ${release}\n${event}\n70s end`, [3], false);
  expect(text).toMatch(/^35s +the restart of web on h1 runs its command/m);
  const [, second] = /^(\d+)s +the restart of web on h1 has succeeded/m.exec(text) ?? [];
  return second === undefined ? undefined : Number(second);
}

test.each([
  ['its agent dies', '40s kill-agent h1 for=10', 50],
  ['its agent restarts within a second', '41s kill-agent h1 for=1', 42],
  ['its agent hangs', '40s hang-agent h1 for=8', 48],
  ['its host is cut off', '40s cut h1 for=10', 50],
  ['the registry restarts', '40s kill-members 3 for=3', 43],
])(
  'a good release finishes its restart if %s, after a whole probe',
  async (_, event, backSecond) => {
    const second = await findSuccess('agent', 'start=0', event);
    expect(second).toBeGreaterThanOrEqual(backSecond + checkPace.interval + checkPace.timeout);
  },
  limitMs,
);

test.each([
  ['its agent dies', 'agent', 'start=0 lives=2', '38s kill-agent h1 for=60'],
  ['its agent restarts', 'agent', 'start=0 lives=2', '36s kill-agent h1 for=10'],
  ['its agent hangs', 'agent', 'start=0 lives=2', '39s hang-agent h1 for=4'],
  ['its host is cut off', 'agent', 'start=0 lives=2', '38s cut h1 for=10'],
  ['the registry loses its majority', 'probes', 'start=0 lives=2', '40s kill-members 2 for=3'],
  ['the sync of its source hangs', 'pods', 'start=never', '33s hang-sync for=60'],
])(
  'a bad release does not pass its proof if %s',
  async (_, health, release, event) => {
    expect(await findSuccess(health, release, event)).toBeUndefined();
  },
  limitMs,
);
