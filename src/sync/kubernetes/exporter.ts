import { sleep } from '../../client/calls/facilities.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { OriginReports, Report } from '../origin.ts';
import { type SyncLog, SyncProblems } from '../problems.ts';
import { exportedInstances } from './exported-instances.ts';
import { LostNamespaces } from './lost-namespaces.ts';
import { type EndpointSlice, keyOf, labels, manager, type Service, serviceKeyOf } from './objects.ts';
import { PodVersions } from './pod-versions.ts';
import type { WatchedLists, WatchedNamespace } from './watched-lists.ts';

const retryMs = 2_000;

/** The omissions of lost namespaces belong to no service, so they form a group that no label can name. */
const lostGroup = '(lost namespaces)';

export interface ExporterOptions {
  readonly lists: WatchedLists;
  readonly report: Pick<OriginReports, 'all' | 'group'>;
  readonly source: string;
  /** `null` stands for all namespaces. */
  readonly namespaces: readonly (string | null)[];
  /** Reads the instances that the source has in the registry. */
  readonly readSource: (signal: AbortSignal) => Promise<readonly InstanceRecord[]>;
  /** The instances of a namespace that keeps failing are removed after this time. */
  readonly removeAfterMs: number;
  readonly log: SyncLog;
}

/**
 * Reports the endpoints of labelled Services. A failed or incomplete list never removes an
 * instance: a namespace that cannot be read keeps its last instances, which then age.
 */
export class Exporter {
  readonly #options: ExporterOptions;
  readonly #namespaces: readonly WatchedNamespace[];
  readonly #lost: LostNamespaces;
  readonly #problems: SyncProblems;
  readonly #services = new Groups<Service>((service) => service.metadata.labels?.[labels.export] ?? '');
  readonly #slices = new Groups<EndpointSlice>(serviceKeyOf);
  /** The instances of these services of Manifest must be computed again. */
  readonly #changedNames = new Set<string>();
  /** This controller is aborted when each namespace is current or lost for the first time. */
  readonly #settled = new AbortController();
  /** The source had these instances at the start. */
  readonly #earlier = new Map<string, InstanceRecord[]>();
  readonly #versions = new Map<string, PodVersions>();
  #phase: 'starting' | 'ready' | 'reported' | 'stopped' = 'starting';
  #isScheduled = false;

