import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/grpc/index.ts';
import { Cluster } from '../../harness/cluster.ts';
import { openEvents } from '../../harness/event-source.ts';
import { call, registration } from '../../harness/rest.ts';
import { registerKept } from './kept-service.ts';

let cluster: Cluster | undefined;
const ends: AbortController[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) end.abort();
  await cluster?.stop();
  cluster = undefined;
});

/** What a stream tells of one service through a revision, and where it is whole. */
async function hearOverSse(url: string, path: string, until: number, lastEventId?: number): Promise<string[]> {
  const end = new AbortController();
  ends.push(end);
  const headers = lastEventId === undefined ? {} : { 'last-event-id': String(lastEventId) };
  const stream = await openEvents(`${url}/v1/watch?service=resumed${path}`, end.signal, headers);
  const heard: string[] = [];
  for await (const { event, id, data } of stream.events) {
    if (event !== 'progress') heard.push(data.id ? `${event} ${data.id} ${data.status}` : event);
    if ((id ?? 0) >= until) break;
  }
  end.abort();
  return heard;
}

/** The same over gRPC. */
async function hearOverGrpc(endpoint: string, from: number, until: number): Promise<string[]> {
  const client = new ManifestClient([endpoint], { timeoutMs: 30_000 });
  const heard: string[] = [];
  try {
    for await (const event of client.watch({ services: ['resumed'], from })) {
      if ('record' in event) heard.push(`${event.type} ${event.record.id} ${event.record.status}`);
      else if (event.type !== 'progress') heard.push(event.type);
      if ('revision' in event && event.type !== 'compacted' && event.revision >= until) break;
    }
  } finally {
    client.close();
  }
  return heard;
}

/** All turn unknown at once, in whatever order. */
function orderly(heard: readonly string[]): string[] {
  const unknown = heard.filter((line) => line.endsWith('unknown')).sort();
  return heard.map((line) => (line.endsWith('unknown') ? (unknown.shift() ?? '') : line));
}

/** Long polling. */
async function waitForChange(urls: readonly string[]): Promise<void> {
  const missing = await call(urls[1] ?? '', 'GET', '/v1/services/awaited');
  expect(missing.status).toBe(404);
  const index = missing.headers['x-manifest-index'];
  const held = call(urls[1] ?? '', 'GET', `/v1/services/awaited?index=${index}&wait=20s`, undefined, {
    timeoutMs: 40_000,
  });
  const other = call(urls[2] ?? '', 'GET', `/v1/services/other?index=${index}&wait=2s`, undefined, {
    timeoutMs: 40_000,
  });
  let answered = false;
  held.then(() => {
    answered = true;
  });
  expect((await other).status).toBe(404);
  expect(answered).toBe(false);
  await call(urls[0] ?? '', 'POST', '/v1/services', registration('awaited', 'one'));
  const answer = await held;
  expect(answer.status).toBe(200);
  expect(answer.body.id).toBe('one');
  expect(Number(answer.headers['x-manifest-index'])).toBeGreaterThan(Number(index));
}

