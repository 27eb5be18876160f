import { expect, test } from 'vitest';
import { SeenCalls } from './seen-calls.ts';
import { type Place, Truth } from './truth.ts';

test.each([
  ['never ends', Infinity, Infinity, 50],
  ['returns before a report is missed', 70, 72, 50],
  ['ends before its first report', 52, 62, 62],
  ['returns after a report may have been missed', 70, 81, 81],
])('the registry can date failures since 50 s at a caller that %s', (_, end, back, since) => {
  const truth = new Truth({ nowMs: 100_000 });
  const place = {} as Place;
  const witness = { name: 'shop', host: 'h1', cuts: [], sinceMs: 0, endsMs: [end * 1_000] };
  for (let second = 50; second <= 100; second++)
    if (second < end || second >= back) truth.attempts.note({ witness, place, atMs: second * 1_000, failure: '503' });
  expect(new SeenCalls(truth, [place]).allFailSinceMs()).toBe(since * 1_000);
});
