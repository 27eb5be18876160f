/**
 * In the world `sources`, two rival syncs with the production `SourceHolder` follow an origin that keeps changing. The
 * syncs die, pause and lose their origin, and one dies in the middle of a replacement. Only the changes of the current
 * holder apply, no instance that the origin has is removed, and no service shrinks during a replacement. An unchanged
 * instance gets no event unless the source became stale or the cluster had a cold start. Nothing expires early, and the
 * source equals its origin when the faults end.
 */

import { isTakenAsUp } from '../../src/shared/replicated/conditions.ts';
import { Disturbances } from './disturbances.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import { CommittedLog } from './sources/committed-log.ts';
import { Origin, sourceTimes } from './sources/origin.ts';
import { SourceChecks } from './sources/source-checks.ts';
import { SyncProcess } from './sources/sync-process.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];
const faults = 16;
const smallServices = { single: 1, pair: 2, several: 5 };

/** The puts and removals that replace all instances of this service do not fit into one change. */
const largeService = { name: 'large', size: 260 };

/** In a calm cluster, the source must equal its origin within this time. */
const patienceSeconds = 60;

/**
 * Two rival syncs keep one source equal to an origin that keeps changing. Meanwhile the members fail, and the syncs die,
 * pause or lose their origin. `sources/source-checks.ts` checks every committed entry.
 */
export class SourcesRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly #disturbances: Disturbances;
  readonly #origin: Origin;
  readonly #checks: SourceChecks;
  #syncs: readonly SyncProcess[] = [];
  #lives = 0;
  #interruptions = 0;
  #cancelOriginChange: () => void = () => {};

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...withLongTicks(scenario).settings, maxPendingWrites: 1_000 };
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#hosts = ids.map((id) => this.#operated.add(id));
    this.#disturbances = new Disturbances(world, random, this.#operated, (host) => this.#operated.start(host, ids));
    this.#origin = new Origin(random.fork('origin'));
    for (const [service, size] of Object.entries(smallServices)) this.#origin.add(service, size);
    this.#checks = new SourceChecks(world, this.#origin);
    const log = new CommittedLog(this.#hosts);
    this.#operated.afterEvent = () => {
      for (const entry of log.newEntries()) this.#checks.committed(entry);
    };
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#checks.counts, interruptedReplacements: this.#interruptions };
  }

  async run(): Promise<void> {
    await this.#heal('after the founding');
    this.#keepChangingOrigin();
    for (let fault = 0; fault < faults && !this.#world.violation; fault++) {
      if (this.#random.chance(0.5)) this.#strikeMembers();
      else this.#strikeSync();
      await this.#operated.pass(this.#random.pick([0.5, 2, 5]));
      this.#startSyncs();
    }
    this.#cancelOriginChange();
    await this.#heal('after the faults');
    await this.#abandonSource();
    await this.#interruptReplacement();
    this.#killSyncs();
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #keepChangingOrigin(): void {
    const service = this.#random.pick(Object.keys(smallServices));
    if (this.#random.chance(0.1)) this.#origin.replaceAll(service);
    else this.#origin.changeOne(service);
    this.#announce(service);
    this.#cancelOriginChange = this.#world.after(this.#random.around(400), () => this.#keepChangingOrigin());
  }

  #announce(service: string): void {
    for (const sync of this.#syncs) sync.originChanged(service);
  }

  /** Replaces the syncs that have ended, so that two of them run. */
  #startSyncs(): void {
    const syncs = this.#syncs.filter(({ process }) => process.isAlive);
    while (syncs.length < 2) {
      const name = `sync-${this.#lives++}`;
      const surroundings = { world: this.#world, random: this.#random.fork(name), hosts: this.#hosts };
      syncs.push(new SyncProcess(name, surroundings, this.#origin));
    }
    this.#syncs = syncs;
  }

  #killSyncs(): void {
    for (const { process } of this.#syncs) process.kill();
  }

  #strikeMembers(): void {
    const random = this.#random;
    if (random.chance(0.5)) this.#operated.calm();
    if (random.chance(0.9)) {
      const leader = this.#hosts.find(({ member }) => member?.status().role === 'leader');
      this.#disturbances.strike(leader && random.chance(0.5) ? leader : random.pick(this.#hosts), this.#hosts);
      return;
    }
    for (const host of this.#hosts) this.#operated.kill(host);
    for (const host of this.#hosts) this.#operated.start(host, ids);
  }

  /** Most faults hit the holder. A holder that comes back from a pause still sends changes with its old lease. */
  #strikeSync(): void {
    const random = this.#random;
    const holder = this.#syncs.find(({ isHolder }) => isHolder);
    const sync = holder && random.chance(0.8) ? holder : random.pick(this.#syncs);
    const afterwards = (end: () => void) => this.#world.after(random.pick([1_000, 4_000, 8_000]), end);
    const fault = random.pick(['dies', 'stops', 'pauses', 'pauses', 'loses its origin'] as const);
    this.#world.trace(`${sync.process.name} ${fault}`);
    switch (fault) {
      case 'dies':
        sync.process.kill();
        return;
      case 'stops':
        sync.stop();
        return;
      case 'pauses':
        sync.process.pause();
        afterwards(() => sync.process.resume());
        return;
      case 'loses its origin':
        sync.loseOrigin();
        afterwards(() => sync.listOrigin());
        return;
    }
  }

  async #heal(when: string): Promise<void> {
    this.#disturbances.end(this.#hosts);
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, when);
    await this.#expectSync(when);
  }

  async #expect(what: string, isReached: () => boolean): Promise<void> {
    await this.#operated.pass(patienceSeconds, isReached);
    if (!isReached()) this.#world.violate('source-progress', `${what}: ${JSON.stringify(this.#checks.source)}`);
  }

  #expectSync(when: string): Promise<void> {
    return this.#expect(`the source does not equal its origin ${when}`, () => {
      this.#startSyncs();
      return this.#checks.source?.state === 'current' && this.#checks.equalsOrigin;
    });
  }

  /** All syncs die. Their instances must become `unknown`, and some worlds also wait until the source is removed. */
  async #abandonSource(): Promise<void> {
    const checks = this.#checks;
    this.#killSyncs();
    await this.#expect(`instances stay up for more than ${sourceTimes.unknown_after} s without a holder`, () => {
      return checks.source?.state === 'stale' && !checks.listed.some(isTakenAsUp);
    });
    if (this.#random.chance(0.3))
      await this.#expect('the abandoned source is not removed', () => !checks.source && checks.listed.length === 0);
    await this.#expectSync('after it was abandoned');
  }

  /** The holder dies between two changes of one replacement, and a new process must finish the replacement. */
  async #interruptReplacement(): Promise<void> {
    const { name, size } = largeService;
    this.#origin.add(name, size);
    this.#announce(name);
    await this.#expectSync('after a large service was added');
    const instances = () => this.#checks.source?.instances;
    const before = instances();
    this.#origin.replaceAll(name);
    this.#announce(name);
    await this.#expect('the replacement does not begin', () => instances() !== before);
    this.#killSyncs();
    this.#interruptions++;
    if (this.#random.chance(0.5)) this.#origin.replaceAll(name);
    await this.#expectSync('after an interrupted replacement');
  }
}
