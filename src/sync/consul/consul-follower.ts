import { posix } from 'node:path';
import { sleep } from '../../client/calls/facilities.ts';
import type { HealthEntry } from '../../shared/consul/imported.ts';
import { serversService } from '../../shared/consul/members-alias.ts';
import type { SourceInstance } from '../../shared/replicated/sources/sources.ts';
import type { Origin, OriginContext, Report } from '../origin.ts';
import { OriginError } from '../origin-error.ts';
import type { SyncLog, SyncProblem } from '../problems.ts';
import type { ConsulApi } from './consul-api.ts';
import { type Changes, ConsulChanges, maxPauseMs } from './consul-changes.ts';
import { ConsulReads } from './consul-reads.ts';
import { syncedInstance } from './synced-instance.ts';

export interface FollowerSettings {
  readonly source: string;
  /** The names of the services to follow, as Consul has them. Without this list, all services are followed. */
  readonly services?: readonly string[] | undefined;
  /** Whether a Consul that shows no instance at all is believed. */
  readonly allowEmpty: boolean;
}

/** The instances of each service, by its name in Consul. */
type Catalog = ReadonlyMap<string, readonly HealthEntry[]>;

/** A blocking query does not show that Consul hangs, so the list of services is also read this often. */
const probeEveryMs = 3_000;

/** A change of the token's rights wakes no blocking query, so all services are also read this often. */
const readAllEveryMs = 60_000;

const parallelReads = 8;

/**
 * Follows a Consul in rounds. A round reads the services that may have changed, and reports them only if all
 * its reads have succeeded. So an incomplete list never removes an instance.
 */
export class ConsulFollower implements Origin {
  readonly source = { kind: 'consul', origin: (): string => `datacenter ${this.#datacenter}` };
  readonly #api: ConsulApi;
  readonly #settings: FollowerSettings;
  #datacenter: string | undefined;
  #catalog: Catalog | null = null;
  #readAllAtMs = 0;

  constructor(api: ConsulApi, settings: FollowerSettings) {
    this.#api = api;
    this.#settings = settings;
  }

  problemOf({ message, hint }: OriginError): SyncProblem {
    return {
      message: `cannot follow Consul, so the source is not renewed and nothing is removed: ${message}`,
      fields: { hint: hint ?? undefined },
    };
  }

  logRecovery(log: SyncLog): void {
    log.info('Consul can be read again');
  }

