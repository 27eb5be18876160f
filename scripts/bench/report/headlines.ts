import { markdownTable } from '../../docs/markdown.ts';
import type { Results } from '../results.ts';
import { batchSize } from '../workloads.ts';

/** One row of the README's table, and where the results have its two figures. */
interface Headline {
  readonly title: string;
  readonly scenario: string;
  /** The operation of Manifest, and the operation of etcd that it is compared with, if etcd has one. */
  readonly operations: readonly [string, string | null];
  /** By default, the first case that has the operations. */
  readonly case?: string;
  readonly key: string;
  /** A figure with a unit is a cost, so the lower one wins. A figure without a unit is a rate. */
  readonly unit?: 'ms' | 'MiB';
  /** The digits to show after the decimal point. The default is 0. */
  readonly decimals?: number;
}

const rate = 'operationsPerSecond';

const rows: readonly Headline[] = [
  {
    title: "pause of writes when the leader's process dies",
    scenario: 'leader-killed',
    operations: ['register, gRPC', 'put'],
    key: 'medianMs',
    unit: 'ms',
  },
  { title: 'linearizable lookups a second, over gRPC', scenario: 'lookups', operations: ['gRPC', 'range'], key: rate },
  {
    title: 'heartbeats a second, on streams to all members',
    scenario: 'heartbeats',
    case: 'streams',
    operations: ['one a message', 'keep-alive'],
    key: rate,
  },
  {
    title: 'heartbeats a second, on streams to the leader',
    scenario: 'heartbeats',
    case: 'streams at the leader',
    operations: ['one a message', 'keep-alive'],
    key: rate,
  },
  {
    title: `heartbeats a second, ${batchSize} in a message`,
    scenario: 'heartbeats',
    operations: [`${batchSize} a message`, null],
    key: rate,
  },
  {
    title: 'registrations a second (etcd: a lease grant and a put)',
    scenario: 'registrations',
    operations: ['gRPC', 'grant and put'],
    key: rate,
  },
  {
    title: 'registrations a second (etcd: a put without a lease)',
    scenario: 'registrations',
    operations: ['gRPC', 'put'],
    key: rate,
  },
  {
    title: 'time from the release of a lock to the next holder',
    scenario: 'handover',
    operations: ['release', 'unlock'],
    key: 'p50Ms',
    unit: 'ms',
    decimals: 1,
  },
  {
    title: 'restart of all members with 100,000 instances',
    scenario: 'restart',
    operations: ['lookup', 'range'],
    key: 'firstAnswerMs',
    unit: 'ms',
  },
  {
    title: 'memory of a member with 100,000 instances',
    scenario: 'restart',
    operations: ['lookup', 'range'],
    key: 'residentMib',
    unit: 'MiB',
  },
];

/** The figures of the README. Each row names its winner, so that a loss is as easy to see as a win. */
export function headlines(results: Results): string {
  const { machine, versions } = results;
  const newest = versions.etcd?.split(' and ').sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))[0];
  return [
    markdownTable([
      ['measurement', 'Manifest', 'etcd', 'better'],
      ...rows.map((row) => cellsOf(row, results, `etcd ${newest}`)),
    ]),
    '',
    `Each system ran as three members, which shared one machine of ${machine.cores} cores with the load generator. ` +
      `The version of etcd was ${newest ?? 'not installed'}.`,
  ].join('\n');
}

function cellsOf(headline: Headline, { scenarios }: Results, etcd: string): string[] {
  const { title, scenario, operations, key, unit, decimals = 0 } = headline;
  const measured = scenarios.find(({ name }) => name === scenario)?.measured?.rows ?? [];
  const inCase = measured.filter((row) => headline.case === undefined || row.case === headline.case);
  const [ours, theirs] = ['manifest', etcd].map((system, i) => {
    const value = inCase.find((row) => row.system === system && row.operation === operations[i])?.values[key];
    return typeof value === 'number' ? Number(value.toFixed(decimals)) : null;
  });
  const text = (value: number | null = null) =>
    value === null ? '(not measured)' : `${value.toLocaleString('en-US')}${unit ? ` ${unit}` : ''}`;
  const isComparable = typeof ours === 'number' && typeof theirs === 'number' && ours !== theirs;
  const winner = isComparable ? (ours < theirs === (unit !== undefined) ? 'Manifest' : 'etcd') : '';
  return [title, text(ours), operations[1] === null ? '(no batches)' : text(theirs), winner];
}
