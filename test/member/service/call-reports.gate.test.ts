import { expect, onTestFinished, test } from 'vitest';
import type { LocalRegistry } from '../../../src/member/service/local-registry.ts';
import { isAlarming, reportEveryMs } from '../../../src/shared/model/causes/call-reports.ts';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';

test('reports at two members raise the alarm at all three, and a member without a leader still takes reports', async () => {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  await done(cluster.start());
  onTestFinished(() => done(cluster.stop()));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const at = (id: string) => cluster.member(id).registry as LocalRegistry;
  const key = { name: 'web', id: 'a' };
  const { lease_id } = await done(at('a').register({ ...key, version: '1.0.0', interfaces: { CLI: 'x' } }));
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

  await done(cluster.stop('a', 'b'));
  await clock.pass(reportEveryMs);
  await report('c', 0);
  expect(alarms('c')).toBe(false);
});
