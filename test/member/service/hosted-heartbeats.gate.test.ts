import { expect, onTestFinished, test } from 'vitest';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';

test('a heartbeat that waits for the first leader after a restart asks the agent for its results', async () => {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  await done(cluster.start());
  onTestFinished(() => done(cluster.stop()));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const node = { name: 'db-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };
  const check = {
    id: 'pg',
    name: 'pg',
    notes: '',
    kind: 'tcp',
    status: 'passing',
    output: '',
    of_node: false,
  } as const;
  const hosted = toHostedRegistration({ node, service: { Name: 'pg' }, checks: [check] });
  await done(cluster.member('a').registry.compat.registerHosted(hosted, {}));
  const renew = () => cluster.member('a').registry.heartbeats([{ name: 'pg', id: hosted.body.id }]);
  expect((await done(renew())).failed).toEqual([]);
  await done(cluster.stop());

  await done(cluster.start('a'));
  const waiting = renew();
  await done(cluster.start('b', 'c'));
  expect((await done(waiting)).failed).toMatchObject([{ error: 'service_not_found' }]);
});
