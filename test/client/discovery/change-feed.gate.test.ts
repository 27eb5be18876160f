import { expect, test, vi } from 'vitest';
import { ChangeFeed } from '../../../src/client/discovery/change-feed.ts';
import { record } from '../scripted-watch.ts';

test('delivers many changes in one pass, because each new pass would skip all that were delivered', async () => {
  const feed = new ChangeFeed();
  for (let i = 0; i < 100; i++) feed.note(null, record('web', `web-${i}`, i));
  feed.end(null);
  const passes = vi.spyOn(Map.prototype, Symbol.iterator);
  let changes = 0;
  for await (const _ of feed.read(undefined)) changes++;
  const passCount = passes.mock.calls.length;
  passes.mockRestore();
  expect(changes).toBe(100);
  expect(passCount).toBeLessThan(10);
});
