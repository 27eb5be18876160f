import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { type KeptRegistration, ManifestClient as RestClient, type ServiceView } from '../../../src/client/index.ts';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { Link } from '../../harness/link.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import type { ChaosCluster } from '../chaos-cluster.ts';
import { Churn } from './churn.ts';
import { type Change, Log, type Part, toChange } from './log.ts';
import { keepWithCommand, PythonObserver } from './programs.ts';
import { type CallReport, type FollowReport, problemsOfFollowers, type ReadReport } from './python-reports.ts';
import { Observations, Received } from './received.ts';
import { type Watcher, watchEvents, watchWithClient, watchWithCommand } from './watchers.ts';

const patienceMs = 180_000;
const watchesPerClient = 10;
const quietServices = 10;

/** Longer than any fault, and shorter than a run: an instance that is still listed at the end has had heartbeats. */
const keptTtl = { heartbeat_interval: 1, unhealthy_after: 20, remove_after: 30 };
const keptPerClient = 4;
const keptService = 'kept';
/** Instances that `keep_reading.py` reads. */
const steadyIds = ['one', 'two', 'three'];

const settings = { timeoutMs: patienceMs, discover: false };

export interface ObserverCounts {
  readonly watchers: number;
  readonly changes: number;
  /** Streams that raw watchers opened after their first one. */
  readonly reconnections: number;
  /** Watches that received the whole state because the changes were no longer known. */
  readonly resets: number;
  readonly viewReads: number;
  readonly pythonCalls: number;
}

/**
 * Every kind of client, watching, caching and sending heartbeats while faults happen: plain Server-Sent Events, the TypeScript
 * client over both protocols, the Python client and the command line.
 */
