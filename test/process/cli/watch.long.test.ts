import { afterEach, expect, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { openEvents, type SentEvent } from '../../harness/event-source.ts';
import { call } from '../../harness/rest.ts';
import { registerKept } from './kept-service.ts';

let cluster: Cluster | undefined;
const ends: AbortController[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) end.abort();
  await cluster?.stop();
  cluster = undefined;
});

test('after a restart of all members and a snapshot, a watch resumes from the changes on disk', async () => {
  // All entries are kept, so that no member needs a snapshot of the leader: it would have to copy the history first.
  cluster = await Cluster.start({ env: { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '200' } });
  const { urls } = cluster;
  await registerKept(urls, 0, 300);
  const before = Number((await call(urls[0] ?? '', 'GET', '/v1/services')).headers['x-manifest-index']);
  for (const i of [0, 1, 2]) await cluster.kill(i, i === 0 ? 'SIGTERM' : 'SIGKILL');
  for (const i of [0, 1, 2]) cluster.startMember(i);
  await cluster.ready();

  const collect = async (url: string, until: (event: SentEvent) => boolean): Promise<SentEvent[]> => {
    const end = new AbortController();
    ends.push(end);
    const stream = await openEvents(url, end.signal);
    const events: SentEvent[] = [];
    for await (const event of stream.events) {
      events.push(event);
      if (until(event)) break;
    }
    end.abort();
    return events;
  };
  for (const url of urls) {
    const changes = await collect(`${url}/v1/watch?from=0&service=kept`, ({ data }) => data.status === 'unknown');
    const types = changes.map(({ event }) => event);
    expect(types).toEqual([...Array(20).fill('registered'), ...Array(280).fill('updated'), 'status']);
    // What is ahead of everything comes from another registry's life.
    const ahead = await collect(
      `${url}/v1/watch?from=${before + 100_000}&service=kept`,
      ({ event }) => event === 'synced',
    );
    expect(ahead.map(({ event }) => event)).toEqual(['compacted', ...Array(20).fill('current'), 'synced']);
    const current = ahead.filter(({ event }) => event === 'current');
    expect(current.every(({ data, id }) => data.status === 'unknown' && id === null)).toBe(true);
  }
  const initial = await collect(`${urls[1]}/v1/watch?initial=true&service=kept`, ({ event }) => event === 'synced');
  expect(initial.map(({ event }) => event)).toEqual([...Array(20).fill('current'), 'synced']);
});
