import { digits, plainTable, ratioDigits } from '../report/table.ts';
import type { Cost } from './measure.ts';
import type { Row } from './row.ts';

/** The results of one row in one shape. Consul is compared only in the larger registry. */
export interface Result extends Pick<Row, 'kind' | 'readsAll'> {
  readonly name: string;
  small?: Cost;
  large?: Cost;
  consul?: Cost;
  error?: string;
}

/** These limits hold for a tenfold registry. */
const limits = { growth: 2.5, read: 2, write: 3, command: 3, mean: 0.5 } as const;

/** Each `excess` is a ratio divided by its limit, so a value above 1 misses the limit. */
function judge({ kind, readsAll, small, large, consul }: Result, sizeRatio: number) {
  const growth = small && large ? large.ms / small.ms : Number.NaN;
  const lengthRatio = small?.length && large ? large.length / small.length : 1;
  const ratio = large && consul ? large.ms / consul.ms : Number.NaN;
  const growthExcess = growth / Math.max(limits.growth, readsAll ? sizeRatio : lengthRatio) || 0;
  return { growth, ratio, growthExcess, ratioExcess: ratio / limits[kind] || 0 };
}

/** Returns the table with the worst rows first, followed by the verdicts. */
export function reportOf(results: readonly Result[], sizes: readonly number[]): { text: string; isMet: boolean } {
  const [smallSize = 0, largeSize = smallSize] = sizes;
  const rows = results
    .map((result) => ({ ...result, ...judge(result, largeSize / smallSize) }))
    .map((row) => ({ ...row, excess: row.error ? Number.MAX_VALUE : Math.max(row.growthExcess, row.ratioExcess) }))
    .sort((a, b) => b.excess - a.excess);
  const ms = (cost?: Cost) => (cost ? cost.ms.toPrecision(3).replace(/.*e.*/, digits(cost.ms)) : '–');
  const cells = rows.map((row) => [
    row.name,
    row.kind,
    row.error ? 'WRONG' : [row.growthExcess > 1 && 'GROWS', row.ratioExcess > 1 && 'SLOW'].filter(Boolean).join(' '),
    ...[ms(row.small), ms(row.large), ratioDigits(row.growth), ms(row.consul), ratioDigits(row.ratio)],
    digits(row.large?.length ?? Number.NaN),
  ]);
  const head = [
    'row',
    'kind',
    'verdict',
    `ms, ${digits(smallSize)}`,
    `ms, ${digits(largeSize)}`,
    'growth',
    'Consul',
    'ratio',
    'length',
  ];
  const ratios = rows.map(({ ratio }) => ratio).filter(Number.isFinite);
  const mean = Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length);
  const grown = rows.filter(({ growth }) => Number.isFinite(growth)).length;
  const growing = rows.filter(({ growthExcess }) => growthExcess > 1).length;
  const slow = rows.filter(({ ratioExcess }) => ratioExcess > 1).length;
  const verdict = (measured: number, isMet: boolean) => (measured === 0 ? 'not measured' : isMet ? 'met' : 'MISSED');
  const lines = [
    plainTable([head, ...cells]),
    ...rows.flatMap(({ name, error }) => (error ? `${name} is WRONG. ${error}` : [])),
    `Growth: ${verdict(grown, growing === 0)}. ${growing} of ${grown} rows grow more than ${limits.growth} times, and more than their response.`,
    `Beside Consul: ${verdict(ratios.length, slow === 0)}. ${slow} of ${ratios.length} rows cost more than ${limits.read} times Consul's read, or ${limits.write} times its write or command.`,
    `Geometric mean: ${verdict(ratios.length, mean <= limits.mean)}. The shared rows cost ${ratioDigits(mean)} of Consul's, and the limit is ${limits.mean}.`,
  ];
  return { text: lines.join('\n'), isMet: rows.every(({ excess }) => excess <= 1) && !(mean > limits.mean) };
}
