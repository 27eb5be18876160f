import { posix } from 'node:path';
import { sleep } from '../../client/calls/facilities.ts';
import { inParallel } from '../../shared/base/in-parallel.ts';
import type { HealthEntry } from '../../shared/consul/imported.ts';
import { serversService } from '../../shared/consul/members-alias.ts';
import type { SourceInstance } from '../../shared/replicated/sources/sources.ts';
import type { Origin, OriginContext, Report } from '../origin.ts';
import { OriginError } from '../origin-error.ts';
import type { SyncLog, SyncProblem } from '../problems.ts';
import type { ConsulApi } from './consul-api.ts';
import { type Changes, ConsulChanges, maxPauseMs } from './consul-changes.ts';
import { ConsulReads, parallelReads } from './consul-reads.ts';
import { type KnownService, noInstances, readService } from './known-services.ts';
import { syncedInstance } from './synced-instance.ts';
import { type ReadSpellings, SyncedNames } from './synced-names.ts';

export interface FollowerSettings {
  readonly source: string;
  /** The names of the services to follow, as Consul has them. Without this list, all services are followed. */
  readonly services?: readonly string[] | undefined;
  /** Whether a Consul that shows no instance at all is believed. */
  readonly allowEmpty: boolean;
  /** Reads the instances that an earlier sync has left in the source, in the form that they had in Consul. */
  readCopies(): Promise<readonly HealthEntry[]>;
  readonly readSpellings: ReadSpellings;
}

/** The instances of each service, by its name in Consul. */
type Catalog = ReadonlyMap<string, KnownService>;

/** A blocking query does not show that Consul hangs, so the list of services is also read this often. */
const probeEveryMs = 3_000;

/** A change of the token's rights wakes no blocking query, so all services are also read this often. */
const readAllEveryMs = 60_000;

/**
 * Follows a Consul in rounds. A round reads the services that may have changed, and reports them only if all
 * its reads have succeeded. So an incomplete list never removes an instance, and neither does a list that Consul has
 * filtered by the rights of the token.
 */
export class ConsulFollower implements Origin {
  readonly source = { kind: 'consul', origin: (): string => `datacenter ${this.#datacenter}` };
  readonly #api: ConsulApi;
  readonly #settings: FollowerSettings;
  readonly #names: SyncedNames;
  #datacenter: string | undefined;
  #catalog: Catalog | null = null;
  #readAllAtMs = 0;

