import { expect, onTestFinished, test, vi } from 'vitest';
import { send } from '../http.ts';
import { startInside } from '../servers.ts';

test('the tag of the history changes when older pages or cluster events arrive without a new revision', async () => {
  const server = await startInside();
  onTestFinished(() => server.close());
  const before = await server.fake.history({});
  const history = vi.spyOn(server.fake, 'history').mockResolvedValue(before);
  const { headers } = await send(server.url, { path: '/v1/history' });
  const again = { path: '/v1/history', headers: { 'if-none-match': headers.etag ?? '' } };
  expect((await send(server.url, again)).status).toBe(304);
  const restart = {
    number: 1,
    type: 'restarted',
    at: before.value.begins_at,
    revision: 0,
    text: 'Restarted.',
  } as const;
  for (const copied of [{ next: 7 }, { cluster_events: [restart] }, { searched_back_to: '2001-01-01T00:00:00.000Z' }]) {
    history.mockResolvedValue({ ...before, value: { ...before.value, ...copied } });
    expect((await send(server.url, again)).status).toBe(200);
  }
});
