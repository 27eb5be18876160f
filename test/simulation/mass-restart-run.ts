/**
 * All members restart several times, with a low threshold for a mass restart, and with a history on disk. Members also die
 * in the middle of their snapshots. Meanwhile most instances return, and some fall silent, leave, drain or register again.
 * In the end, one member loses its history and copies it. The log shows which events there were, and the world checks:
 * - A watch that resumes after a restart gets exactly the events of the log, unless its member has started once more.
 * - Each member's history has every revision, with its time.
 * - A stored event is the event of the log. An event is omitted only if its instance has had no trouble.
 */

import type { Entry } from '../../src/consensus/raft/types.ts';
import type { Member } from '../../src/member/member.ts';
import type { EventArchive } from '../../src/projections/history/archive/event-archive.ts';
import { isOmitted } from '../../src/projections/history/omitted-events.ts';
import { emptyState } from '../../src/projections/roster/projected-state.ts';
import type { RegistryEvent } from '../../src/shared/replicated/machine.ts';
import { HistoryDisk } from './history-disk.ts';
import { expectRefusal, type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const instances = 30;
const ttl = { heartbeat_interval: 1, unhealthy_after: 6, remove_after: 12 };

const keyOf = (number: number) => ({ name: `service-${number % 4}`, id: `i-${number}` });

const textOf = ({ type, revision, atMs, instance, previous }: RegistryEvent): string =>
  [revision, atMs, type, instance.registration.id, previous?.status, instance.status, instance.presumed].join(' ');

export class MassRestartRun {
  readonly counts = { massRestarts: 0, omittedEvents: 0, ownDepartures: 0, resumedEvents: 0, deathsInAStep: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: Host[];
  readonly #disks = new Map<Host, HistoryDisk>();
  readonly #archives = new Map<Host, EventArchive>();
  /** The entries that the first member has written last. It keeps its whole log, so in the end they are the log. */
  readonly #log = new Map<number, Entry>();
  /** The instances that send heartbeats. */
  readonly #running = new Set<number>();
  /** The revision after which each watch began, and the revisions that it got. */
  readonly #watched: { readonly from: number; readonly revisions: number[] }[] = [];
  #isOver = false;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const watchLimits = { historyEvents: random.pick([3, 20]), massRestartInstances: 10 };
    const own = {
      watchLimits,
      snapshotEveryEntries: random.pick([3, 8, 20]),
      keepEntries: 1e6,
      maxPendingWrites: 1_000,
    };
    const { settings } = withLongTicks(scenario);
    this.#operated = new Hosts(world, random, { ...scenario, settings: { ...settings, ...own } });
    this.#hosts = founders.map((id) => this.#addHost(id));
    this.#operated.afterEvent = () => {
      for (const host of this.#hosts.filter(({ process }) => process && !process.isAlive)) {
        this.counts.deathsInAStep++;
        this.#restart(host);
      }
    };
  }

  #addHost(id: string): Host {
    const host = this.#operated.add(id);
    const disk = new HistoryDisk(this.#random.fork(`history ${id}`));
    this.#disks.set(host, disk);
    host.archiveOf = (process) => this.#archives.set(host, disk.archiveOf(process)).get(host);
    host.storageObserver = {
      opened: () => {},
      writeBegun: ({ entries }) => {
        if (id === founders[0]) for (const entry of entries) this.#log.set(entry.index, entry);
      },
      writeCompleted: () => {},
      compacting: () => {},
    };
    return host;
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) this.#operated.start(host, founders);
    await this.#operated.expectToServe(this.#hosts, 'at first');
    await this.#operated.pass(2);
    for (let number = 0; number < instances; number++) this.#register(number);
    this.#beat();
    await this.#operated.pass(2);
    for (let round = 0; round < 2 && !this.#world.violation; round++) await this.#restartAll();
    for (const { process } of this.#hosts) process?.killAfterActs(Number.POSITIVE_INFINITY);
    await this.#operated.expectToServe(this.#hosts, 'after the restarts');
    await this.#operated.pass(ttl.remove_after + 3);
    const copier = this.#random.pick(this.#hosts);
    this.#disks.get(copier)?.erase();
    this.#restart(copier);
    await this.#operated.pass(10);
    await this.#operated.expectToRead(this.#hosts);
    if (!this.#world.violation) await this.#check();
    this.#isOver = true;
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #restart(host: Host): void {
    this.#operated.kill(host);
    this.#operated.start(host, founders);
  }

  #ask(call: (member: Member) => Promise<unknown>): void {
    this.#operated.call(this.#random.pick(this.#hosts), call, () => {});
  }

  #register(number: number): void {
    const checks = number % 3 === 0 ? { checks: [{ type: 'ttl' }] } : {};
    const body = { ...keyOf(number), version: '1.0.0', interfaces: { CLI: 'x' }, ttl, ...checks };
    this.#running.add(number);
    this.#ask(({ registry }) => registry.register(body));
  }

  #beat(): void {
    if (this.#isOver) return;
    const targets = [...this.#running].filter(() => this.#random.chance(0.7)).map(keyOf);
    if (targets.length > 0) this.#ask(({ registry }) => registry.heartbeats(targets));
    this.#world.after(700, () => this.#beat());
  }

  async #restartAll(): Promise<void> {
    const from = Math.max(...this.#hosts.map((host) => this.#archives.get(host)?.lastRevision ?? 0));
    const troubled = this.#random.shuffled([...this.#running]).slice(0, 5);
    for (const number of troubled) this.#running.delete(number);
    for (const host of this.#hosts) this.#operated.kill(host);
    for (const host of this.#hosts) this.#operated.start(host, founders);
    this.counts.massRestarts++;
    const watching = this.#random.pick(this.#hosts);
    const { process } = watching;
    await this.#operated.pass(3);
    if (watching.process === process) this.#watch(watching, from);
    for (const number of troubled) {
      if (this.#random.chance(0.5)) this.#random.pick(this.#hosts).process?.killAfterActs(this.#random.integer(40));
      await this.#operated.pass(this.#random.between(0, 1));
      const trouble = this.#random.pick(['silence', 'leave', 'drain', 'register'] as const);
      if (trouble === 'register') this.#register(number);
      if (trouble === 'leave') this.#ask(({ registry }) => registry.deregister(keyOf(number)));
      if (trouble === 'drain')
        this.#ask(({ registry }) => registry.setMaintenance({ ...keyOf(number), draining: true }));
    }
    await this.#operated.pass(this.#random.pick([0, 4]));
  }

  #watch({ id, member, process }: Host, from: number): void {
    const revisions: number[] = [];
    const follow = async (): Promise<void> => {
      for await (const event of member?.registry.watch({ from }, {}) ?? []) {
        if (event.type === 'compacted') this.#world.violate('watch', `${id} lacks the events after ${from}`);
        if ('record' in event && 'revision' in event) revisions.push(event.revision);
      }
    };
    this.#watched.push({ from, revisions });
    process?.run(() => void follow().catch(expectRefusal));
  }

  /** Returns the events of the entries that all members have applied. */
  #eventsOfLog(): RegistryEvent[] {
    const applied = Math.min(...this.#hosts.map(({ member }) => member?.status().appliedIndex ?? 0));
    const state = emptyState();
    const events: RegistryEvent[] = [];
    for (let index = 1; index <= applied; index++) {
      const { kind, data } = this.#log.get(index) as Entry;
      if (kind === 'membership') state.skip(index);
      else events.push(...state.apply(index, data).events);
    }
    return events;
  }

  async #check(): Promise<void> {
    const events = this.#eventsOfLog();
    for (const { from, revisions } of this.#watched) {
      this.counts.resumedEvents += revisions.length;
      if (revisions.some((revision, at) => revision !== from + 1 + at))
        this.#world.violate('watch', `a watch after ${from} got ${revisions.join(' ')}`);
    }
    let checked = 0;
    for (const host of this.#hosts) host.process?.run(() => void this.#compare(host, events).then(() => checked++));
    await this.#operated.pass(20, () => checked === this.#hosts.length);
    if (checked < this.#hosts.length) this.#world.violate('progress', 'a history cannot be read');
    if (this.counts.omittedEvents === 0) this.#world.violate('too-thin', 'no history omits any event');
  }

  async #compare(host: Host, events: readonly RegistryEvent[]): Promise<void> {
    const mayLack = untroubledReturnsIn(events);
    for (const event of events) {
      const stored = (await this.#archives.get(host)?.around(event.revision))?.find(
        ({ revision }) => revision === event.revision,
      );
      const lacks = stored !== undefined && isOmitted(stored);
      const isRight = lacks
        ? mayLack.has(event) && stored.atMs === event.atMs
        : stored && textOf(stored) === textOf(event);
      if (!isRight) this.#world.violate('history', `${host.id} has ${stored && textOf(stored)} for ${textOf(event)}`);
      if (lacks) this.counts.omittedEvents++;
      else if (isDeparture(event)) this.counts.ownDepartures++;
    }
  }
}

const isDeparture = ({ instance, previous }: RegistryEvent): boolean =>
  previous?.status === 'up' && instance.presumed === 'up';

/** Returns each departure whose instance is still presumed, or is next up again with the same lease, and those returns. */
function untroubledReturnsIn(events: readonly RegistryEvent[]): Set<RegistryEvent> {
  const found = new Set<RegistryEvent>();
  const latest = new Map<string, RegistryEvent>();
  for (const event of events) {
    const { id } = event.instance.registration;
    const before = latest.get(id);
    const isBack = event.type === 'status' && event.instance.status === 'up';
    if (before && isDeparture(before) && isBack) found.add(before).add(event);
    latest.set(id, event);
  }
  for (const event of latest.values()) if (isDeparture(event)) found.add(event);
  return found;
}
