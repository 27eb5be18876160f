import { median } from '../percentiles.ts';
import { digits } from '../report/table.ts';

/** Of Manifest and of Consul, in one round. */
export type Pair<T> = readonly [manifest: T, consul: T];

/** The two take turns at being first, so that a machine that becomes slower harms neither. */
export async function alternate<System, T>(
  [manifest, consul]: Pair<System>,
  rounds: number,
  measure: (system: System) => Promise<T>,
): Promise<Pair<T>[]> {
  const pairs: Pair<T>[] = [];
  for (let round = 0; round < rounds; round++) {
    const isSwapped = round % 2 === 1;
    const first = await measure(isSwapped ? consul : manifest);
    const second = await measure(isSwapped ? manifest : consul);
    pairs.push(isSwapped ? [second, first] : [first, second]);
  }
  return pairs;
}

/** Medians with the least and the greatest value. The ratios are those within each round. */
export function compared(title: string, pairs: readonly Pair<number>[]): string[] {
  const columns = [
    pairs.map(([own]) => own),
    pairs.map(([, other]) => other),
    pairs.map(([own, other]) => own / other),
  ];
  const withSpread = (values: number[]) =>
    `${digits(median(values))} (${digits(Math.min(...values))} to ${digits(Math.max(...values))})`;
  return [title, ...columns.map(withSpread)];
}
