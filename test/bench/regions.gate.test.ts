import { expect, test } from 'vitest';
import { regionCases } from '../../scripts/bench/regions/cases.ts';
import { regionSizing } from '../../scripts/bench/report/regions.ts';
import type { Measured, Row } from '../../scripts/bench/scenario.ts';

const mib = 2 ** 20;
const row = (name: string, values: Row['values']): Row => ({ case: name, system: 'manifest', operation: '', values });
const memory = { emptyMemberBytes: 100 * mib, emptyFollowerBytes: 50 * mib, memberBytes: 2_048, followerBytes: 1_024 };
const measured: Measured = {
  method: '',
  columns: [],
  rows: [
    row(regionCases.firstCopy, { ...memory, instances: 50_000, tookMs: 10_000, linkBytes: 600, quotaBytes: 1_024 }),
    row(regionCases.singleChanges, { linkBytes: 700, memberCpuMicros: 1_000, followerCpuMicros: 2_000 }),
    row(regionCases.idle, { linkBytes: 100 }),
  ],
};

test('the sizing of ten regions applies the stricter quota rule to the measured costs', () => {
  const text = regionSizing(measured, 'abc, 2026-01-02');
  // 900,000 copies may take half of a quota, and 190,000 instances and copies may take three quarters.
  expect(text).toContain('| `max-instances`, at least | 1,800,000 | 253,334 |');
  expect(text).toContain('`max-state-bytes` | 7,168 | 1,280 |');
  expect(text).toContain('(build abc, 2026-01-02)');
  expect(text).toContain('all copies | 0.09 | 0.01 |');
});

test('a result that lacks a figure is not turned into a table', () => {
  expect(() => regionSizing({ ...measured, rows: [] }, '')).toThrow('has no figure');
});
