import { expect, onTestFinished, test } from 'vitest';
import type { LocalRegistry } from '../../../src/member/service/local-registry.ts';
import { isAlarming, reportEveryMs } from '../../../src/shared/model/causes/call-reports.ts';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';

/** Starts three members, and raises an alarm about `web` with reports at two of them. */
async function startWithAlarm() {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  await done(cluster.start());
  onTestFinished(() => done(cluster.stop()));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const at = (id: string) => cluster.member(id).registry as LocalRegistry;
  const key = { name: 'web', id: 'a' };
  const { lease_id } = await done(
    at('a').register({ ...key, version: '1.0.0', interfaces: { CLI: 'x' }, permanent: true }),
  );
  const report = (id: string, failures: number) =>
    at(id).reportCalls({
      caller: { name: 'shop', id: 's' },
      instances: [{ ...key, lease_id, calls: 9, failures, failure: '503' }],
    });
  const alarms = (id: string) =>
    at(id)
      .callReports.about('web')
      .some((each) => isAlarming(each, clock.wallMs()));

  await report('a', 9);
  await clock.pass(reportEveryMs);
  await report('b', 9);
  await clock.until(() => ['a', 'b', 'c'].every(alarms), 'the alarm', 2_000);
  return { clock, cluster, done, at, report, alarms };
}

test('reports at two members raise the alarm at all three, and a member without a leader still takes reports', async () => {
  const { clock, cluster, done, report, alarms } = await startWithAlarm();
  await done(cluster.stop('a', 'b'));
  await clock.pass(reportEveryMs);
  await report('c', 0);
  expect(alarms('c')).toBe(false);
});

test('a restarted member gives the same verdict as the others, but its explanation omits an ended alarm', async () => {
  const { clock, cluster, done, at, report } = await startWithAlarm();
  await clock.pass(reportEveryMs);
  await report('a', 0);
  await clock.pass(reportEveryMs);
  await done(cluster.stop('c'));
  await done(cluster.start('c'));

  const why = async (id: string) => (await done(at(id).why({ service: 'web' }))).value;
  const [running, restarted] = [await why('a'), await why('c')];
  expect(running.verdict).toMatchObject({ state: 'up' });
  expect(restarted.verdict).toEqual(running.verdict);
  expect(JSON.stringify(running)).toContain('shop');
  expect(JSON.stringify(restarted)).not.toContain('shop');
});