test('long polls and watches return each change, even after a restart of all members', async () => {
  cluster = await Cluster.start();
  const { urls, grpcAddresses } = cluster;
  await waitForChange(urls);
  const register = (id: string, version = '1.0.0') =>
    call(urls[0] ?? '', 'POST', '/v1/services', registration('resumed', id, { version }));
  const ids = Array.from({ length: 10 }, (_, i) => `r-${i}`);
  for (const id of ids) await register(id);
  const left = Number((await call(urls[0] ?? '', 'GET', '/v1/services')).headers['x-manifest-index']);
  const cameFirst = ids.map((id) => `registered ${id} up`);
  expect(await hearOverSse(urls[0] ?? '', '&from=0', left)).toEqual(cameFirst);
  await call(urls[1] ?? '', 'DELETE', '/v1/services/resumed/r-0');
  await register('r-1', '1.1.0');
  await register('r-10');
  await Promise.all([0, 1, 2].map((i) => cluster?.kill(i)));
  for (const i of [0, 1, 2]) cluster.startMember(i);
  await cluster.ready();
  // Behind everything, so that who has heard of it has heard all.
  await register('last');
  const last = (await register('last')).body.revision;

  const missed = ['deregistered r-0 down', 'updated r-1 up', 'registered r-10 up'];
  const unknown = [...ids.slice(1), 'r-10'].sort().map((id) => `status ${id} unknown`);
  const end = ['registered last up', 'updated last up'];
  for (const [i, url] of urls.entries()) {
    const tail = [...missed, ...unknown, ...end];
    expect(orderly(await hearOverSse(url, '', last, left))).toEqual(tail);
    expect(orderly(await hearOverSse(url, `&from=${left}`, last))).toEqual(tail);
    expect(orderly(await hearOverGrpc(grpcAddresses[i] ?? '', left, last))).toEqual(tail);
    expect(orderly(await hearOverGrpc(grpcAddresses[i] ?? '', 0, last))).toEqual([...cameFirst, ...tail]);
    // A revision that was never reached is of another registry's life: what there is comes instead.
    const anew = await hearOverGrpc(grpcAddresses[i] ?? '', last + 1_000_000, last);
    expect([anew[0], anew.at(-1), anew.length]).toEqual(['compacted', 'synced', 13]);
    expect(anew).toContain('current last up');
    expect(anew).toContain('current r-10 unknown');
  }
});

/** The registrations of the service `kept`, from all pages of the history. */
async function changesAt(url: string): Promise<{ revision: number }[]> {
  const changes: { revision: number }[] = [];
  for (let before = ''; before !== '&before=null';) {
    const { body } = await call(url, 'GET', `/v1/history?service=kept&type=registered&type=updated${before}`);
    changes.push(...body.changes);
    before = `&before=${body.next}`;
  }
  return changes;
}

test('a member that catches up from a snapshot copies the history, and a watch resumes from it', async () => {
  const env = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '100', MANIFEST_KEEP_ENTRIES: '5' };
  cluster = await Cluster.start({ env });
  const [present = '', , away = ''] = cluster.urls;
  const register = (from: number, to: number) => registerKept([present], from, to);
  await register(0, 30);
  await cluster.kill(2, 'SIGTERM');
  await register(30, 330);
  cluster.startMember(2);
  await cluster.ready();
  await register(330, 331);

  const expected = await changesAt(present);
  expect(expected).toHaveLength(331);
  await expect.poll(() => changesAt(away)).toEqual(expected);
  expect(readFileSync(cluster.members[2]?.logFile ?? '', 'utf8')).toContain('begins anew');
  const [from = 0, until = 0] = [expected.at(-1)?.revision, expected[0]?.revision];
  expect(await hearOverSse(away, `&service=kept&from=${from}`, until)).toHaveLength(330);
});

test('--history-max-bytes limits the history', async () => {
  const env = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '200', MANIFEST_HISTORY_MAX_BYTES: String(16 * 1024 ** 2) };
  cluster = await Cluster.start({ nodes: 1, env });
  const url = cluster.url(0);
  // A change has the record before and after it: 16 KB that cannot be compressed.
  const changes = 2_000;
  const register = async (id: string) => {
    const metadata = { text: randomBytes(6_000).toString('base64') };
    const { status } = await call(url, 'POST', '/v1/services', { ...registration('kept', id), metadata });
    expect(status).toBeLessThan(300);
  };
  const ids = Array.from({ length: 200 }, (_, i) => `k-${i}`);
  for (let done = 0; done < changes; done += ids.length) await Promise.all(ids.map(register));
  // Otherwise the changes are still in memory.
  await cluster.kill(0, 'SIGTERM');
  cluster.startMember(0);
  await cluster.ready();
  const { length } = await changesAt(url);
  expect(length).toBeGreaterThan(500);
  expect(length).toBeLessThan(changes);
});
