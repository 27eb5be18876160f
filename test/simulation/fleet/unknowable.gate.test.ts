import { expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { live } from './live.ts';

/** Each of these days gives the registry the same events as another day, whose reports are right. */
const days = {
  'a release that never registers looks like the end of a job': `
    service web health=heartbeats on=h1,h2
    30s deploy web h1,h2 start=never every=0
    35s kill web h1 for=5
    61s end`,
  'a scale-in before a boot looks like a process that the reboot has lost': `
    service db health=heartbeats on=h1,h2,h3
    service web health=agent on=h3
    30s remove db h1,h3
    35s power-off h3 for=10
    61s end`,
  'a release beside an added instance that keeps crashing looks like its repair': `
    service web health=heartbeats ids=new on=h1,h2
    30s deploy web h1 start=23 every=0
    31s add web h3 lives=3
    61s end`,
  'a pod that returns beside a failure looks like its repair, even if it is stopped again': `
    service db health=pods on=h1,h2,h3
    30s stop db h3 for=15
    40s power-off h2
    55s stop db h3 for=30
    61s end`,
};

test.each(Object.entries(days))(
  'the judges accept that %s',
  async (_, day) => {
    const story = await live(`fleet members=1 hosts=3${day.replaceAll(/\n +/g, '\n')}`, [4], false);
    expect(story.breaches, story.text).toEqual([]);
  },
  timeLimit(60_000),
);
