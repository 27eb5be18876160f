/** Sends random writes for the service `web`, and applies each of them to the model. Each owner has one instance. */

import { expect } from 'vitest';
import type { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import type { Interfaces } from './interfaces.ts';
import { afterRegistration, type Definition, type Fields, type Modelled, type Owner, owners } from './model.ts';

export const allTags = ['primary', 'replica', 'blue'] as const;

const name = 'web';
const agentNode = { name: 'host-1', address: '10.1.0.1', meta: {}, version: '1.0.0' };

const metadataOf = ({ tags, team }: Fields) => ({ tags, ...(team && { team }) });
const statusOf = ({ isUp }: Definition) => (isUp ? 'passing' : 'critical');

function consulServiceOf(owner: Owner, { address, tags, team, version, weight }: Definition) {
  const [Address, Port] = address.split(':');
  const Weights = { Passing: weight / 100, Warning: 1 };
  return { ID: owner, Address, Port: Number(Port), Tags: tags, Meta: { version, team }, Weights };
}

export class RandomWrites {
  readonly #model = new Map<Owner, Modelled>();
  readonly #apis: Interfaces;
  readonly #random: SeededRandom;

  constructor(apis: Interfaces, random: SeededRandom) {
    this.#apis = apis;
    this.#random = random;
  }

  get instances(): readonly Modelled[] {
    return [...this.#model.values()];
  }

  /** Sends one write, and returns its description. */
  async next(): Promise<string> {
    const owner = this.#random.oneOf(owners);
    const before = this.#model.get(owner);
    const kind = this.#random.oneOf(['register', 'update', 'update', 'weigh', 'drain', 'touch', 'remove'] as const);
    const writes = {
      register: () => this.#register(owner, before),
      update: (instance: Modelled) => this.#update(instance),
      weigh: (instance: Modelled) => this.#weigh(instance),
      drain: (instance: Modelled) => this.#drain(instance),
      touch: (instance: Modelled) => this.#touch(instance),
      remove: (instance: Modelled) => this.#remove(instance),
    };
    const after = await (before ? writes[kind](before) : writes.register());
    if (after) this.#model.set(owner, after);
    else this.#model.delete(owner);
    return `${before ? kind : 'register'} ${owner}: ${JSON.stringify({ ...after, registered: undefined })}`;
  }

  #anyClient() {
    return this.#random.boolean() ? this.#apis.rest : this.#apis.grpc;
  }

  /** Each owner has its own addresses, so that no two instances count as one process. */
  #anyFields(owner: Owner): Fields {
    const random = this.#random;
    return {
      address: `10.0.${owners.indexOf(owner)}.${1 + random.integer(2)}:${80 + random.integer(2)}`,
      version: random.oneOf(['1.0.0', '2.1.0']),
      tags: allTags.filter(() => random.boolean()),
      team: random.oneOf(['red', 'green', undefined]),
    };
  }

  async #keyOf({ owner }: Modelled): Promise<{ name: string; id: string }> {
    const records = await this.#apis.rest.getInstances(name);
    return { name, id: records.find(({ id }) => id.startsWith(owner))?.id ?? 'missing' };
  }

  async #changeSource(change: object): Promise<void> {
    const { sources } = this.#apis.member;
    const { lease_id } = await sources.open({ name: 'source', kind: 'test', holder_id: 'the-holder-of-this-test' });
    expect((await sources.change({ name: 'source', lease_id, in_sync: true, ...change })).refused).toEqual([]);
  }

  /** Half of the registrations repeat the last one, as a program does when it restarts. */
  async #register(owner: Owner, before: Modelled | undefined): Promise<Modelled> {
    const isNative = owner === 'rest' || owner === 'grpc';
    const weight = isNative ? 100 : this.#random.oneOf([100, 100, 200, 300]);
    const isUp = isNative || owner === 'catalog' || this.#random.integer(4) > 0;
    const fresh = { ...this.#anyFields(owner), weight, isUp };
    const definition = before && this.#random.boolean() ? before.registered : fresh;
    await this.#send(owner, definition);
    return afterRegistration(owner, before, definition);
  }

  async #send(owner: Owner, definition: Definition): Promise<unknown> {
    const { consul } = this.#apis;
    const { address, version, weight, isUp } = definition;
    const native = { name, id: owner, version, interfaces: { TCP: address }, metadata: metadataOf(definition) };
    const service = consulServiceOf(owner, definition);
    switch (owner) {
      case 'rest':
      case 'grpc':
        return this.#apis[owner].register({ ...native, permanent: true });
      case 'consul':
        await consul('PUT', 'agent/service/register', { ...service, Name: name, Check: { CheckID: 'ttl', TTL: '1h' } });
        return consul('PUT', 'agent/check/update/ttl', { Status: statusOf(definition) });
      case 'catalog':
        return consul('PUT', 'catalog/register', {
          Node: 'ext',
          Address: '10.1.0.2',
          Service: { ...service, Service: name },
        });
      case 'agent': {
        const check = { id: 'own', name: 'own', notes: '', kind: 'script', output: '', of_node: false };
        const checks = [{ ...check, status: statusOf(definition) }];
        return consul('PUT', 'agent/hosted', { node: agentNode, service: { ...service, Name: name }, checks });
      }
      case 'source':
        return this.#changeSource({ put: [{ ...native, id: 'source-1', weight, status: isUp ? 'up' : 'unhealthy' }] });
    }
  }

  async #update(before: Modelled): Promise<Modelled> {
    const changed: Partial<Fields> = Object.fromEntries(
      Object.entries(this.#anyFields(before.owner)).filter(() => this.#random.boolean()),
    );
    const { address, version, tags, team = null } = changed;
    const updating = this.#anyClient().update({
      ...(await this.#keyOf(before)),
      version,
      ...(address && { interfaces: { TCP: address } }),
      metadata: { ...(tags && { tags }), ...('team' in changed && { team }) },
    });
    if (before.owner === 'agent' || before.owner === 'source') {
      await expect(updating).rejects.toThrow(/host agent|source/);
      return before;
    }
    await updating;
    return { ...before, ...changed };
  }

  async #weigh(before: Modelled): Promise<Modelled> {
    const weight = this.#random.oneOf([10, 30, 100, 300]);
    await this.#anyClient().setMaintenance({ ...(await this.#keyOf(before)), weight });
    return { ...before, weight };
  }

  async #drain(before: Modelled): Promise<Modelled> {
    const isDraining = !before.isDraining;
    await this.#anyClient().setMaintenance({ ...(await this.#keyOf(before)), draining: isDraining });
    return { ...before, isDraining };
  }

  /** These writes of Consul's API store the service again, but must change nothing of it. */
  async #touch(before: Modelled): Promise<Modelled> {
    const text = `text ${this.#random.integer(1_000)}`;
    const check = { ID: 'ttl', Name: text, ServiceID: 'consul', TTL: '1h', Status: statusOf(before) };
    const node = { Node: 'ext', Address: `10.1.0.${2 + this.#random.integer(2)}`, NodeMeta: { text } };
    if (before.owner === 'consul') await this.#apis.consul('PUT', 'agent/check/register', check);
    if (before.owner === 'catalog') await this.#apis.consul('PUT', 'catalog/register', node);
    return before;
  }

  /** The instance of the host agent stays. */
  async #remove(before: Modelled): Promise<Modelled | undefined> {
    const { owner } = before;
    if (owner === 'agent') return before;
    if (owner === 'source') await this.#changeSource({ remove: [{ name, id: 'source-1' }] });
    else if (owner === 'consul') await this.#apis.consul('PUT', 'agent/service/deregister/consul');
    else if (owner === 'catalog')
      await this.#apis.consul('PUT', 'catalog/deregister', { Node: 'ext', ServiceID: owner });
    else await this.#anyClient().deregister({ name, id: owner });
    return undefined;
  }
}
