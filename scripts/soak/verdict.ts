/**
 * This file decides whether the samples of a soak level off, and whether each kind of load has worked.
 *
 * The command fails if a value grows by more than its tolerance, if a process ends, or if more than 1 % of the rounds
 * of a load fail. It compares the peaks of the last third of the run with those of the middle third, so a run of one
 * hour misses a leak that adds less than the tolerance in 20 minutes.
 *
 * The stores and caches that have a limit must fill in the first third. So each process has a heap of 256 MiB, and the
 * members have small values for `history-max-bytes`, `snapshot-every-bytes` and `keep-entries`, which the command
 * prints. No option shortens the ten minutes for which a removed instance is remembered, or the 10,000 changes in the
 * audit, which take 19 minutes to fill. A run of less than an hour can therefore report growth although nothing leaks.
 */

export const mebibyte = 2 ** 20;

/** A value may exceed that of the middle third by `share` of it plus `amount`. The amount has the unit of the samples. */
export const tolerances = {
  heapMiB: { share: 0.05, amount: 1 },
  /** The buffers and other memory of JavaScript objects that lies outside the heap. */
  externalMiB: { share: 0.1, amount: 2 },
  rssMiB: { share: 0.1, amount: 4 },
  openFiles: { share: 0.1, amount: 5 },
  diskMiB: { share: 0.1, amount: 1 },
  series: { share: 0.05, amount: 5 },
} as const;

export type Measure = keyof typeof tolerances;

/** A process without a data directory has no `diskMiB`, and one without metrics has no `series`. */
export interface Sample extends Partial<Readonly<Record<Measure, number>>> {
  readonly seconds: number;
  readonly process: string;
}

export interface Comparison {
  readonly process: string;
  readonly measure: Measure;
  readonly middle: number;
  readonly last: number;
  readonly allowed: number;
  readonly verdict: 'level' | 'grows' | 'no samples';
}

/**
 * Caches and logs fill and empty in turn, so only their peaks are comparable. The highest tenth of the samples is left
 * out, because a sample can fall into a moment in which a compaction has its data twice.
 */
function peakOf(values: readonly number[]): number {
  return values.toSorted((a, b) => b - a)[Math.floor(values.length / 10)] ?? Number.NaN;
}

/** Compares the last third of a run with its middle third. The first third is the time in which bounded stores fill. */
export function compareThirds(samples: readonly Sample[], runSeconds: number): Comparison[] {
  const thirdOf = ({ seconds }: Sample): number => Math.min(3, Math.ceil((3 * seconds) / runSeconds));
  return [...new Set(samples.map(({ process }) => process))].flatMap((process) =>
    (Object.keys(tolerances) as Measure[]).flatMap((measure): Comparison[] => {
      const own = samples.filter((sample) => sample.process === process && sample[measure] !== undefined);
      if (own.length === 0) return [];
      const peakIn = (third: number): number =>
        peakOf(own.filter((sample) => thirdOf(sample) === third).flatMap((sample) => sample[measure] ?? []));
      const [middle, last] = [peakIn(2), peakIn(3)];
      const allowed = middle * (1 + tolerances[measure].share) + tolerances[measure].amount;
      const verdict = Number.isNaN(middle + last) ? 'no samples' : last > allowed ? 'grows' : 'level';
      return [{ process, measure, middle, last, allowed, verdict }];
    }),
  );
}

export interface Tally {
  succeeded: number;
  failed: number;
  lastError?: string;
}

/** A busy machine can cause an election or a timeout, so a few rounds of a load may fail. */
export const allowedFailureShare = 0.01;

export function hasWorked({ succeeded, failed }: Tally): boolean {
  return succeeded > 0 && failed <= allowedFailureShare * (succeeded + failed);
}
