import { agentCheckId, isNodeInstance } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { Purpose } from './purpose.ts';
import type { Sighting, TargetContext } from './target.ts';

/** The restart of a node can be the repair of one instance, and planned work for another. Each of them can hold it back. */
export class NodePurposes {
  readonly #context: TargetContext;
  /** An instance stays here after it has left the node, because it may return. */
  readonly #known = new Map<string, { readonly record: InstanceRecord; readonly purpose: Purpose }>();

  constructor(context: TargetContext) {
    this.#context = context;
  }

  /** @throws as `Purpose.guardTurn` */
  async guardTurn(records: readonly InstanceRecord[]): Promise<void> {
    const sightings = await this.#sightingsOf(records);
    await Promise.all(sightings.map(([purpose, seen]) => purpose.note(seen)));
    for (const [purpose, seen] of sightings) await purpose.guardTurn(seen);
  }

  /** @throws as `Purpose.guardCommand` */
  async guardCommand(records: readonly InstanceRecord[]): Promise<void> {
    for (const [purpose, seen] of await this.#sightingsOf(records)) await purpose.guardCommand(seen);
  }

  /** @param records the listed instances that name the node */
  async #sightingsOf(records: readonly InstanceRecord[]): Promise<(readonly [Purpose, Sighting])[]> {
    const { client, stopped: signal } = this.#context;
    for (const record of records) {
      if (isNodeInstance(record) || record.checks?.[0]?.id !== agentCheckId) continue;
      const key = `${record.name}/${record.id}`;
      this.#known.set(key, { record, purpose: this.#known.get(key)?.purpose ?? new Purpose(this.#context) });
    }
    const known = [...this.#known.values()];
    const sightings: (readonly [Purpose, Sighting])[] = [];
    for (const name of new Set(known.map(({ record }) => record.name))) {
      const instances = await client.getInstances(name, {}, { signal });
      const own = known.filter(({ record }) => record.name === name);
      const ids = own.map(({ record }) => record.id);
      for (const { record, purpose } of own)
        sightings.push([purpose, { record: instances.find(({ id }) => id === record.id) ?? record, instances, ids }]);
    }
    return sightings;
  }
}
