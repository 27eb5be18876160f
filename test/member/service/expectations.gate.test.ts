import { expect, onTestFinished, test } from 'vitest';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';

async function started() {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  await done(cluster.start());
  onTestFinished(() => done(cluster.stop()));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const at = (id: string) => cluster.member(id).registry;
  await done(at('a').register({ name: 'web', id: 'a', version: '1.0.0', interfaces: { CLI: 'x' } }));
  await clock.pass(2_100);
  return { clock, done, at };
}

test('expect ends a long poll of the catalog at another member, without a new revision', async () => {
  const { clock, done, at } = await started();
  const { revision } = await done(at('b').catalog());
  let polled: unknown;
  void at('b')
    .catalog({ services: ['web'] }, { longPoll: { after: revision, waitMs: 60_000 } })
    .then((result) => {
      polled = result;
    });
  await clock.pass(500);
  await done(at('a').expect({ name: 'web', count: 3 }));
  await clock.pass(1_000);
  expect(polled).toMatchObject({ revision, value: { services: [{ verdict: { serving: 1, served_before: 3 } }] } });
});
