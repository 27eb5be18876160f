import { expect, test } from 'vitest';
import { eventsIn } from '../../../src/sync/regions/region-transport.ts';

async function* partsOf(text: string): AsyncGenerator<Uint8Array, void> {
  const bytes = new TextEncoder().encode(text);
  for (let at = 0; at < bytes.length; at += 65_537) yield bytes.subarray(at, at + 65_537);
}

test('reports events that are too large or no JSON as unreadable, and continues after them', async () => {
  const datas = [`{"name":"web","id":"big","text":"${'é'.repeat(3_000_000)}"}`, '{', 'null', '{"name":"web","id":"a"}'];
  const text = datas.map((data, at) => `id: ${at}\nevent: registered\ndata: ${data}\n\n`).join('');
  const records = [];
  for await (const event of eventsIn(partsOf(text))) if ('record' in event) records.push(event.record);
  expect(records).toEqual([
    { name: 'web', id: 'big', unreadable: 'The event is too large.' },
    { name: '', id: '', unreadable: 'The event is not a JSON object.' },
    { name: '', id: '', unreadable: 'The event is not a JSON object.' },
    { name: 'web', id: 'a' },
  ]);
});
