import { isLongRun } from '../../long-run.ts';

export const firstSeed: number = Number(process.env.COMPARISON_SEED ?? 1);

const seedCount = Number(process.env.COMPARISON_SEEDS ?? (isLongRun ? 6 : 1));

export const seeds: readonly number[] = Array.from({ length: seedCount }, (_, at) => firstSeed + at);
