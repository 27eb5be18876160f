import type { Omissions, SourceInstance } from '../shared/replicated/sources/sources.ts';
import { type HolderCalls, SourceHolder, type SourceHolderOptions } from './holder/source-holder.ts';
import type { Origin, OriginContext, OriginReports, Report } from './origin.ts';
import { type SyncLog, SyncProblems } from './problems.ts';
import { type OutageWording, Readings } from './readings.ts';

/** The settings of a source that do not depend on its origin. */
export type SyncSettings = Pick<
  SourceHolderOptions,
  'name' | 'holder' | 'takeover_after' | 'unknown_after' | 'remove_after'
>;

/** Keeps a source equal to an origin. Only the runner tells the holder what is skipped, and whether the origin responds. */
export class SyncRunner {
  readonly holder: SourceHolder;
  readonly #origin: Origin;
  readonly #context: OriginContext;
  readonly #stopping = new AbortController();

  constructor(calls: HolderCalls, origin: Origin, settings: SyncSettings, log: SyncLog) {
    this.holder = new SourceHolder(calls, { ...settings, ...origin.source });
    this.#origin = origin;
    this.#context = contextOf(this.holder, origin, {
      facilities: calls.facilities,
      log,
      signal: this.#stopping.signal,
    });
  }

  /**
   * Follows the origin until `stop` is called.
   * @throws the error of `Origin.follow` or of `SourceHolder.ended`. The caller must then call `stop`
   */
  async run(): Promise<void> {
    await Promise.race([this.#origin.follow(this.#context), this.holder.ended]);
  }

  /** Gives the source up, so that a standby can take over at once. The instances stay. It never rejects. */
  stop(): Promise<void> {
    this.#stopping.abort();
    return this.holder.stop();
  }
}

/** Connects the reports and the readings of an origin with a holder. */
export function contextOf(
  holder: SourceHolder,
  wording: OutageWording,
  { facilities, log, signal }: Pick<OriginContext, 'facilities' | 'log' | 'signal'>,
): OriginContext {
  const readings = new Readings(facilities, log, wording);
  holder.originResponds(false);
  readings.subscribe(() => holder.originResponds(readings.isCurrent));
  return { report: new HolderReports(holder, log), readings, holder, facilities, log, signal };
}

/** Passes the reports of an origin to the holder, adds up what the groups skip, and logs their problems. */
class HolderReports implements OriginReports {
  readonly #holder: SourceHolder;
  readonly #problems: SyncProblems;
  readonly #skipped = new Map<string, Omissions>();
  #skippedCount = 0;

  constructor(holder: SourceHolder, log: SyncLog) {
    this.#holder = holder;
    this.#problems = new SyncProblems(log);
  }

  all(groups: ReadonlyMap<string, Report>): void {
    const groupOf = new Map<SourceInstance, string>();
    for (const [group, report] of groups) {
      for (const instance of report.instances) groupOf.set(instance, group);
      this.#note(group, report);
    }
    for (const group of [...this.#skipped.keys(), ...this.#problems.topics]) {
      if (!groups.has(group)) this.#note(group, { skipped: undefined, problems: [] });
    }
    this.#holder.set(groupOf.keys(), (instance) => groupOf.get(instance) ?? '');
  }

  group(group: string, report: Report): void {
    this.#note(group, report);
    this.#holder.setGroup(group, report.instances);
  }

  instance({ put, remove }: Parameters<OriginReports['instance']>[0]): void {
    if (put) this.#holder.put(put);
    if (remove) this.#holder.remove(remove);
  }

  position(position: number): void {
    this.#holder.setPosition(position);
  }

  dataLoss(): void {
    this.#holder.withholdRemovals();
  }

  #note(group: string, { skipped, problems }: Omit<Report, 'instances'>): void {
    this.#problems.set(group, problems);
    this.#skippedCount += (skipped?.count ?? 0) - (this.#skipped.get(group)?.count ?? 0);
    if (skipped) this.#skipped.set(group, skipped);
    else this.#skipped.delete(group);
    const [first] = this.#skipped.values();
    this.#holder.setSkipped(first && { count: this.#skippedCount, example: first.example });
  }
}
