/**
 * Operators drain instances and nodes at all members at once, and repeat their requests, while members crash and the network
 * loses messages, and disks become slow. No drain without `force` takes a service below its minimum, no drain is refused
 * while there is room, and the drain of a node covers all its instances or none. No write that was refused has an effect.
 */

import type { Member } from '../../src/member/member.ts';
import { emptyState } from '../../src/projections/roster/projected-state.ts';
import { toHostedRegistration } from '../../src/shared/consul/hosted-registration.ts';
import type { ServedOptions } from '../../src/shared/model/service.ts';
import type { Command, Instance, RegistryEvent } from '../../src/shared/replicated/machine.ts';
import { instanceOf } from '../../src/state/registry/catalog/packed-registration.ts';
import { decodeCommand } from '../../src/state/registry/commands.ts';
import { type Host, Hosts } from './hosts.ts';
import { DrainClients } from './locks/drain-clients.ts';
import { memberCalls } from './locks/member-calls.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import { CommittedLog } from './sources/committed-log.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const actions = 20;
const nodes = ['n1', 'n2', 'n3'];

/** Each node runs one instance of `db` and one of `web`. The other instances have no node. */
const minimums: Readonly<Record<string, number>> = { db: 2, web: 3 };
const natives = [
  { id: 'w1', environment: undefined },
  { id: 'w2', environment: 'production' },
  { id: 's1', environment: 'staging' },
  { id: 's2', environment: 'staging' },
];

type Drain = Extract<Command, { type: 'set-maintenance' | 'set-node-maintenance' }>;

// The model does not use the product's rule, so that a mistake in that rule shows.
const groupOf = ({ registration: { name, metadata } }: Instance) =>
  metadata.environment === 'staging' ? `${name} in staging` : name;
const serves = ({ status, maintenance }: Instance) => status === 'up' && !maintenance?.draining;
const isNamedBy = (drain: Drain, { registration: { name, id, metadata } }: Instance) =>
  drain.type === 'set-maintenance' ? drain.name === name && drain.id === id : metadata.manifest_node === drain.node;

