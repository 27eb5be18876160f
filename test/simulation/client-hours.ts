import type { Facilities } from '../../src/client/calls/facilities.ts';
import type { ServiceView } from '../../src/client/discovery/service-view.ts';
import { ManifestClient } from '../../src/client/manifest-client.ts';
import type { KeptRegistration } from '../../src/client/registration/kept-registration.ts';
import type { WatchEvent } from '../../src/shared/model/results.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { SimulatedCluster } from './cluster.ts';
import { SimulatedRandom } from './random.ts';
import { faultKinds, type Scenario, scenarioOf } from './scenario.ts';
import { SimulatedTransport } from './simulated-transport.ts';
import { SimulatedWorld } from './world.ts';

const minute = 60_000;
const hour = 60 * minute;

/** Instances that are kept registered, one client each. */
const instances = 12;

/** Time for elections, reconnects and heartbeats to settle before caches are compared. */
const settleMs = 3 * minute;

/**
 * Hours in the life of clients: they register, follow and watch through long quiet periods, failovers, restarts of all
 * members and a total loss of the registry. After each event, every client's cache must equal the registry's state. During the
 * total loss, no cache may be without instances of a service.
 */
export class ClientHours {
  readonly counts = { checks: 0, killedLeaders: 0, restartsOfAll: 0, totalLosses: 0, changes: 0 };
  readonly #world = new SimulatedWorld(null);
  readonly #random: SimulatedRandom;
  readonly #scenario: Scenario;
  readonly #facilities: Facilities;
  readonly #kept: KeptRegistration[] = [];
  readonly #views = new Map<string, ServiceView>();
  /** What a client knows that applies the events of a watch by itself. */
  readonly #watched = new Map<string, InstanceRecord>();
  #cluster: SimulatedCluster;
  #afterEvent = () => {};