  constructor(options: ExporterOptions) {
    this.#options = options;
    const { lists, namespaces, removeAfterMs, log } = options;
    this.#problems = new SyncProblems(log);
    const selectors = { services: labels.export, slices: `${labels.export},${labels.managedBy}!=${manager}` };
    this.#namespaces = lists.add(namespaces, selectors, {
      onService: (before, after) => {
        for (const name of this.#services.replace(before, after)) this.#changedNames.add(name);
        this.#schedule();
      },
      onSlice: (before, after) => {
        for (const key of this.#slices.replace(before, after)) {
          const name = this.#services.groupOf(key);
          if (name !== undefined) this.#changedNames.add(name);
        }
        this.#schedule();
      },
      onState: () => this.#report(),
    });
    this.#lost = new LostNamespaces(this.#namespaces, lists.facilities, removeAfterMs, () => this.#report(true));
  }

  /** @throws OriginError if the first lists fail for a reason that only the user can remove */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => {
      this.#phase = 'stopped';
      this.#lost.stop();
      this.#settled.abort();
    });
    await Promise.all([this.#start(signal), ...this.#namespaces.map((namespace) => namespace.run(signal))]);
  }

  /**
   * The first report removes all instances that it lacks, so it must have those of the lost namespaces. It must also keep
   * the versions of the pods.
   */
  async #start(signal: AbortSignal): Promise<void> {
    const { lists, readSource } = this.#options;
    await new Promise((resolve) => this.#settled.signal.addEventListener('abort', resolve));
    while (!signal.aborted) {
      try {
        for (const record of await readSource(signal)) {
          if (!this.#earlier.get(record.name)?.push(record)) this.#earlier.set(record.name, [record]);
        }
        break;
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof RegistryError && !error.retryable) {
          // A token that cannot read the source may still write it.
          if (this.#namespaces.every(({ hasBeenCurrent }) => hasBeenCurrent)) break;
          throw error;
        }
        this.#problems.set('the source', [`cannot read the source, and will try again: ${errorText(error)}`]);
        await sleep(lists.facilities, retryMs, signal);
      }
    }
    if (signal.aborted) return;
    this.#phase = 'ready';
    this.#report(true);
  }

  /** Events that arrive together cause one report. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.lists.facilities.after(0, () => {
      this.#isScheduled = false;
      this.#report();
    });
  }

  /** @param isAllChanged whether the instances of all services must be computed again */
  #report(isAllChanged = false): void {
    if (this.#phase === 'stopped') return;
    const { lists, report, log } = this.#options;
    const { responds } = lists;
    if (this.#lost.update(responds) || isAllChanged) {
      for (const name of [...this.#services.groups, ...this.#earlier.keys()]) this.#changedNames.add(name);
    }
    if (!responds) return;
    if (this.#namespaces.every((each) => each.hasBeenCurrent || this.#lost.has(each))) this.#settled.abort();
    if (this.#phase === 'starting') return;
    const groups = new Map([...this.#changedNames].map((name) => [name, this.#reportOf(name)]));
    groups.set(lostGroup, { instances: [], skipped: this.#lost.omissions, problems: [] });
    this.#changedNames.clear();
    if (this.#phase === 'reported') {
      for (const [name, group] of groups) report.group(name, group);
      return;
    }
    this.#phase = 'reported';
    log.info(`Services with the label ${labels.export}: ${this.#services.size}`);
    report.all(groups);
  }

  #reportOf(name: string): Report {
    const unread = new Set(this.#namespaces.filter((each) => !each.hasBeenCurrent).map((each) => each.name));
    const exported = this.#services
      .get(name)
      .filter(({ metadata }) => !unread.has(metadata.namespace))
      .map((service) => ({ service, slices: this.#slices.get(keyOf(service)) }));
    const logKept = (kept: string, label: string) =>
      this.#options.log.info(
        `the running pods of ${name} keep the version ${kept}, and only new pods get ${label}; if the running pods have that version already, restart them`,
      );
    const versions = this.#versions.get(name) ?? new PodVersions(this.#earlier.get(name), logKept);
    const { instances, skipped, problems } = exportedInstances(this.#options.source, name, exported, versions);
    // If an id occurs twice, the later instance replaces the earlier one.
    const all = [...this.#lost.unread(this.#earlier.get(name) ?? []), ...instances];
    versions.keepOnly(new Set(all.map(({ id }) => id)), this.#options.lists.facilities.monotonicMs());
    if (exported.length > 0) this.#versions.set(name, versions);
    else this.#versions.delete(name);
    return { instances: this.#lost.aged(all), skipped, problems };
  }
}

/** Indexes objects by a group that can change, such as the value of a label. */
class Groups<Item extends Service | EndpointSlice> {
  readonly #groupOfItem: (item: Item) => string;
  readonly #groups = new Map<string, Map<string, Item>>();
  readonly #groupByKey = new Map<string, string>();

  constructor(groupOf: (item: Item) => string) {
    this.#groupOfItem = groupOf;
  }

  get size(): number {
    return this.#groupByKey.size;
  }

  get groups(): Iterable<string> {
    return this.#groups.keys();
  }

  get(group: string): Item[] {
    return [...(this.#groups.get(group)?.values() ?? [])];
  }

  groupOf(key: string): string | undefined {
    return this.#groupByKey.get(key);
  }

  /** @returns the groups that have changed */
  replace(before: Item | undefined, after: Item | undefined): string[] {
    if (before) {
      const group = this.#groupOfItem(before);
      this.#groupByKey.delete(keyOf(before));
      this.#groups.get(group)?.delete(keyOf(before));
      if (this.#groups.get(group)?.size === 0) this.#groups.delete(group);
    }
    if (after) {
      const group = this.#groupOfItem(after);
      this.#groupByKey.set(keyOf(after), group);
      this.#groups.set(group, (this.#groups.get(group) ?? new Map()).set(keyOf(after), after));
    }
    return [before, after].flatMap((item) => (item ? this.#groupOfItem(item) : []));
  }
}
