import type { Member } from '../../../src/member/member.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { expectRefusal } from '../hosts.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedWorld } from '../world.ts';
import type { Region } from './region.ts';

/** A follower must not copy this service, under which the members of a cluster are listed. */
export const uncopiedService = 'manifest';

/** Both regions use the same names and ids. */
const names = ['billing', 'billing', 'orders', 'orders', 'search'];
const ids = ['one', 'two', 'three'];

/** The instances with these times expire during a run. */
export const shortTtl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 8 } as const;

const actions = ['register', 'register', 'register', 'deregister', 'drain', 'weigh', 'heartbeat', 'read'] as const;

/** The clients of one region. They change its instances, and check that their default reads show only that region. */
export class Services {
  defaultReads = 0;
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #region: Region;
  #registrations = 0;
  #cancel: () => void = () => {};

  constructor(world: SimulatedWorld, random: SimulatedRandom, region: Region) {
    this.#world = world;
    this.#random = random;
    this.#region = region;
  }

  keepChanging(): void {
    this.#cancel();
    this.#send((member) => this.#act(member));
    this.#cancel = this.#world.after(this.#random.around(400), () => this.keepChanging());
  }

  rest(): void {
    this.#cancel();
  }

  register(name: string, id: string, expires = false): void {
    this.#send(({ registry }) => registry.register(this.#registration(name, id, expires)));
  }

  /** Each registration has a version of its own, by which the checks recognise it in a copy. */
  #registration(name: string, id: string, expires: boolean): object {
    const interfaces = { REST: `http://${id}.${name}.${this.#region.name}.example:8080` };
    return { name, id, version: `1.0.${++this.#registrations}`, interfaces, ...(expires && { ttl: shortTtl }) };
  }

  #act(member: Member): Promise<unknown> {
    const [random, { registry }] = [this.#random, member];
    const key = { name: random.pick(names), id: random.pick(ids) };
    switch (random.pick(actions)) {
      case 'register':
        return registry.register(this.#registration(key.name, key.id, random.chance(0.3)));
      case 'deregister':
        return registry.deregister(key);
      case 'drain':
        return registry.setMaintenance({ ...key, draining: random.chance(0.6) });
      case 'weigh':
        return registry.setMaintenance({ ...key, weight: random.pick([1, 7, 100]) });
      case 'heartbeat':
        return registry.heartbeat(key);
      case 'read':
        return this.#read(member, key.name);
    }
  }

  async #read({ registry }: Member, name: string): Promise<void> {
    const options = { consistency: this.#random.pick(['linearizable', 'stale'] as const) };
    this.#expectLocal('a lookup', (await registry.getInstances(name, {}, options)).value);
    this.#expectLocal('a list', (await registry.list({ limit: 1_000 }, options)).value.instances);
    // The watch replays the last changes, or sends the whole state if the member no longer has them.
    const { revision } = this.#region.state.position;
    for await (const event of registry.watch({ from: revision - 5 }, options)) {
      if ('record' in event) this.#expectLocal('a watch', [event.record]);
      if ('revision' in event && event.revision >= revision) break;
    }
    this.defaultReads++;
  }

  #expectLocal(read: string, records: readonly Pick<InstanceRecord, 'id' | 'datacenter' | 'source'>[]): void {
    const copy = records.find(({ datacenter, source }) => datacenter !== undefined || source !== undefined);
    if (copy) this.#world.violate('copy-by-default', `${read} in ${this.#region.name} shows the copy ${copy.id}`);
  }

  #send(operation: (member: Member) => Promise<unknown>): void {
    const { member, process } = this.#random.pick(this.#region.hosts);
    if (member) process?.run(() => void operation(member).catch(expectRefusal));
  }
}