export class Observers {
  readonly #cluster: ChaosCluster;
  readonly #violation: (text: string) => void;
  readonly #end = new AbortController();
  readonly #observations: Observations;
  readonly #watchers: Watcher[] = [];
  readonly #clients: ManifestClient[] = [];
  readonly #kept: KeptRegistration[] = [];
  readonly #views: ServiceView[] = [];
  readonly #slowLinks: Link[] = [];
  #start = 0;
  #before: readonly Change[] = [];
  #churn: Churn | null = null;
  #command: ChildProcess | null = null;
  #viewReads = 0;
  #reading: NodeJS.Timeout | undefined;
  #python: {
    readonly following: PythonObserver<FollowReport>;
    readonly reading: PythonObserver<ReadReport>;
  } | null = null;
  /** Calls the registry, except while the whole cluster is down. */
  #caller: PythonObserver<CallReport> | null = null;
  #pythonCalls = 0;

  constructor(cluster: ChaosCluster, violation: (text: string) => void) {
    this.#cluster = cluster;
    this.#violation = violation;
    this.#observations = new Observations(violation);
  }

  /** Resolves when every observer sees the registry. @param watchers how many watches to open */
  async start(watchers: number): Promise<void> {
    const { urls, grpcAddresses } = this.#cluster.processes;
    for (let i = 0; i < quietServices; i++) await this.#register(`quiet-${i}`, 'only');
    const { headers, body } = await call(this.#cluster.processes.url(0), 'GET', '/v1/services?limit=1000');
    this.#start = Number(headers['x-manifest-index']);
    this.#before = body.map((record: InstanceRecord) => toChange('registered', record.revision, record));

    for (let number = 0; number < watchers; number++) this.#watchers.push(this.#openWatch(number));
    const command = new Received('chora-manifest watch', {}, this.#start, this.#observations);
    this.#watchers.push(watchWithCommand(urls, command, this.#start, this.#end.signal));
    for (const { received, done } of this.#watchers) {
      done.catch((error) => this.#violation(`${received.label} failed: ${String(error)}`));
    }
    this.#churn = new Churn(urls);

    this.#command = keepWithCommand(urls, keptService, 'by-command', keptTtl);
    const overRest = new RestClient(urls, settings);
    const overGrpc = new GrpcClient(grpcAddresses, settings);
    this.#clients.push(overRest, overGrpc);
    for (let i = 0; i < keptPerClient; i++) {
      await this.#keep(overRest, keptService, `over-rest-${i}`);
      await this.#keep(overGrpc, keptService, `over-grpc-${i}`);
    }
    for (const id of steadyIds) await this.#keep(overRest, 'steady', id);
    this.#views.push(
      ...[overRest, overGrpc].map((client) => client.follow({ services: [keptService] }, { keepMs: Infinity })),
    );
    await this.#startPython(urls);
    const isComplete = async () => {
      const listed = await this.#listKept();
      const isFollowed = listed?.length === this.#keptCount && this.#views.every(({ size }) => size === listed.length);
      return (isFollowed && this.#watchers.every(({ received }) => received.hasBegun)) || undefined;
    };
    await waitFor(isComplete, { timeoutMs: patienceMs, what: 'all observers to start' });
    this.#reading = setInterval(() => this.#readViews(), 50);
  }

  /** Stops all observers and reports each difference between what they saw. The cluster must be healthy. */
  async finish(): Promise<ObserverCounts> {
    await this.#churn?.stop();
    await this.endCalls();
    // From here on nothing changes: the reports of different clients are comparable.
    await this.#churn?.expired(this.#cluster.processes.url(0));
    const { headers } = await call(this.#cluster.processes.url(0), 'GET', '/v1/services?limit=1');
    const last = Number(headers['x-manifest-index']);
    // Each member must know the same history as the observers, or replace it by the state.
    for (const [i, url] of this.#cluster.processes.urls.entries()) {
      for (const from of [this.#start, null]) {
        const received = new Received(`late watcher of node-${i + 1} from ${from}`, {}, from, this.#observations);
        this.#watchers.push(watchEvents([url], received, { from, resumesBy: 'parameter' }, this.#end.signal));
      }
    }
    const log = await waitFor(
      () => {
        const known = new Log(this.#start, last, this.#before, this.#observations.changes);
        const late = this.#watchers.find(({ received }) => !received.isComplete(known));
        if (late) throw new Error(`${late.received.label} is not complete`);
        return known;
      },
      { timeoutMs: patienceMs, everyMs: 250, what: `all watchers to receive revision ${last}` },
    );
    for (const { received } of this.#watchers) this.#report(received.difference(log));
    this.#compareAcknowledged(log);
    this.#compareKept(log);
    await this.#compareViews();
    clearInterval(this.#reading);
    await this.#comparePython(log);
    await this.#endKept();
    const counted = (count: (received: Received) => number) =>
      this.#watchers.reduce((sum, { received }) => sum + count(received), 0);
    return {
      watchers: this.#watchers.length,
      changes: log.changes.length,
      reconnections: counted(({ reconnections }) => reconnections),
      resets: counted(({ resets }) => resets),
      viewReads: this.#viewReads,
      pythonCalls: this.#pythonCalls,
    };
  }

  /** Ends whatever is still running. */
  async close(): Promise<void> {
    this.#end.abort();
    clearInterval(this.#reading);
    await this.#churn?.stop();
    for (const each of Object.values(this.#python ?? {})) each.kill();
    this.#caller?.kill();
    this.#command?.kill('SIGKILL');
    for (const client of this.#clients) client.close();
    await Promise.all(this.#slowLinks.map((link) => link.close()));
    await Promise.allSettled(this.#watchers.map(({ done }) => done));
  }

  get #keptCount(): number {
    // By the TypeScript client over two protocols, by the command line, and two by the Python client.
    return 2 * keptPerClient + 1 + 2;
  }

  #report(problem: string | null): void {
    if (problem) this.#violation(problem);
  }

  async #register(name: string, id: string): Promise<void> {
    const { status } = await call(this.#cluster.processes.url(0), 'POST', '/v1/services', registration(name, id));
    if (status !== 201) throw new Error(`Registration of ${name} failed with status ${status}.`);
  }

  async #keep(client: ManifestClient, name: string, id: string): Promise<void> {
    // Heartbeats must fail during some faults. Without the hook, the client's warnings would bury the progress of the run.
    const options = { keepTrying: true, onFailure: () => {} };
    this.#kept.push(await client.keepRegistered(registration(name, id, { ttl: keptTtl }), options));
  }

  /** Two thirds read Server-Sent Events themselves, the others use the TypeScript client over REST or gRPC. */
  #openWatch(number: number): Watcher {
    const { network, all } = this.#cluster;
    const part = partOf(number);
    const label = `watcher ${number} of ${JSON.stringify(part)}`;
    const urls = rotated(all, number).map((member) => network.restUrl(member));
    if (number % 3 < 2) {
      const from = number % 5 === 0 ? null : this.#start;
      const resumesBy = number % 7 === 0 ? 'parameter' : 'header';
      const received = new Received(label, part, from, this.#observations);
      return watchEvents(urls, received, { from, resumesBy }, this.#end.signal);
    }
    const position = Math.floor(number / (3 * watchesPerClient));
    const addresses = rotated(all, position).map((member) => network.grpcAddress(member));
    this.#clients[position] ??=
      position % 2 === 0 ? new GrpcClient(addresses, settings) : new RestClient(urls, settings);
    const received = new Received(label, part, this.#start, this.#observations);
    return watchWithClient(this.#clients[position], received, this.#start, this.#end.signal);
  }

  async #startPython(urls: readonly string[]): Promise<void> {
    // A slow connection keeps the number of calls small.
    for (const { rest } of this.#cluster.processes.members) {
      const link = await Link.open(rest, Math.random);
      link.set({ kind: 'slow', delayMs: 25, jitterMs: 10, bytesPerSecond: null });
      this.#slowLinks.push(link);
    }
    const [following, reading] = await Promise.all([
      PythonObserver.start<FollowReport>('follow.py', urls),
      PythonObserver.start<ReadReport>('keep_reading.py', urls),
      this.startCalls(),
    ]);
    this.#python = { following, reading };
  }

  /** From here on every call must succeed, whatever happens to single members. */
  async startCalls(): Promise<void> {
    const urls = this.#slowLinks.map(({ port }) => `http://127.0.0.1:${port}`);
    this.#caller = await PythonObserver.start<CallReport>('keep_calling.py', urls);
  }

  async endCalls(): Promise<void> {
    const report = await this.#caller?.report();
    this.#caller = null;
    this.#pythonCalls += report?.calls ?? 0;
    for (const problem of report?.problems ?? []) this.#violation(`call of the Python client: ${problem}`);
  }

  /** Every read must find all kept instances. The first one that does not ends the reads. */
  #readViews(): void {
    for (const view of this.#views) {
      this.#viewReads++;
      const found = view.get(keptService).length;
      if (found === this.#keptCount && view.pick(keptService)?.status !== 'unhealthy') continue;
      this.#violation(`a view showed ${found} of ${this.#keptCount} kept instances at revision ${view.revision}`);
      clearInterval(this.#reading);
    }
  }

  async #listKept(): Promise<readonly InstanceRecord[] | null> {
    const { status, body } = await call(this.#cluster.processes.url(0), 'GET', `/v1/services/${keptService}/instances`);
    return status === 200 ? body : null;
  }

  #compareAcknowledged(log: Log): void {
    for (const { key, revision, leaseId } of this.#churn?.registrations ?? []) {
      const change = log.get(revision);
      if (change?.key === key && change.leaseId === leaseId) continue;
      this.#violation(`the registration of ${key} was acknowledged at ${revision}, where "${change?.text}" happened`);
    }
  }

  /** A kept instance is registered once, and then its status is `up` or, after a restart of the cluster, `unknown`. */
  #compareKept(log: Log): void {
    const isExpected = (text: string) => /^(registered \S+ up|status \S+ (up|unknown)) /.test(text);
    const changes = log.changes.filter(({ service }) => service === keptService || service === 'steady');
    for (const { revision, text } of changes) {
      if (!isExpected(text)) this.#violation(`a kept instance changed at ${revision}: "${text}"`);
    }
    const registered = changes.filter(({ type }) => type === 'registered').length;
    const expected = this.#keptCount + steadyIds.length;
    if (registered !== expected) this.#violation(`${registered} kept instances were registered, expected ${expected}`);
    for (const { id, state, reregistrations } of this.#kept) {
      if (state !== 'kept' || reregistrations > 0) {
        this.#violation(`${id} is ${state} and was registered again ${reregistrations} times`);
      }
    }
  }

  async #compareViews(): Promise<void> {
    const text = (records: readonly InstanceRecord[]) =>
      records
        .map(({ id, lease_id, status }) => `${id} ${lease_id} ${status}`)
        .sort()
        .join(', ');
    for (const view of this.#views) {
      await waitFor(async () => text(view.all()) === text((await this.#listKept()) ?? []) || undefined, {
        timeoutMs: patienceMs,
        what: 'a view to equal the registry',
      });
    }
  }

  async #comparePython(log: Log): Promise<void> {
    if (!this.#python) return;
    const { following, reading } = this.#python;
    const { counts, problems } = await reading.report();
    for (const problem of problems) this.#violation(`cache of the Python client: ${problem}`);
    if (counts.join() !== String(steadyIds.length)) {
      this.#violation(`the Python cache showed ${counts} instances, expected ${steadyIds.length}`);
    }
    const report = await following.report(`${log.last}\n`);
    for (const problem of problemsOfFollowers(report, log)) this.#violation(problem);
  }

  /** Whoever ends must no longer be listed. */
  async #endKept(): Promise<void> {
    for (const kept of this.#kept) {
      const { outcome } = await kept.stop();
      if (outcome !== 'deregistered') this.#violation(`${kept.id} ended as ${outcome}`);
    }
    if (this.#command) {
      const exited = once(this.#command, 'exit');
      this.#command.kill('SIGTERM');
      const [code] = await exited;
      if (code !== 7) this.#violation(`chora-manifest register --keep-alive ended with exit code ${code}, expected 7`);
    }
    const left = (await this.#listKept()) ?? [];
    if (left.length > 0) this.#violation(`${left.map(({ id }) => id)} ended and are still listed`);
  }
}

/** Half of the watches follow the service that changes most, four in ten a service that never changes. */
function partOf(number: number): Part {
  const [hot = '', warm = ''] = Churn.services;
  if (number % 2 === 0) return { service: hot };
  if (number % 10 !== 9) return { service: `quiet-${Math.floor(number / 10) % quietServices}` };
  const parts: readonly Part[] = [{}, { tag: 'odd' }, { service: warm }, { service: hot, tag: 'round' }];
  return parts[Math.floor(number / 10) % parts.length] ?? {};
}

function rotated<T>(items: readonly T[], by: number): T[] {
  return items.map((_, i) => items[(i + by) % items.length] as T);
}
