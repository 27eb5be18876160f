import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { ratiosOf, withFurtherRatios } from '../../scripts/bench/compare.ts';
import { fillDocument } from '../../scripts/bench/report/document.ts';
import { cellsOf, digits, figureText, withRatiosToPrevious } from '../../scripts/bench/report/table.ts';
import { inOrderOfTime, type Results } from '../../scripts/bench/results.ts';
import type { Measured, Row } from '../../scripts/bench/scenario.ts';
import { markdownTable } from '../../scripts/docs/markdown.ts';

const measured: Measured = {
  method: 'Asked and answered.',
  columns: [
    { key: 'operationsPerSecond', title: 'ops/s' },
    { key: 'p50Ms', title: 'p50', unit: 'ms' },
    { key: 'nobody', title: 'nobody has this' },
  ],
  rows: [
    {
      case: '256 in flight, all members',
      system: 'manifest',
      operation: 'heartbeat, REST',
      values: { operationsPerSecond: 12_345.6, p50Ms: 1.234, serverCpuMicros: 100 },
    },
    {
      case: '256 in flight, all members',
      system: 'etcd',
      operation: 'put',
      values: { operationsPerSecond: 9_876, p50Ms: null },
    },
  ],
};

const results: Results = {
  startedAt: '2026-01-02T03:04:05.678Z',
  seconds: 600,
  settings: { rounds: 5, durationMs: 6_000, warmUpMs: 2_000 },
  machine: { processor: 'A processor', cores: 2, memoryGib: 8, kernel: '6.1', fileSystem: 'ext4', loadBefore: 0.1 },
  versions: { manifest: '1.0.0', node: '20.0.0', etcd: null, h2load: '1.52.0', wrk: '4.1.0' },
  scenarios: [
    { name: 'heartbeat-rest', title: '', seconds: 1, measured },
    { name: 'mixed', title: '', seconds: 1, error: 'no response' },
  ],
};

const rowOf = (name: string, system: string, operation: string, values: Row['values']): Row => ({
  case: name,
  system,
  operation,
  values,
});
const fill = (document: string) => fillDocument(document, results);
const blockOf = (what: string) => `before\n<!-- bench:${what} -->\nold\n<!-- bench end -->\nafter\n`;

describe('a table', () => {
  test('shows the columns that have a value, with units, and three digits that mean something', () => {
    expect(cellsOf(measured)).toEqual([
      ['case', 'system', 'operation', 'ops/s', 'p50, ms'],
      ['256 in flight, all members', 'manifest', 'heartbeat, REST', '12,346', '1.23'],
      ['256 in flight, all members', 'etcd', 'put', '9,876', ''],
    ]);
    expect([0.1234, 12.34, 1_234.5, Number.NaN].map(digits)).toEqual(['0.12', '12.3', '1,235', '–']);
  });

  test('of Markdown has its numbers to the right, and no cell breaks it', () => {
    expect(
      markdownTable([
        ['a|b', 'n'],
        ['x', '1,234'],
      ]),
    ).toBe('| a\\|b | n |\n| --- | ---: |\n| x | 1,234 |');
  });
});

test('a row has a ratio to each reference, and each further ratio has a column', () => {
  const references = [
    { title: 'old', rounds: [{ rate: 100 }] },
    { title: 'new', rounds: [{ rate: 400 }] },
  ];
  const values = ratiosOf([{ rate: 200 }], references, 'rate');
  expect(values).toEqual({ ratio: 2, spread: '2–2', 'ratio to new': 0.5 });
  const columns = withFurtherRatios([{ case: '', system: '', operation: '', values }]);
  expect(columns.map(({ title }) => title).slice(1, 4)).toEqual(['ratio', 'spread', 'ratio to new']);
});

test('a figure has a range only if its rounds differ by more than a third, and a count has no decimals', () => {
  const textOf = (...all: number[]) =>
    figureText({ ...rowOf('a', 'manifest', 'b', { ms: 120 }), rounds: all.map((ms) => ({ ms })) }, 'ms', 'ms');
  expect([textOf(100, 120, 133), textOf(100, 120, 134), textOf()]).toEqual(['120 ms', '120 ms (100–134)', '120 ms']);
  expect([0, 5, 18].map(digits)).toEqual(['0', '5', '18']);
});

test('the terminal shows the ratio to the previous build for each figure', () => {
  const rows = [
    rowOf('a', 'manifest', 'b', { cpu: 10, failed: 0 }),
    rowOf('a', 'manifest, previous', 'b', { cpu: 40, failed: 0 }),
  ];
  expect(withRatiosToPrevious({ ...measured, rows }).rows[2]?.values).toEqual({ cpu: 0.25 });
});

test('a report takes several runs, but never to choose the better of two results', () => {
  const repeated = {
    ...results,
    startedAt: '2026-02-03',
    scenarios: [{ name: 'mixed', title: '', seconds: 1, measured }],
  };
  expect(inOrderOfTime([repeated, results])).toEqual([results, repeated]);
  expect(() => inOrderOfTime([results, results])).toThrow('heartbeat-rest is in two runs');
});

