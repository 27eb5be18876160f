import type { Measured, Row } from '../scenario.ts';

/** Lines of cells, the head first. */
export function cellsOf({ columns, rows }: Pick<Measured, 'columns' | 'rows'>): string[][] {
  // A column in which nobody has a value is not shown.
  const shown = columns.filter(({ key }) => rows.some(({ values }) => (values[key] ?? null) !== null));
  const head = ['case', 'system', 'operation', ...shown.map(({ title, unit }) => (unit ? `${title}, ${unit}` : title))];
  return [
    head,
    ...rows.map((row) => [row.case, row.system, row.operation, ...shown.map(({ key }) => figureText(row, key))]),
  ];
}

/** Returns a row's figure. If its rounds differ by more than a third, their range follows in parentheses. */
export function figureText({ values, rounds = [] }: Row, key: string, unit = '', scale = 1): string {
  const value = values[key] ?? '';
  if (typeof value === 'string') return value;
  const all = rounds.flatMap((round) => round[key] ?? []);
  const [least, most] = [Math.min(...all), Math.max(...all)];
  const range = most > (least * 4) / 3 ? ` (${digits(least * scale)}–${digits(most * scale)})` : '';
  return `${digits(value * scale)}${unit && ` ${unit}`}${range}`;
}

/** Adds a row for each row that was also measured with `--previous`. It has this build's figures divided by those. */
export function withRatiosToPrevious(measured: Measured): Measured {
  const ratios = measured.rows.flatMap((row): Row[] => {
    const isBeside = (other: Row) => other.case === row.case && other.operation === row.operation;
    const previous = measured.rows.find((other) => other.system === 'manifest, previous' && isBeside(other));
    if (row.system !== 'manifest' || !previous) return [];
    const values = Object.entries(row.values).flatMap(([key, value]) => {
      const ratio = Number(value) / Number(previous.values[key]);
      return typeof value === 'number' && Number.isFinite(ratio) ? [[key, ratio]] : [];
    });
    return [{ ...row, system: 'ratio to previous', values: Object.fromEntries(values), rounds: [] }];
  });
  return { ...measured, rows: [...measured.rows, ...ratios] };
}

/** Returns about three significant digits, with commas between the thousands. A count has no decimals. */
export function digits(value: number): string {
  if (!Number.isFinite(value)) return '–';
  if (Math.abs(value) >= 100 || Number.isInteger(value)) return Math.round(value).toLocaleString('en-US');
  if (Math.abs(value) >= 10) return value.toFixed(1);
  return value.toFixed(2);
}

/** A small ratio keeps its decimals even if it is whole, because it is no count. */
export const ratioDigits = (ratio: number): string => (ratio < 10 ? ratio.toFixed(2) : digits(ratio));

/** Formats the table for a terminal. */
export function plainTable(cells: readonly (readonly string[])[]): string {
  const widths = (cells[0] ?? []).map((_, i) => Math.max(...cells.map((row) => row[i]?.length ?? 0)));
  return cells
    .map((row) =>
      row.map((text, i) => (i < 3 ? text.padEnd(widths[i] ?? 0) : text.padStart(widths[i] ?? 0))).join('  '),
    )
    .join('\n');
}