  constructor(seed: number) {
    this.#random = new SimulatedRandom(`client hours ${seed}`);
    const scenario = scenarioOf(seed, { without: faultKinds });
    this.#scenario = {
      ...scenario,
      ids: ['a', 'b', 'c'],
      rates: {},
      maxRate: 1,
      minRate: 1,
      latenessMs: 1,
      settings: {
        ...scenario.settings,
        tickMs: 250,
        electionTimeoutMs: 3_000,
        raftHeartbeatMs: 1_000,
        snapshotEveryEntries: 5_000,
        keepEntries: 1_000,
        ttlPolicy: {
          heartbeatIntervalSeconds: 10,
          unhealthyAfterSeconds: 30,
          removeAfterSeconds: 60,
          minimumSeconds: 1,
          maximumSeconds: 86_400,
        },
        maxPendingWrites: 1_000,
        maxInstances: 1_000,
        requestTimeoutMs: 5_000,
        leaderWaitMs: 3_000,
        watchLimits: { ...scenario.watchLimits, historyEvents: 100, queuedEvents: 100 },
      },
    };
    this.#cluster = this.#found();
    this.#facilities = {
      monotonicMs: () => this.#world.nowMs,
      after: (delayMs, callback) => this.#world.after(delayMs, callback),
      random: () => this.#random.between(0, 1),
    };
  }

  #found(): SimulatedCluster {
    const cluster = new SimulatedCluster(this.#world, this.#random.fork(`cluster at ${this.#world.nowMs}`), {
      ...this.#scenario,
    });
    for (const machine of cluster.machines) cluster.start(machine);
    return cluster;
  }

  /** @throws Error with what differs */
  async live(hours: number): Promise<void> {
    await this.#begin();
    const untilMs = this.#world.nowMs + hours * hour;
    const lossAtMs = this.#world.nowMs + (hours * hour) / 2;
    const events = [() => this.#killLeader(), () => this.#killLeader(), () => this.#change(), () => this.#restartAll()];
    for (let turn = 0; this.#world.nowMs < untilMs; turn++) {
      // Quiet most of the time.
      await this.#pass(this.#random.between(5 * minute, (hours * hour) / 4));
      await this.#expectEqual('after a quiet period');
      if (this.counts.totalLosses === 0 && this.#world.nowMs >= lossAtMs) await this.#loseEverything();
      else await events[turn % events.length]?.();
    }
  }

  #client(): ManifestClient {
    const transport = new SimulatedTransport(this.#world, (id) => this.#cluster.machine(id));
    return new ManifestClient(transport, ['a'], { environment: this.#facilities });
  }

  async #begin(): Promise<void> {
    const beginning = Array.from({ length: instances }, async (_, i) => {
      const registration = { name: `service-${i % 4}`, id: `i-${i}`, version: '1.0.0', interfaces: { CLI: 'x' } };
      this.#kept.push(await this.#client().keepRegistered(registration, { keepTrying: true }));
    });
    for (const [what, filter] of Object.entries({
      all: {},
      two: { services: ['service-1', 'service-2'] },
      tagged: { tags: ['new'] },
    })) {
      this.#views.set(what, this.#client().follow(filter));
    }
    await this.#pass(settleMs);
    await Promise.all(beginning);
    // Unlike a view, a watch fails if nobody can begin it.
    this.#watch().catch((error: Error) => this.#world.violate('watch', String(error)));
  }

  async #watch(): Promise<void> {
    let isAnew = true;
    for await (const event of this.#client().watch({ initial: true })) {
      if (event.type === 'compacted') isAnew = true;
      if (isAnew && event.type !== 'progress') this.#watched.clear();
      isAnew = event.type === 'compacted';
      this.#apply(event);
    }
  }

  #apply(event: WatchEvent): void {
    if (!('record' in event)) return;
    const { changed: _, matches, status, ...facts } = { changed: [], matches: undefined, ...event.record };
    if (status === 'down' || matches === false) this.#watched.delete(facts.id);
    else this.#watched.set(facts.id, { ...facts, status });
  }

  async #pass(forMs: number): Promise<void> {
    await this.#world.runUntil(this.#world.nowMs + forMs, () => {
      this.#cluster.afterEvent();
      this.#afterEvent();
    });
    if (this.#world.violation) throw new Error(JSON.stringify(this.#world.violation));
  }

  async #killLeader(): Promise<void> {
    this.counts.killedLeaders++;
    const leader = this.#cluster.machines.find((machine) => this.#cluster.takesItselfForLeader(machine));
    if (leader) this.#cluster.crash(leader);
    await this.#settled('after the leader died');
  }

  async #restartAll(): Promise<void> {
    this.counts.restartsOfAll++;
    for (const machine of this.#cluster.machines) this.#cluster.crash(machine);
    await this.#settled('after all members restarted');
  }

  /** All data directories are gone, and the members found a new cluster. */
  async #loseEverything(): Promise<void> {
    this.counts.totalLosses++;
    const known = [...this.#views].flatMap(([what, view]) => view.names.map((name) => ({ what, view, name })));
    this.#afterEvent = () => {
      const missing = known.find(({ view, name }) => view.get(name).length === 0);
      if (missing) throw new Error(`The view "${missing.what}" dropped ${missing.name} during a total loss.`);
    };
    for (const machine of this.#cluster.machines) this.#cluster.holdDown(machine);
    await this.#pass(minute);
    this.#cluster = this.#found();
    await this.#settled('after a total loss');
    this.#afterEvent = () => {};
  }

  async #change(): Promise<void> {
    this.counts.changes++;
    const kept = this.#random.pick(this.#kept);
    const tags = this.#random.chance(0.5) ? ['new'] : [];
    const changing = kept.update({
      version: `1.0.${this.counts.changes}`,
      interfaces: { CLI: 'y' },
      metadata: { tags },
    });
    await this.#settled('after a change');
    await changing;
  }

  async #settled(when: string): Promise<void> {
    await this.#pass(settleMs);
    await this.#expectEqual(when);
  }

  async #expectEqual(when: string): Promise<void> {
    this.counts.checks++;
    let listed: readonly InstanceRecord[] | null = null;
    void this.#client()
      .list()
      .then((all) => {
        listed = all;
      });
    await this.#pass(10_000);
    if (listed === null) throw new Error(`No member returned the list ${when}.`);
    const truth = (listed as readonly InstanceRecord[]).filter(({ name }) => name !== 'manifest');
    const isNew = ({ metadata }: InstanceRecord) => metadata.tags?.includes('new') === true;
    const expected: Readonly<Record<string, readonly InstanceRecord[]>> = {
      all: truth,
      two: truth.filter(({ name }) => name === 'service-1' || name === 'service-2'),
      tagged: truth.filter(isNew),
    };
    const unhealthy = truth.filter(({ status }) => status !== 'up');
    if (truth.length !== instances || unhealthy.length > 0) {
      throw new Error(`${truth.length} of ${instances} instances are listed ${when}, ${unhealthy.length} not up.`);
    }
    for (const [what, view] of this.#views) compare(`the view "${what}"`, when, view.all(), expected[what] ?? []);
    compare('the watch', when, [...this.#watched.values()], truth);
  }
}

function compare(what: string, when: string, known: readonly InstanceRecord[], truth: readonly InstanceRecord[]): void {
  const [here, there] = [known, truth].map((records) =>
    records
      .filter(({ name }) => name !== 'manifest')
      .map(({ id, status, version, revision, lease_id }) => `${id} ${status} ${version} ${revision} ${lease_id}`)
      .sort()
      .join('\n'),
  );
  if (here !== there) throw new Error(`${when}, ${what} differs from the registry.\n${here}\ninstead of\n${there}`);
}
