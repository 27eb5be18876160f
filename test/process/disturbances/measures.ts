/** Says what the cases count, and when one build is worse than another. Less is better for every measure. */

/** Two runs of the same build can differ by this much, unless a case states its own noise. */
const usualNoise = {
  /** A paused instance gets a trial call from time to time, so the speed of the machine decides a few calls. */
  failedCalls: 4,
  repeatedPosts: 0,
  /** These calls reached a drained instance although the other instances could answer them. */
  callsAtDrained: 0,
  /** A busy machine delays the end of a process, whereas a stop that waits for the whole grace takes 25 s. */
  stopSeconds: 5,
  /** A read has waited for this long at most. A busy machine delays the registry's verdict. */
  waitSeconds: 5,
  /** These responses had an end, and did not reach it. */
  cutResponses: 0,
  /** These streams were cut, and their callers got no error. */
  hiddenCuts: 0,
  /** These drains were refused although enough other processes responded. */
  refusedDrains: 0,
  /** These drains were granted although too few other processes responded. */
  unsafeDrains: 0,
  /** These restarts stopped the last running instance of a service. */
  outages: 0,
  /** These instances run, but are not listed as `up` at an address where they respond. */
  unreachableInstances: 0,
} as const;

export type Measure = keyof typeof usualNoise;

export type Counts = Partial<Record<Measure, number>>;

/** The key is a variant of the case, such as an HTTP library or a kind of server. */
export type CountsByVariant = Readonly<Record<string, Counts>>;

export interface Row {
  readonly variant: string;
  readonly measure: Measure;
  /** The key is the name of a contender. */
  readonly figures: Readonly<Record<string, number>>;
}

/** @param results the counts of each contender, by its name */
export function toRows(results: ReadonlyMap<string, CountsByVariant>): Row[] {
  const rows = new Map<string, Row>();
  for (const [name, variants] of results) {
    for (const [variant, counts] of Object.entries(variants)) {
      for (const [measure, figure] of Object.entries(counts) as [Measure, number][]) {
        const key = `${measure} ${variant}`;
        rows.set(key, { variant, measure, figures: { ...rows.get(key)?.figures, [name]: figure } });
      }
    }
  }
  return [...rows.values()];
}

/** Returns the rows in which a contender is worse than the best of the others, by more than the noise. */
export function findLosses(rows: readonly Row[], name: string, ownNoise: Counts = {}): Row[] {
  const noise = { ...usualNoise, ...ownNoise };
  return rows.filter(({ measure, figures: { [name]: own = Number.POSITIVE_INFINITY, ...others } }) => {
    const best = Math.min(...Object.values(others));
    return own > best + noise[measure];
  });
}

export function formatRow({ variant, measure, figures }: Row): string {
  const columns = Object.entries(figures).map(([name, figure]) => `${name}: ${String(figure).padEnd(6)}`);
  return `${measure.padEnd(22)}${variant.padEnd(13)}${columns.join('')}`.trimEnd();
}
