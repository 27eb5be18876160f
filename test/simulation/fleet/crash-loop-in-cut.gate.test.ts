import { readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { parseDay } from './day.ts';
import { live } from './live.ts';

const day = readFileSync(new URL('stories/registration-outlives-process.txt', import.meta.url), 'utf8');
const { services, events } = parseDay(day);

/** Each entry has the truth about `db` in its first line, and the reports below it. */
let entries: readonly string[];
let text: string;

beforeAll(async () => {
  ({ text } = await live(day, [], false));
  entries = text.split(/^\d+s +/m).filter((entry) => entry.startsWith('db: '));
});

test('status counts one instance for each host that is cut off, although one had crashed before', () => {
  const inCut = entries.filter((entry) => entry.includes('h6 cut'));
  const totals = inCut.flatMap((entry) => entry.match(/\| \d+ of (\d+) \|/)?.[1] ?? []).map(Number);
  expect(new Set(totals)).toEqual(new Set([services[0]?.hosts.length]));
});

test('why names the mass silence only for the heartbeats that the cut has stopped', () => {
  const cutMs = events.find(({ verb }) => verb === 'cut')?.atMs ?? 0;
  const truths = new Set<boolean>();
  for (const entry of entries) {
    const [, seconds] = entry.match(/\. Instances? [^.]* sent no heartbeat after (\d+)s/) ?? [];
    if (seconds === undefined) continue;
    const isOfCut = Number(seconds) * 1_000 <= cutMs;
    truths.add(isOfCut);
    expect(entry.includes(isOfCut ? 'mass silence' : 'A mass silence began'), entry).toBe(isOfCut);
  }
  expect(truths).toEqual(new Set([true, false]));
});

test('why does not blame the dependency for the probes that the same cut has stopped', () => {
  const lines = text.matchAll(/\[(\w+)\] web .*?The http check [^"]*"No connection/g);
  expect(new Set(Array.from(lines, ([, cause]) => cause))).toEqual(new Set(['check']));
});
