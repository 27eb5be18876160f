import { describe, expect, test } from 'vitest';
import { goalOf } from '../../scripts/bench/goals.ts';
import { fillDocument, markdownTable, merged } from '../../scripts/bench/report/document.ts';
import { overview } from '../../scripts/bench/report/overview.ts';
import { niceCeiling, plot } from '../../scripts/bench/report/svg.ts';
import { cellsOf, digits } from '../../scripts/bench/report/table.ts';
import type { Results } from '../../scripts/bench/results.ts';
import type { Measured, Series } from '../../scripts/bench/scenario.ts';
import { goalScenarios } from '../../scripts/bench/scenarios/all.ts';

const row = (system: string, operationsPerSecond: number, p50Ms = 1) => ({
  case: '',
  system,
  operation: '',
  values: { operationsPerSecond, p50Ms },
});
const goals = [row('Node 20', 150), row('Node 24', 200)].map((own) =>
  goalOf('heartbeats', { throughputAtLeast: 2 }, own, row('etcd', 100), row('bare socket', 400)),
);
const origin = { date: '2026-01-02', commit: '1.0.0 (abc1234)', seconds: 1 };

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
  goals,
  series: [series('growth')],
};

function series(name: string): Series {
  return {
    name,
    title: 'A < B & C',
    xTitle: 'instances',
    yTitle: 'operations/s',
    xScale: 'logarithmic',
    lines: [
      {
        name: 'manifest get',
        points: [
          [1_000, 50],
          [10, 100],
        ],
      },
      {
        name: 'etcd range',
        points: [
          [10, 80],
          [1_000, 70],
        ],
      },
    ],
  };
}

const results: Results = {
  startedAt: '2026-01-02T03:04:05.678Z',
  seconds: 600,
  settings: { quick: false, rounds: 5, durationMs: 6_000, warmUpMs: 2_000 },
  machine: { processor: 'A processor', cores: 2, memoryGib: 8, kernel: '6.1', fileSystem: 'ext4', loadBefore: 0.1 },
  versions: { manifest: '1.0.0', node: '20.0.0', etcd: null, h2load: '1.52.0', wrk: '4.1.0' },
  scenarios: goalScenarios.map(({ name, title }) =>
    name === 'heartbeat-rest' ? { ...origin, name, title, measured } : { ...origin, name, title, error: 'no response' },
  ),
};

const fill = (document: string) => fillDocument(document, results, (name) => `plots/${name}.svg`);
const blockOf = (what: string) => `before\n<!-- bench:${what} -->\nold\n<!-- bench end -->\nafter\n`;

describe('a table', () => {
  test('shows what somebody has a value for, with units, and three digits that mean something', () => {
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

describe('the document', () => {
  test('keeps what people wrote, and is the same when it is filled twice', () => {
    const once = fill(blockOf('goals'));
    expect(once).toMatch(/^before\n/);
    expect(once).toMatch(/\nafter\n$/);
    expect(once).toContain(
      '| heartbeats | at least 2 × etcd | 1.50 ×, **not met** | 2.00 ×, met | 2.67 ×, **not met** | 2.00 ×, met |',
    );
    expect(once).not.toContain('old');
    expect(fill(once)).toBe(once);
  });

  test('keeps the tables of scenarios that failed or were not run, and names goals that are missing', () => {
    for (const what of ['scenario mixed', 'scenario restart', 'plots growth'])
      expect(fill(blockOf(what))).toBe(blockOf(what));
    expect(fill(blockOf('goals'))).toContain('**Not measured:** Mixed load of a fleet. no response');
  });

  test('keeps the goals and the machine after a run of only some scenarios', () => {
    const some = { ...results, scenarios: results.scenarios.slice(1) };
    for (const what of ['overview', 'goals', 'machine'])
      expect(fillDocument(blockOf(what), some, String)).toBe(blockOf(what));
  });

  test('shows the date and commit of the run that a table is from', () => {
    const again = { name: 'mixed', title: '', seconds: 1, date: '2026-02-03', commit: '1.0.0 (def5678)', measured };
    const both = merged(results, { ...results, scenarios: [again] });
    const table = (name: string) => fillDocument(blockOf(`scenario ${name}`), both, String);
    expect(table('heartbeat-rest')).toContain('Measured on 2026-01-02 with Manifest 1.0.0 (abc1234).');
    expect(table('mixed')).toContain('Measured on 2026-02-03 with Manifest 1.0.0 (def5678).');
  });

  test('shows a scenario with its method, its plots, and the machine', () => {
    expect(fill(blockOf('scenario heartbeat-rest'))).toContain('Asked and answered.\n\n| case |');
    expect(fill(blockOf('plots heartbeat-rest'))).toContain('![A < B & C](plots/growth.svg)');
    expect(fill(blockOf('machine'))).toContain('| etcd | not installed |');
  });

  test('says so when the machine did other work besides', () => {
    expect(fill(blockOf('machine'))).not.toContain('preliminary');
    const busy = { ...results, machine: { ...results.machine, loadBefore: 3 } };
    expect(fillDocument(blockOf('machine'), busy, (name) => name)).toContain('a load of 3.0 on 2 cores');
  });

  test('is refused when it asks for what there is not', () => {
    expect(() => fill(blockOf('gaols'))).toThrow('gaols');
  });
});

test.each([
  [1.2, true],
  [1.3, false],
])('a p50 of %d times that of etcd meets a goal of 1.2: %s', (p50Ms, met) => {
  const goal = goalOf('', { p50AtMost: 1.2 }, row('manifest', 1, p50Ms), row('etcd', 1), row('bare socket', 1));
  expect(goal.met).toBe(met);
});

test('the overview shows each version of Node.js, etcd and the limits of the machine', () => {
  const svg = overview(goals, 5_000);
  for (const text of ['heartbeats', 'Node 20', '1.50 ×', 'Node 24', '2.00 ×', 'etcd'])
    expect(svg).toContain(`>${text}<`);
  expect(svg).toMatch(/bare socket.*disk/s);
  expect(svg).not.toContain('NaN');
});

describe('a plot', () => {
  const svg = plot(series('growth'));

  test('has every line by name, drawn from left to right', () => {
    for (const name of ['manifest get', 'etcd range']) expect(svg).toContain(`<title>${name}</title>`);
    const xs = [...(/points="([^"]+)"/.exec(svg)?.[1] ?? '').matchAll(/([\d.]+),/g)].map(([, x]) => Number(x));
    expect(xs).toHaveLength(2);
    expect(xs).toEqual([...xs].sort((a, b) => a - b));
  });

  test('escapes its texts and has colours for dark pages', () => {
    expect(svg).toContain('A &lt; B &amp; C');
    expect(svg).toContain('prefers-color-scheme:dark');
  });

  test('ends its axis at a round number that holds every value', () => {
    expect([0, 3, 99, 100, 101, 260].map(niceCeiling)).toEqual([1, 4, 100, 100, 200, 400]);
  });
});
