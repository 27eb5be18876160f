import { expect, onTestFinished, test, vi } from 'vitest';
import { fetchByName, type ManifestClient } from '../../../src/client/index.ts';
import { useIdleClock } from '../idle-clock.ts';
import { billing, post, textOf } from './billing.ts';

useIdleClock();

/** Lets each watch of the client deliver only its first state, as it does for a while after a freeze of the process. */
function freezeWatches({ calls }: ManifestClient): void {
  const watch = calls.watch.bind(calls);
  vi.spyOn(calls, 'watch').mockImplementation(async function* (...given: Parameters<typeof watch>) {
    let isFrozen = false;
    for await (const event of watch(...given)) {
      if (!isFrozen) yield event;
      isFrozen ||= event.type === 'synced';
    }
  } as typeof watch);
}

test('the callers of one client share one view and their pauses, but not their filters', async () => {
  const { client, seen } = await billing((response) => response.writeHead(503).end());
  const follow = vi.spyOn(client, 'follow');
  for (let count = 0; count < 8; count++)
    await textOf(fetchByName(client, { zone: 'first', attemptTimeoutMs: 60_000 + count })('http://billing/'));
  expect(seen.filter((each) => 'id' in each && each.id === 'first').length).toBeLessThan(8);
  await textOf(fetchByName(client, { reportAs: 'shop' })('http://billing/'));
  expect(follow).toHaveBeenCalledTimes(1);
  for (const version of ['^1', '^2', '^1']) {
    const response = await fetchByName(client, { filters: { billing: { version } } })('http://billing/');
    expect(response.status).toBe(version === '^1' ? 503 : 200);
  }
  expect(follow).toHaveBeenCalledTimes(3);
});

test.each(['a client', 'a view'])('calls through %s that is behind share one read of the instances', async (kind) => {
  const { client, add } = await billing('closed');
  await add('old', 'closed', { name: 'shop' });
  freezeWatches(client);
  const view = await client.follow().ready();
  const call = fetchByName(kind === 'a view' ? view : client);
  // A call that fails without a new instance would stop the reads for a while, so this call only opens the view.
  await expect(call('http://shop/', { body: 'mistake' })).rejects.toThrow('cannot have body');
  await add('new', (response) => response.end('new'), { name: 'shop' });
  const read = vi.spyOn(client.calls, 'list');
  expect(await Promise.all([textOf(call('http://shop/', post)), textOf(call('http://shop/'))])).toEqual(['new', 'new']);
  expect(await textOf(call('http://shop/'))).toBe('new');
  expect(read).toHaveBeenCalledTimes(1);
});

test('a new caller finds a service that has just registered, even if an earlier one has missed it', async () => {
  const { client, add } = await billing('closed');
  freezeWatches(client);
  await expect(fetchByName(client)('http://shop/')).rejects.toMatchObject({ code: 'service_not_found' });
  await add('new', (response) => response.end('new'), { name: 'shop' });
  expect(await textOf(fetchByName(client)('http://shop/'))).toBe('new');
});

test('a read leaves neither the filter nor the services of a view', async () => {
  const { client, add } = await billing('closed');
  await add('new', (response) => response.end('new'), { name: 'shop' });
  const call = fetchByName(await client.follow({ services: ['billing'], version: '^1' }).ready());
  await expect(call('http://shop/')).rejects.toMatchObject({ code: 'service_not_found' });
  await expect(call('http://billing/')).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
});

test.each(['works', 'is down'])('calls to a dead service cause one read while the registry %s', async (state) => {
  const { client, call, add } = await billing('closed');
  await add('old', 'closed', { name: 'shop' });
  const read = vi.spyOn(client.calls, 'list');
  if (state === 'is down') read.mockRejectedValue(new Error('No member has responded.'));
  for (let count = 0; count < 3; count++)
    await expect(call('http://shop/')).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
  expect(read).toHaveBeenCalledTimes(1);
});

test("the caller's signal ends the wait for a read", async () => {
  const { client, call, add } = await billing('closed');
  await add('old', 'closed', { name: 'shop' });
  const caller = new AbortController();
  const read = vi.spyOn(client.calls, 'list').mockImplementation(() => new Promise(() => caller.abort()));
  onTestFinished(() => read.mockRestore());
  await expect(call('http://shop/', { signal: caller.signal })).rejects.toMatchObject({ name: 'AbortError' });
});
