import { expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { live } from './live.ts';

// The alarm of each instance comes and goes by chance. Two restarts and the callers' 25 s between them take at most 51 s.
const timings = [55, 67].flatMap((share) => [84, 104, 114, 124].map((second) => ({ share, second })));

test.each(timings)(
  'a good release that begins at $second s does not wait for an old alarm on $share % of the calls',
  async ({ share, second }) => {
    const story = await live(
      `fleet members=1 hosts=4 witnesses=desk
service shop health=probes on=h1 calls=pay declares=yes
service pay health=heartbeats on=h3,h4 min_up=1 uses=provider
47s bad-url h1 to=pay share=${share}
${second}s roll-out pay h3,h4 wait=55
${second + 56}s end`,
      [3],
    );
    expect(story.breaches, story.text).toEqual([]);
    expect([...story.rollouts.values()]).toEqual([true]);
  },
  timeLimit(300_000),
);
