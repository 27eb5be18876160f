import { expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import type { WatchEvent } from '../../../../src/shared/model/results.ts';
import type { WatchQuery } from '../../../../src/shared/model/service.ts';
import { useIdleClock } from '../../../client/idle-clock.ts';
import { patienceMs } from '../../../harness/wait-for.ts';
import { startWithRegions } from '../../../server/api/dns/region-member.ts';
import { useVirtualTime } from '../../../virtual-time.ts';

useVirtualTime();

useIdleClock();

async function start(query: WatchQuery) {
  const running = await startWithRegions();
  await running.copy('us', 'web', 'a', '10.0.0.1:80');
  await running.clock.advance(5_000);
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const events: WatchEvent[] = [];
  const watching = (async () => {
    for await (const event of running.member.registry.watch(query, { signal: end.signal })) events.push(event);
  })();
  watching.catch(() => {});
  /** The ages in each `synced` or `progress` event so far, by region. */
  const reports = () =>
    events.flatMap((event) =>
      event.type === 'synced' || event.type === 'progress'
        ? [Object.fromEntries((event.copy_ages ?? []).map(({ datacenter, age }) => [datacenter, age]))]
        : [],
    );
  await vi.waitUntil(() => reports().length > 0, patienceMs);
  return { ...running, events, reports };
}

test.each([
  [{ datacenter: '*', initial: true }, ['asia', 'us']],
  [{ datacenter: 'us' }, ['us']],
  [{ datacenter: 'us', from: 0 }, ['us']],
  [{ initial: true }, []],
])('the watch %j begins with the ages of the copies from %j', async (query, regions) => {
  const [first = {}] = (await start(query)).reports();
  expect(Object.keys(first).sort()).toEqual(regions);
  for (const age of Object.values(first)) expect(age).toBeGreaterThanOrEqual(3);
});

test('a watch that is never idle still reports how a copy grows old', async () => {
  const { clock, copy, events, reports } = await start({ datacenter: '*', initial: true, progress: 3 });
  for (const id of ['a', 'b', 'c', 'd']) {
    await clock.advance(1_000);
    await copy('asia', 'web', id, '10.2.0.1:80');
    await vi.waitUntil(() => events.some((event) => 'record' in event && event.record.id === `asia-${id}`), patienceMs);
  }
  const [first, second, third] = reports();
  expect([second?.asia, third]).toEqual([0, undefined]);
  expect(second?.us).toBeGreaterThan(first?.us ?? Number.NaN);
});

test('a watch reports the age of a new region together with its first instance', async () => {
  const { member, reports } = await start({ datacenter: '*', initial: true });
  const opening = { name: 'eu', kind: 'manifest', holder_id: 'the-follower-of-this-test', remote: true };
  const { lease_id } = await member.sources.open(opening);
  const put = [{ name: 'web', id: 'eu-a', version: '1.0.0', interfaces: { TCP: '10.3.0.1:80' } }];
  await member.sources.change({ name: 'eu', lease_id, in_sync: true, put });
  await vi.waitFor(() => expect(reports().at(-1)).toHaveProperty('eu', 0), patienceMs);
});

test('a view of the nearest region has the age of a copy as soon as it is ready', async () => {
  const { url } = await start({});
  const client = new ManifestClient(url);
  onTestFinished(() => client.close());
  const view = await client.follow({ datacenter: 'nearest' }).ready();
  expect(view.ageMs).toBe(0);
  expect(view.ageMsOf('web')).toBeGreaterThanOrEqual(3_000);
});
