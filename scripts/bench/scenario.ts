import type { LoadPlan, LoadResult, PacedPlan, PacedResult } from './load/load.ts';
import type { EtcdBinary, NodeBinary } from './machine.ts';
import type { EtcdOptions, EtcdSystem } from './systems/etcd-system.ts';
import type { ManifestOptions, ManifestSystem } from './systems/manifest-system.ts';
import type { System } from './systems/system.ts';

/** One measurement of the benchmark, under `scenarios/`. */
export interface Scenario {
  /** `--only` takes this name. */
  readonly name: string;
  readonly title: string;
  run(stage: Stage): Promise<Measured>;
}

/** What a scenario works with. All that it starts is ended after it, whatever happens. */
export interface Stage {
  readonly settings: StageSettings;
  /** If true, `startFleets` begins with the cluster of `--previous`. */
  startsPreviousFirst?: boolean;
  /** The directory is on the disk that is measured, and is emptied after the scenario. */
  readonly directory: string;
  /** Aborted when the benchmark is interrupted. */
  readonly signal: AbortSignal;
  /** Lists are measured with each of them. */
  readonly nodes: readonly NodeBinary[];
  /** The versions of etcd, of which the first is measured in every comparison. Empty when nothing is compared. */
  readonly etcds: readonly EtcdBinary[];
  say(line: string): void;
  startManifest(options?: ManifestOptions): Promise<ManifestSystem>;
  /** `null`: it is not to be compared with, or not installed. */
  startEtcd(options?: EtcdOptions): Promise<EtcdSystem | null>;
  /** Ends systems before the scenario does, to make room for others. */
  end(...systems: readonly (System | null)[]): Promise<void>;
  /** Stops the other systems of the scenario where they are, and lets the given ones go on. `null` stops all. */
  onlyRuns(...systems: readonly (System | null)[]): Promise<void>;
  /** Asks with the generator that fits: wrk, h2load or the own one. @throws Error when any answer is wrong */
  load(plan: LoadPlan): Promise<LoadResult>;
  /**
   * Several of these loads can run at once. Failures are among the results.
   * @param measuring called when the warm-up is over
   * @throws Error when a connection breaks
   */
  pacedLoad(plan: PacedPlan, measuring: () => void): Promise<PacedResult>;
}

export interface StageSettings {
  /** How often each measurement is repeated, the systems in turn. */
  readonly rounds: number;
  readonly durationMs: number;
  /** Before each measurement. */
  readonly warmUpMs: number;
  /** How long the scenario `ordinary` lets each load run before it measures, if not for its usual time. */
  readonly settleMs?: number | undefined;
  /** Path of `bin/chora-manifest.js` of another version. */
  readonly previous?: string | undefined;
  /** The scenarios omit their further cases, so that a comparison of two builds takes only minutes. */
  readonly mainCases?: boolean | undefined;
}

/** What came out, ready to be shown: a table. */
export interface Measured {
  /** How it was measured, in sentences. */
  readonly method: string;
  readonly columns: readonly Column[];
  readonly rows: readonly Row[];
}

export interface Column {
  readonly key: string;
  readonly title: string;
  readonly unit?: string;
}

export interface Row {
  readonly case: string;
  readonly system: string;
  readonly operation: string;
  /** The keys are those of the columns. The values are medians if there were several rounds. */
  readonly values: Readonly<Record<string, number | string | null>>;
  readonly rounds?: readonly Readonly<Record<string, number>>[];
}

/** Returns the case or load in a list, which is empty in a run of only the main cases. */
export function further<T>({ settings }: Stage, one: T): T[] {
  return settings.mainCases ? [] : [one];
}
