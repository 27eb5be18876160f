import { beforeEach, expect, test } from 'vitest';
import { Incidents } from '../../../harness/incidents.ts';

let world: Incidents;
beforeEach(() => {
  world = new Incidents();
  for (const id of ['a', 'b', 'c']) world.start(`feed/${id}`);
  world.wait(3_700);
});

test('a process that misses its heartbeats again and again has neither crashed nor restarted', async () => {
  world.start('billing');
  for (let round = 0; round < 4; round++) {
    world.beat('billing');
    world.wait(40, 'billing');
    world.lapse('billing');
  }
  const { summary } = await world.why('billing');
  expect(summary).toContain('A series of failures began');
  expect(summary).not.toMatch(/crash|restart/);
});

test('three recorded crashes are a crash loop', async () => {
  for (let round = 0; round < 3; round++) {
    world.start('billing');
    world.wait(40);
    world.crash('billing');
  }
  expect((await world.why('billing')).summary).toContain('A crash loop began');
});

test.each([
  [['10.0.0.1', '10.0.0.2'], /and deregistered\.$/],
  [['10.0.0.1', '10.0.0.1'], /and deregistered by 10\.0\.0\.1\.$/],
])('equal stops from %j make one fact, which names only a common sender', async (actors, ending) => {
  for (const [at, id] of ['a', 'b'].entries())
    world.apply({
      type: 'deregister',
      name: 'feed',
      id,
      leaseId: null,
      reason: 'stopped by SIGTERM',
      actor: actors[at] ?? '',
    });
  expect((await world.why('feed')).current_facts).toMatchObject([
    { seen: 'stop', instances: ['a', 'b'], text: expect.stringMatching(ending) },
  ]);
});

const failures: Record<string, (id: string) => void> = {
  crash: (id) => world.crash(id),
  check: (id) => world.report(id, 'critical', 'refused'),
  silence: (id) => {
    world.wait(40, id);
    world.lapse(id);
  },
};
const kinds = Object.keys(failures);

test.each(kinds.flatMap((earlier) => kinds.flatMap((later) => (later === earlier ? [] : [[earlier, later]]))))(
  'a %s that has ended is stated with its end beside a later %s',
  async (earlier = '', later = '') => {
    const start = (id: string, kind: string) => {
      world.start(id, { hasCheck: kind === 'check' });
      if (kind === 'check') world.report(id, 'passing');
    };
    start('web/a', earlier);
    start('web/b', later);
    world.wait(900);
    failures[earlier]?.('web/a');
    world.wait(10, ...(earlier === 'crash' ? [] : ['web/a']));
    const endedAt = world.now.replace(/\.\d+Z$/, 'Z');
    start('web/a', earlier);
    world.wait(30);
    failures[later]?.('web/b');
    const { current_facts = [] } = await world.why('web');
    const withEnd = current_facts.filter(({ text }) => text.endsWith(` ended at ${endedAt}.`));
    expect(withEnd.map(({ instances }) => instances)).toEqual([['a']]);
  },
);
