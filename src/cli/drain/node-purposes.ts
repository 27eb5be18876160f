import { agentCheckId, isNodeInstance } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { judgeMinimum } from './minimum.ts';
import { Purpose } from './purpose.ts';
import type { Sighting, TargetContext, TargetReading } from './target.ts';

/** The restart of a node can be the repair of one instance, and planned work for another. Each of them can hold it back. */
export class NodePurposes {
  readonly #context: TargetContext;
  /** An instance stays here after it has left the node, because it may return. */
  readonly #known = new Map<string, { readonly record: InstanceRecord; readonly purpose: Purpose }>();

  constructor(context: TargetContext) {
    this.#context = context;
  }

  /**
   * @returns the warnings about the minimums of the services
   * @throws as `Purpose.guardTurn`
   */
  async guardTurn(records: readonly InstanceRecord[]): Promise<readonly string[]> {
    const readings = await this.#readingsOf(records);
    await Promise.all(readings.map(([purpose, seen]) => purpose.note(seen)));
    for (const [purpose, seen] of readings) await purpose.guardTurn(seen);
    return [...new Set(readings.flatMap(([, { warnings }]) => warnings))];
  }

  /** @throws as `Purpose.guardCommand` */
  async guardCommand(records: readonly InstanceRecord[]): Promise<void> {
    for (const [purpose, seen] of await this.#readingsOf(records)) await purpose.guardCommand(seen);
  }

  /** @param records the listed instances that name the node */
  async #readingsOf(records: readonly InstanceRecord[]): Promise<(readonly [Purpose, TargetReading])[]> {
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
    return Promise.all(sightings.map(async ([purpose, seen]) => [purpose, await judgeMinimum(seen, this.#context)]));
  }
}
