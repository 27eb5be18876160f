import { afterEach, expect, test, vi } from 'vitest';
import { formatDuration, formatList, formatLocalTime } from '../../../src/shared/base/text/formats.ts';

afterEach(() => vi.unstubAllEnvs());

test.each([
  { seconds: 0, rounded: '0 s', exact: '0 s', compact: '0s' },
  { seconds: 0.5, rounded: '0 s', exact: '0.5 s', compact: '0s' },
  { seconds: 60, rounded: '60 s', exact: '60 s', compact: '1m00s' },
  { seconds: 150, rounded: '3 min', exact: '150 s', compact: '2m30s' },
  { seconds: 3_599, rounded: '60 min', exact: '3599 s', compact: '59m59s' },
  { seconds: 6_000, rounded: '2 h', exact: '100 min', compact: '1h40m' },
  { seconds: 90_000, rounded: '25 h', exact: '25 h', compact: '25h00m' },
  { seconds: 259_200, rounded: '3 d', exact: '3 d', compact: '72h00m' },
])('formats $seconds seconds in each notation', ({ seconds, ...expected }) => {
  const [exact, compact] = [formatDuration(seconds, 'exact'), formatDuration(seconds, 'compact')];
  expect({ rounded: formatDuration(seconds), exact, compact }).toEqual(expected);
});

test('shows no negative age when two clocks disagree', () => {
  expect(formatDuration(-3)).toBe('0 s');
  expect(formatDuration(-3, 'compact')).toBe('0s');
});

test('formats a time in the local zone, and omits the date only of a recent time', () => {
  vi.stubEnv('TZ', 'Asia/Kolkata');
  const time = '2026-01-01T22:00:05.900Z';
  expect(formatLocalTime(time)).toBe('2026-01-02 03:30:05');
  expect(formatLocalTime(time, Date.parse('2026-01-02T08:00:00Z'))).toBe('03:30:05');
  expect(formatLocalTime(time, Date.parse('2026-01-02T22:00:00Z'))).toBe('2026-01-02 03:30:05');
});

test('joins a list, and counts the items that it does not name', () => {
  expect(formatList([])).toBe('');
  expect(formatList(['a'])).toBe('a');
  expect(formatList(['a', 'b'], { word: 'or' })).toBe('a or b');
  expect(formatList(['a', 'b', 'c'], { most: 3 })).toBe('a, b and c');
  expect(formatList(['a', 'b', 'c', 'd'], { most: 2 })).toBe('a, b and 2 more');
  expect(formatList(['a'], { total: 5 })).toBe('a and 4 more');
});
