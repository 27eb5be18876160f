import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { committedDurations, longestFirst, readDurations, recordDurations, slowestFiles } from './durations.ts';

test('the longest files start first, and new files with processes go before short files', () => {
  const files = ['test/a.test.ts', 'test/ui/new.test.ts', 'test/b.test.ts', 'test/c.test.ts', 'test/d.test.ts'];
  expect(longestFirst(files, (file) => file, { 'test/b.test.ts': 8, 'test/d.test.ts': 90 })).toEqual([
    'test/d.test.ts',
    'test/b.test.ts',
    'test/ui/new.test.ts',
    'test/a.test.ts',
    'test/c.test.ts',
  ]);
});

test('the record keeps the files of earlier runs, and drops short and deleted files', () => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-durations-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'cache/durations.json');
  recordDurations(file, { 'test/ci-run.gate.test.ts': 20.4, 'test/suites.test.ts': 9, 'test/deleted.test.ts': 30 });
  recordDurations(file, { 'test/suites.test.ts': 1, 'test/docs/links.test.ts': 6.6 });
  expect(readDurations(file)).toEqual({ 'test/docs/links.test.ts': 7, 'test/ci-run.gate.test.ts': 20 });
});

test('the report lists the slowest files in their order', () => {
  expect(slowestFiles({ a: 1, b: 130.2, c: 12 }, 2)).toBe('The 2 slowest test files:\n   130 s  b\n    12 s  c');
});

test('the committed durations name files that exist', () => {
  const paths = Object.keys(readDurations(committedDurations));
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !existsSync(join(import.meta.dirname, '../..', path)))).toEqual([]);
});
