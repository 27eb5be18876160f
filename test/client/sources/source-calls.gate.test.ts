import { describe, expect, test } from 'vitest';
import type { ItemList, SourceChange } from '../../../src/shared/replicated/sources/sources.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { useIdleClock } from '../idle-clock.ts';
import { programAt } from '../locks/lock-world.ts';
import { protocols } from '../members.ts';

useIdleClock();

const opening = { name: 'a', kind: 'test', holder_id: '0123456789abcdef' };
const web = { name: 'web', id: 'a-1', version: '1.0.0', interfaces: { TCP: '10.0.0.1:80' } };

describe.each(protocols)('calls.sources over %s', (protocol) => {
  test('opens, changes, lists and deletes a source, and reports invalid puts', async () => {
    await using registry = await startTestRegistry();
    const { client } = await programAt(registry, protocol);
    const { sources } = client.calls;
    const { lease_id, source } = await sources.open(opening);
    expect(source).toMatchObject({ synced_at: null, takeover_after: 15 });
    expect((await sources.open({ ...opening, holder_id: 'fedcba9876543210' })).lease_id).toBeUndefined();
    const put = [web, { ...web, id: 'a-2', status: 'fine' }, { ...web, id: 'a-3', drainig: true }];
    const { refused } = await sources.change({ name: 'a', lease_id, put, in_sync: true, close: true });
    expect(refused.map(({ id }) => id)).toEqual(['a-2', 'a-3']);
    expect((await sources.list()).value).toMatchObject([{ name: 'a', instances: 1 }]);
    await expect(sources.change({ name: 'a', lease_id })).rejects.toMatchObject({ code: 'lease_mismatch' });
    expect(await sources.delete({ name: 'a' })).toEqual({ removed: 1 });
  });

  const key = { name: web.name, id: web.id };
  const items: Required<Pick<SourceChange, ItemList>> = { put: [web], remove: [key], doubt: [key] };

  // A late doubt would undo a newer put, just like a late removal.
  test.each(Object.entries(items))('reports a %s as unknown if an attempt may still arrive', async (list, entries) => {
    await using registry = await startTestRegistry();
    const { client, proxies } = await programAt(registry, protocol);
    const { lease_id } = await client.calls.sources.open(opening);
    const change = { name: 'a', lease_id, [list]: entries };
    // Before its first doubt, the gRPC client asks whether the member knows that field. That request must not get stuck.
    await client.calls.sources.change(change);
    for (const proxy of proxies) proxy.pause();
    const changing = client.calls.sources.change(change, { timeoutMs: 1_000 });
    await expect(changing).rejects.toMatchObject({ code: 'outcome_unknown' });
  });
});