  constructor(api: ConsulApi, settings: FollowerSettings) {
    this.#api = api;
    this.#settings = settings;
    this.#names = new SyncedNames(settings.readSpellings);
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

  async #round(reads: ConsulReads, watched: ConsulChanges, context: OriginContext): Promise<void> {
    const { facilities, report } = context;
    const changes = watched.take();
    if (facilities.monotonicMs() >= this.#readAllAtMs) changes.everything = true;
    if (changes.everything) {
      this.#readAllAtMs = facilities.monotonicMs() + readAllEveryMs;
      await this.#checkDatacenter(reads);
    }
    const { value: shown, isFiltered } = await reads.serviceNames();
    const listed = new Set(shown);
    const isFirst = this.#catalog === null;
    let earlier: Promise<Catalog> | undefined;
    // Only a first round in which Consul hides something needs the copies of an earlier sync.
    const known = async () => {
      earlier ??= this.#catalog ? Promise.resolve(this.#catalog) : this.#earlierCatalog();
      return earlier;
    };
    const before: Catalog = this.#catalog ?? new Map();
    const unlisted = isFiltered ? [...(await known())].filter(([name, each]) => !listed.has(name) && hasAny(each)) : [];
    const names =
      this.#settings.services ??
      [...shown, ...unlisted.map(([name]) => name)].filter((name) => name !== serversService);
    await this.#names.choose(names);
    const outdated = names.filter((name) => isOutdated(name, before.get(name), listed.has(name), changes));
    const wanted = outdated.filter(isReadable);
    const count = isFirst ? progressLog(wanted.length, context) : undefined;
    const read = async (name: string) => {
      const service = await readService(name, reads, async () => (await known()).get(name));
      count?.();
      return [name, service] as const;
    };
    const fresh = new Map(await inParallel(wanted, parallelReads, read));
    const after: Catalog = new Map(names.map((name) => [name, fresh.get(name) ?? before.get(name) ?? noInstances]));
    const hasLostService = [...before].some(([name, { shown }]) => shown.length > 0 && !after.get(name)?.shown.length);
    // If Consul says what it hides, the token need not prove its sight.
    const hidesAny = [...after.values()].some(({ hidden }) => hidden.length > 0);
    if ((hasLostService || isFirst) && !hidesAny) await this.#checkSight(after, shown, reads);

    if (isFirst) {
      report.all(new Map([...after].map(([name, service]) => [name, this.#reportOf(name, service)])));
    } else {
      const gone = [...before.keys()].filter((name) => !after.has(name));
      // Comparing the entries is much cheaper than converting them.
      const changed = outdated.filter((name) => JSON.stringify(before.get(name)) !== JSON.stringify(after.get(name)));
      for (const name of changed) report.group(name, this.#reportOf(name, after.get(name) ?? noInstances));
      for (const name of gone) report.group(name, { instances: [], skipped: undefined, problems: [] });
    }
    this.#catalog = after;
  }

  async #earlierCatalog(): Promise<Catalog> {
    const byName = Map.groupBy(await this.#settings.readCopies(), ({ Service }) => Service.Service);
    return new Map([...byName].map(([name, hidden]) => [name, { shown: [], hidden }]));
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
    const filled = [...catalog].find(([, service]) => service.shown.length > 0)?.[0];
    for (const witness of [filled, serversService, shown.find((name) => name !== serversService)]) {
      if (witness !== undefined && (await reads.instancesOf(witness)).value.length > 0) return;
    }
    throw new OriginError(
      'Consul shows no instance at all, not even its own servers, so the token probably lacks a right',
      'unavailable',
      'let CONSUL_HTTP_TOKEN read the nodes, your services and the service "consul", or pass --allow-empty',
    );
  }

  #reportOf(service: string, known: KnownService): Report {
    const warning = (message: string): SyncProblem => ({ message, fields: { service } });
    if (!isReadable(service)) {
      const reason = 'Consul cannot return a service with this name. Rename it';
      // The number of its instances is unknown, but Consul lists only services that have one.
      const skipped = { count: 1, example: `${service}: ${reason}.` };
      return { instances: [], skipped, problems: [warning(`a service is not copied, because ${reason}`)] };
    }
    const instances: SourceInstance[] = [];
    const reasons: string[] = [];
    const name = this.#names.of(service);
    for (const [at, entry] of [...known.shown, ...known.hidden].entries()) {
      const result = syncedInstance(entry, this.#settings.source);
      if ('skipped' in result) reasons.push(result.skipped);
      else instances.push({ ...(at < known.shown.length ? result : unobserved(result)), name });
    }
    const problems = reasons.map((reason) => warning(`an instance is not copied. ${reason}`));
    if (known.hidden.length > 0) {
      const fix = 'Let the token read the service and its nodes, or follow only other services with --service';
      problems.push(warning(`Consul hides instances from CONSUL_HTTP_TOKEN, so their copies are unknown. ${fix}`));
    } else if (known.shown.length === 0 && this.#settings.services)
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
  known: KnownService | undefined,
  isListed: boolean,
  { everything, services, nodes }: Changes,
): boolean {
  if (everything || !known || services.has(name) || (!isListed && known.shown.length > 0)) return true;
  if (isListed && known.shown.length === 0 && known.hidden.length > 0) return true;
  return nodes.size > 0 && known.shown.some(({ Node }) => nodes.has(Node.Node));
}

/** Returns a function that counts a read of the first round, and logs the progress at most once a second. */
function progressLog(total: number, { facilities, log }: OriginContext): () => void {
  let [done, loggedMs] = [0, facilities.monotonicMs()];
  return () => {
    done++;
    if (facilities.monotonicMs() - loggedMs < 1_000) return;
    loggedMs = facilities.monotonicMs();
    log.info(`read ${done} of ${total} services of Consul`);
  };
}

function hasAny({ shown, hidden }: KnownService): boolean {
  return shown.length + hidden.length > 0;
}

/** An instance that was unhealthy stays so, because an `unknown` instance can get traffic. */
function unobserved({ warning: _warning, ...instance }: SourceInstance): SourceInstance {
  return instance.status === 'up' ? { ...instance, status: 'unknown' } : instance;
}
