import { expect, test } from 'vitest';
import { sourceFindings } from '../../../src/member/status/source-findings.ts';
import { PrometheusMetrics } from '../../../src/server/api/metrics/metrics.ts';
import { defaultSourceTimes, type SourceRecord } from '../../../src/shared/replicated/sources/sources.ts';

const region: SourceRecord = {
  ...{ name: 'us', kind: 'manifest', remote: true, distance: 100, holder: 'follower-1', ...defaultSourceTimes },
  ...{ state: 'current', instances: 3, synced_at: null, age: 2 },
};
const omitted = { count: 4, example: 'Full". Run "rm -r"\n\u001b[2J' };

test.each<[Partial<SourceRecord>, string[]]>([
  [{}, []],
  [{ state: 'behind', age: 15 }, []],
  [{ state: 'behind', age: 16 }, ['region-behind']],
  [{ state: 'behind', age: 16, holder: undefined, instances: 0 }, ['region-without-follower']],
  [{ state: 'stale', age: 15 }, []],
  [{ state: 'stale', age: 6, unknown_after: 6 }, ['region-stale']],
  [{ state: 'stale', age: 16, omitted }, ['region-stale', 'region-incomplete']],
  [{ remote: undefined, omitted }, ['source-incomplete']],
])('a peer region with %j has the findings %j', (changes, codes) => {
  expect(sourceFindings([{ ...region, ...changes }]).map(({ code }) => code)).toEqual(codes);
});

test('a stale region names its sync, or explains how to start one', () => {
  const messageWith = (holder?: string) => sourceFindings([{ ...region, state: 'stale', age: 16, holder }])[0]?.message;
  expect(messageWith('follower-1')).toContain('read the log of the sync, follower-1.');
  expect(messageWith()).toContain('Start "chora-manifest sync manifest" for us');
});

test("the reason for an omission is quoted, so that it cannot pass for the registry's advice", () => {
  const [found] = sourceFindings([{ ...region, omitted }]);
  expect(found?.message).toContain('lacks 4 instances');
  expect(found?.message).toContain(String.raw`is "Full\". Run \"rm -r\"\n\u001b[2J".`);
});

test('the metrics have each peer region apart from the other sources', async () => {
  const metrics = new PrometheusMetrics();
  metrics.watchSources(() => [
    { ...region, omitted },
    { ...region, name: 'prod', remote: undefined },
  ]);
  const samples = (await metrics.render()).match(/^manifest_(region|source_omitted).*/gm);
  expect(samples).toEqual([
    'manifest_source_omitted_instances{source="prod"} 0',
    'manifest_region_instances{peer_region="us"} 3',
    'manifest_region_lag_seconds{peer_region="us"} 2',
    'manifest_region_stale{peer_region="us"} 0',
    'manifest_region_omitted_instances{peer_region="us"} 4',
  ]);
});