export class DrainsRun {
  readonly counts = { drains: 0, refusedDrains: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: Host[];
  readonly #log: CommittedLog;
  /** The state after the entries that have been checked. */
  readonly #state = emptyState();
  readonly #clients: DrainClients;
  /** Each call has an actor of its own. These maps have the error that the actor got, and the entry that it caused. */
  readonly #refusals = new Map<string, string>();
  readonly #effects = new Map<string, number>();
  #calls = 0;
  #keys = 0;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#operated = new Hosts(world, random, scenario);
    this.#hosts = founders.map((id) => this.#operated.add(id));
    this.#log = new CommittedLog(this.#hosts);
    this.#operated.afterEvent = () => this.#checkNewEntries();
    this.#clients = new DrainClients({
      calls: memberCalls(world, random.fork('calls'), this.#hosts),
      random: random.fork('clients'),
      nowMs: () => world.nowMs,
      sleep: (ms) => new Promise((resolve) => void world.after(ms, resolve)),
      violate: (check, message) => world.violate(check, message),
    });
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) this.#operated.start(host, founders);
    await this.#operated.expectToServe(this.#hosts, 'before the drains');
    this.#clients.start(50);
    for (let action = 0; action < actions && !this.#world.violation; action++) {
      this.#report();
      for (let operator = 0; operator < 3; operator++) this.#operate();
      this.#change();
      await this.#operated.pass(this.#random.pick([0.02, 0.5, 2]));
      this.#disturb(this.#random.pick(this.#hosts));
      await this.#operated.pass(this.#random.pick([0.5, 2]));
    }
    void this.#clients.stop();
    this.#calm();
    for (const host of this.#hosts) this.#operated.start(host, founders);
    await this.#operated.expectToServe(this.#hosts, 'after the drains');
    this.#clients.check();
    for (const [actor, code] of this.#refusals) {
      const index = this.#effects.get(actor);
      if (index) this.#world.violate('certain-failure', `${actor} got ${code}, and took effect in entry ${index}`);
    }
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #call(operation: (registry: Member['registry'], options: ServedOptions) => Promise<unknown>): void {
    const actor = `call-${this.#calls++}`;
    const host = this.#random.pick(this.#hosts);
    this.#operated.call(
      host,
      ({ registry }) =>
        operation(registry, { actor }).catch((error) => {
          if (error.code !== 'outcome_unknown') this.#refusals.set(actor, error.code);
          throw error;
        }),
      () => {},
    );
  }

  #calm(): void {
    this.#operated.calm();
    for (const { disk } of this.#hosts) disk.condition.maxLatencyMs = 2;
  }

  #disturb(host: Host): void {
    const fault = this.#random.pick(['crash', 'crash-all', 'lose', 'lag', 'lag', 'calm', 'calm', 'calm'] as const);
    if (fault === 'crash-all') for (const each of this.#hosts) this.#operated.kill(each);
    for (const each of this.#hosts) this.#operated.start(each, founders);
    if (fault === 'crash') this.#operated.kill(host);
    else if (fault === 'lag') this.#lag(host);
    else if (fault !== 'lose') this.#calm();
    else for (const id of founders) if (id !== host.id) this.#operated.network.link(host.id, id).loss = 0.5;
  }

  /** The member applies its writes late, and sends them again at each change of the leader. */
  #lag(slow: Host): void {
    this.#calm();
    slow.disk.condition.maxLatencyMs = 600;
    const others = this.#hosts.filter((host) => host !== slow);
    for (const { id } of others)
      Object.assign(this.#operated.network.link(id, slow.id), { minDelayMs: 300, maxDelayMs: 600 });
    for (const afterMs of [300, 600, 900]) {
      const target = this.#random.pick(others);
      this.#world.after(afterMs, () =>
        this.#operated.call(
          target,
          (member) => member.transferLeader(target.id),
          () => {},
        ),
      );
    }
  }

  /** Sends a write of another kind, which is refused if the instance is missing or has another lease. */
  #change(): void {
    const { id } = this.#random.pick(natives);
    const key = { name: 'web', id };
    const lease_id = this.#random.chance(0.5) ? 1 : undefined;
    const kind = this.#random.pick(['update', 'weigh', 'deregister'] as const);
    this.#call((registry, options) => {
      if (kind === 'update') return registry.update({ ...key, lease_id, version: `1.0.${this.#calls}` }, options);
      if (kind === 'weigh') return registry.setMaintenance({ ...key, weight: this.#calls }, options);
      return registry.deregister({ ...key, lease_id }, options);
    });
  }

  /** Registers the missing instances, and sends heartbeats for most of those that are not up. */
  #report(): void {
    const listed = this.#listed();
    for (const { id, environment } of natives.filter(({ id }) => !this.#state.catalog.find('web', id))) {
      const metadata = environment === 'staging' ? { environment, min_up: 1 } : { environment, min_up: minimums.web };
      const body = { name: 'web', id, version: '1.0.0', interfaces: { CLI: 'x' }, metadata };
      this.#call((registry, options) => registry.register(JSON.parse(JSON.stringify(body)), options));
    }
    for (const [at, name] of nodes.entries()) {
      for (const [Name, minimum] of Object.entries(minimums)) {
        const node = { name, address: `10.0.0.${at + 1}`, meta: {}, version: '1.0.0' };
        const service = { Name, Port: 80, Meta: { min_up: String(minimum) } };
        const hosted = toHostedRegistration({ node, service, checks: [], maintenance: null });
        if (!this.#state.catalog.find(Name, hosted.body.id))
          this.#call(({ compat }, options) => compat.registerHosted(hosted, options));
      }
    }
    for (const { status, registration } of listed) {
      const { name, id } = registration;
      if (status !== 'up' && this.#random.chance(0.7)) this.#call((registry) => registry.heartbeat({ name, id }));
    }
  }

  /** Sends one request twice, with the same idempotency key. */
  #operate(): void {
    const listed = this.#listed();
    if (listed.length === 0) return;
    const drained = listed.filter(({ maintenance }) => maintenance?.draining);
    const draining = drained.length === 0 || this.#random.chance(0.5);
    const { name, id, metadata } = this.#random.pick(draining ? listed : drained).registration;
    const update = { draining, ...this.#random.pick([{}, {}, {}, {}, { min_up: 4 }, { force: true }]) };
    const node = this.#random.chance(0.5) ? metadata.manifest_node : undefined;
    const idempotencyKey = `drain-${this.#keys++}`;
    const send = () =>
      this.#call((registry, options) =>
        node
          ? registry.setNodeMaintenance({ node, ...update }, { ...options, idempotencyKey })
          : registry.setMaintenance({ name, id, ...update }, { ...options, idempotencyKey }),
      );
    send();
    this.#world.after(this.#random.between(1, 500), send);
  }

  #listed(): Instance[] {
    return Array.from(this.#state.catalog.byService(Object.keys(minimums)), instanceOf);
  }

  #checkNewEntries(): void {
    for (const { index, kind, data } of this.#log.newEntries()) {
      if (kind === 'membership') {
        this.#state.skip(index);
        continue;
      }
      const decoded = decodeCommand(data);
      const { result, events } = this.#state.apply(index, decoded);
      const { command } = decoded;
      for (const { actor } of events) if (actor) this.#effects.set(actor, index);
      if (command.type !== 'set-maintenance' && command.type !== 'set-node-maintenance') continue;
      const isOfClients = command.type === 'set-maintenance' && !(command.name in minimums);
      const isRepeated = 'decidedAtIndex' in result && result.decidedAtIndex !== index;
      if (isOfClients || isRepeated) continue;
      if (result.type === 'refused' && result.code === 'too_few_instances') this.#checkRefusal(command, events, index);
      else if (command.draining && events.length > 0) this.#checkDrain(command, events, index);
    }
  }

  #checkDrain(drain: Drain, events: readonly RegistryEvent[], index: number): void {
    this.counts.drains++;
    const left = this.#listed().find((each) => isNamedBy(drain, each) && !each.maintenance?.draining);
    if (left) this.#world.violate('partial-drain', `entry ${index} leaves ${left.registration.id} in service`);
    for (const { previous } of drain.force ? [] : events) {
      const hadTraffic = previous && !previous.maintenance?.draining && (previous.presumed ?? previous.status) === 'up';
      if (hadTraffic && this.#isShortWithout(drain, previous))
        this.#world.violate('below-minimum', `entry ${index} takes ${groupOf(previous)} below its minimum`);
    }
  }

  #checkRefusal(drain: Drain, events: readonly RegistryEvent[], index: number): void {
    this.counts.refusedDrains++;
    const named = this.#listed().filter((each) => isNamedBy(drain, each) && !each.maintenance?.draining);
    if (events.length > 0 || drain.force || !named.some((each) => this.#isShortWithout(drain, each)))
      this.#world.violate('needless-refusal', `entry ${index} refuses ${JSON.stringify(drain)}`);
  }

  /** Whether too few instances serve beside `instance`, apart from those that the drain names. */
  #isShortWithout(drain: Drain, instance: Instance): boolean {
    const group = this.#listed().filter((each) => groupOf(each) === groupOf(instance));
    const minimum = Math.max(drain.min_up ?? 0, Number(instance.registration.metadata.min_up));
    return group.filter((each) => serves(each) && !isNamedBy(drain, each)).length < minimum;
  }
}