describe('the document', () => {
  const runOf = (commit: string, name: string, rows: Row[]): Results => ({
    ...results,
    versions: { ...results.versions, manifest: `1.0.0 (${commit})` },
    scenarios: [{ name, title: '', seconds: 1, measured: { ...measured, rows } }],
  });
  const restarted = (system: string, firstAnswerMs: number) =>
    rowOf('all members killed', system, system === 'manifest' ? 'lookup' : 'range', { firstAnswerMs });
  const complete = runOf('aaa', 'restart', [
    restarted('manifest', 900),
    restarted('etcd 3.4.23', 3_000),
    restarted('etcd 3.10.1', 2_000),
  ]);

  test('keeps what people wrote, and is the same when it is filled twice', () => {
    const once = fill(blockOf('scenario heartbeat-rest'));
    expect(once).toMatch(/^before\n/);
    expect(once).toMatch(/\nafter\n$/);
    expect(once).toContain('Asked and answered.\n\n| case |');
    expect(once).not.toContain('old');
    expect(fill(once)).toBe(once);
  });

  test('keeps the tables of scenarios that failed or were not run', () => {
    for (const name of ['scenario mixed', 'scenario restart', 'ten regions'])
      expect(fill(blockOf(name))).toBe(blockOf(name));
  });

  test('names the run of a table, and adds a note when the machine did other work', () => {
    const block = blockOf('scenario heartbeat-rest');
    expect(fill(block)).toContain('Measured on 2026-01-02 with Manifest 1.0.0');
    expect(fill(block)).not.toContain('preliminary');
    const busy = { ...results, machine: { ...results.machine, loadBefore: 3 } };
    expect(fillDocument(block, busy)).toContain('a load of 3.0 on 2 cores');
  });

  test('compares with the newest etcd, and keeps each row with its run until a later run has all its figures', () => {
    const withoutEtcd = runOf('bbb', 'restart', [
      restarted('manifest', 500),
      rowOf('300 watches resume', 'manifest', 'watch', { watchesMs: 700 }),
    ]);
    const text = [complete, withoutEtcd].reduce(fillDocument, blockOf('restart'));
    expect(text).toContain('first read | 900 ms | 2,000 ms | 0.45 |\n');
    expect(text).toContain('their events† | 700 ms |  |  |\n');
    expect(text).toContain('Build and date: aaa, 2026-01-02, etcd 3.10.1. Rows with †: bbb, 2026-01-02.');
    expect(fill(text)).toBe(text);
    expect(text).not.toContain('CPU time');
  });

  test('shows both failures of a leader in the README, and not the figures of the previous build', () => {
    const rows = ['leader killed', 'machine disappears'].flatMap((name, i) => [
      rowOf(name, 'manifest, previous', 'register, gRPC', { medianMs: 999 }),
      rowOf(name, 'manifest', 'register, gRPC', { medianMs: 100 + i }),
      rowOf(name, 'etcd 3.7.4', 'put', { medianMs: 200 + i }),
    ]);
    const text = fillDocument(blockOf('headlines'), runOf('aaa', 'leader-killed', rows));
    expect(text).toMatch(/process dies \| 100 ms \| 200 ms \|\n.*machine disappears \| 101 ms \| 201 ms \|\n\n/);
  });

  test('never claims that a token makes lookups faster', () => {
    const rows = Object.entries({ gRPC: 106, REST: 73 }).flatMap(([operation, operationsPerSecond]) => [
      rowOf('linearizable', 'manifest', operation, { operationsPerSecond: 100 }),
      rowOf('linearizable', 'manifest, token', operation, { operationsPerSecond }),
    ]);
    const text = fillDocument(blockOf('features'), runOf('aaa', 'secure', rows));
    expect(text).toContain('Lookups run at the plain rate over gRPC, and at 0.73 times over REST.');
  });

  test('names a run only once if all rows of a table are from that run', () => {
    const text = fillDocument(blockOf('restart'), complete);
    expect(text).toContain('| 2,000 ms | 0.45 |\n\nBuild and date: aaa, 2026-01-02, etcd 3.10.1.');
  });

  test('keeps the table of a complete run beside that of a shorter run, until the next complete run', () => {
    const shorter = runOf('bbb', 'restart', [restarted('manifest', 500)]);
    const runsIn = (...runs: Results[]) => runs.reduce(fillDocument, blockOf('scenario restart')).match(/aaa|bbb/g);
    expect(runsIn(complete, shorter, shorter)).toEqual(['aaa', 'bbb']);
    expect(runsIn(complete, shorter, complete)).toEqual(['aaa']);
  });

  test.each(['README.md', 'docs/performance.md', 'scripts/bench/RESULTS.md'])(
    '%s loses no figure to a run that has none',
    (path) => {
      const text = readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
      expect(fillDocument(text, { ...results, scenarios: [] })).toBe(text);
    },
  );

  test('is refused when it asks for what there is not', () => {
    expect(() => fill(blockOf('machnie'))).toThrow('machnie');
  });
});