  async follow(context: OriginContext): Promise<void> {
    const { facilities, readings, signal } = context;
    const reading = readings.add();
    const reads = new ConsulReads(this.#api, signal);
    const changes = new ConsulChanges(reads, context);
    const attempt = async () => {
      await changes.started;
      const startMs = facilities.monotonicMs();
      // A round that has failed may have taken changes that it has not read.
      if (!reading.isCurrent) this.#readAllAtMs = -Infinity;
      await this.#round(reads, changes, context);
      reading.succeeded();
      // This pause leaves a large and busy Consul alone for at least half of the time.
      await sleep(facilities, Math.min(facilities.monotonicMs() - startMs, probeEveryMs), signal);
      await changes.next(probeEveryMs);
    };
    await Promise.all([changes.ended, reading.repeat(attempt, { signal, longestPauseMs: maxPauseMs })]);
  }

  async #round(reads: ConsulReads, watched: ConsulChanges, { facilities, report }: OriginContext): Promise<void> {
    const changes = watched.take();
    if (facilities.monotonicMs() >= this.#readAllAtMs) changes.everything = true;
    if (changes.everything) {
      this.#readAllAtMs = facilities.monotonicMs() + readAllEveryMs;
      await this.#checkDatacenter(reads);
    }
    const shown = await reads.serviceNames();
    const names = this.#settings.services ?? shown.filter((name) => name !== serversService);
    const before: Catalog = this.#catalog ?? new Map();
    const listed = new Set(shown);
    const outdated = names.filter((name) => isOutdated(name, before.get(name), listed.has(name), changes));
    const fresh = await readEach(outdated.filter(isReadable), reads);
    const after: Catalog = new Map(names.map((name) => [name, fresh.get(name) ?? before.get(name) ?? []]));
    const hasLostService = [...before].some(([name, entries]) => entries.length > 0 && !after.get(name)?.length);
    if (hasLostService || this.#catalog === null) await this.#checkSight(after, shown, reads);

    if (this.#catalog === null) {
      report.all(new Map([...after].map(([name, entries]) => [name, this.#reportOf(name, entries)])));
    } else {
      const gone = [...before.keys()].filter((name) => !after.has(name));
      // Comparing the entries is much cheaper than converting them.
      const changed = outdated.filter((name) => JSON.stringify(before.get(name)) !== JSON.stringify(after.get(name)));
      for (const name of changed) report.group(name, this.#reportOf(name, after.get(name) ?? []));
      for (const name of gone) report.group(name, { instances: [], skipped: undefined, problems: [] });
    }
    this.#catalog = after;
  }

  async #checkDatacenter(reads: ConsulReads): Promise<void> {
    const datacenter = await reads.datacenter();
    this.#datacenter ??= datacenter;
    if (datacenter === this.#datacenter) return;
    const message = `${this.#api.url} now belongs to the datacenter ${datacenter}, and not to ${this.#datacenter}`;
    throw new OriginError(message, 'misconfigured', 'follow each datacenter with its own --source');
  }

  /**
   * Consul reports no error to a token that lacks a right: it omits the services. So before a service counts as empty, the
   * token must show, after all other reads, that it still sees some instance.
   */
  async #checkSight(catalog: Catalog, shown: readonly string[], reads: ConsulReads): Promise<void> {
    if (this.#settings.allowEmpty) return;
    const filled = [...catalog].find(([, entries]) => entries.length > 0)?.[0];
    for (const witness of [filled, serversService, shown.find((name) => name !== serversService)]) {
      if (witness !== undefined && (await reads.instancesOf(witness)).length > 0) return;
    }
    throw new OriginError(
      'Consul shows no instance at all, not even its own servers, so the token probably lacks a right',
      'unavailable',
      'let CONSUL_HTTP_TOKEN read the nodes, your services and the service "consul", or pass --allow-empty',
    );
  }

  #reportOf(service: string, entries: readonly HealthEntry[]): Report {
    const warning = (message: string): SyncProblem => ({ message, fields: { service } });
    if (!isReadable(service)) {
      const reason = 'Consul cannot return a service with this name. Rename it';
      // The number of its instances is unknown, but Consul lists only services that have one.
      const skipped = { count: 1, example: `${service}: ${reason}.` };
      return { instances: [], skipped, problems: [warning(`a service is not copied, because ${reason}`)] };
    }
    const instances: SourceInstance[] = [];
    const reasons: string[] = [];
    for (const entry of entries) {
      const result = syncedInstance(entry, this.#settings.source);
      if ('skipped' in result) reasons.push(result.skipped);
      else instances.push(result);
    }
    const problems = reasons.map((reason) => warning(`an instance is not copied. ${reason}`));
    if (entries.length === 0 && this.#settings.services)
      problems.push(warning('Consul shows no instance of this service'));
    const skipped = reasons.length > 0 ? { count: reasons.length, example: `${service}: ${reasons[0]}` } : undefined;
    return { instances, skipped, problems };
  }
}

/** Consul registers a name such as `a//b`, but redirects each request for it. One such name must not stop the sync. */
function isReadable(name: string): boolean {
  return posix.normalize(`/${name}`) === `/${name}`;
}

function isOutdated(
  name: string,
  known: readonly HealthEntry[] | undefined,
  isListed: boolean,
  { everything, services, nodes }: Changes,
): boolean {
  if (everything || !known || services.has(name) || (!isListed && known.length > 0)) return true;
  return nodes.size > 0 && known.some(({ Node }) => nodes.has(Node.Node));
}

async function readEach(names: readonly string[], reads: ConsulReads): Promise<Catalog> {
  const catalog = new Map<string, readonly HealthEntry[]>();
  const waiting = [...names];
  const work = async () => {
    for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
      catalog.set(name, await reads.instancesOf(name));
    }
  };
  try {
    await Promise.all(Array.from({ length: parallelReads }, work));
    return catalog;
  } finally {
    // After a failure, the other workers stop too.
    waiting.length = 0;
  }
}
