/**
 * The restart of a node. A reboot may end this process, so the node's agent ends the drain after the next boot
 * (`until_boot`). The agent's checks are critical after a boot, so an instance that is `up` without its drain has really
 * passed them. If the machine keeps running, this process ends the drain.
 */

import type { Environment } from '../../client/calls/environment.ts';
import { environmentOf, minimumOf } from '../../model/drains/guard.ts';
import type { NodeMaintenanceResult } from '../../model/drains/node-drains.ts';
import { agentService, isNodeInstance, nodeKey, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import { downText, proofMsOf, Recovery } from './recovery.ts';
import { type DrainClient, type DrainRequest, hasCode, type RestartTarget } from './target.ts';

export interface NodeRestart {
  readonly client: DrainClient;
  readonly request: DrainRequest;
  readonly environment: Environment;
  /** The command line that ends the drain. */
  readonly undoLine: string;
  readonly stopped?: AbortSignal | undefined;
}

/** `reboot` returns while the machine still runs. A node that stays up for this long is taken not to reboot. */
const shutdownMs = 120_000;

const labelOf = ({ name, id }: InstanceKey): string => `${name}/${id}`;

export class NodeTarget implements RestartTarget {
  readonly label: string;
  readonly isUnobserved = false;
  unguarded: readonly string[] = [];
  readonly #node: string;
  readonly #restart: NodeRestart;
  /** The name as the node's agent writes it, which filters need. */
  #exactName: string | undefined;
  /** The instances of the node before this command has changed them. */
  #before: readonly InstanceRecord[] = [];
  /** True if a drain has succeeded, or may have. */
  #hasWritten = false;
  #result: NodeMaintenanceResult | undefined;
  #revision = 0;
  /** The evidence that each instance works, while the machine has not booted again. */
  readonly #recoveries = new Map<string, Recovery>();
  /** Since when all awaited instances have been `up` with their drain, or `null` if they are not. */
  #upSinceMs: number | null = null;

  constructor(node: string, restart: NodeRestart) {
    this.label = `node ${node}`;
    this.#node = node;
    this.#restart = restart;
  }

  get leastReturnMs(): number {
    return Math.max(shutdownMs, ...this.#before.map(proofMsOf));
  }

  async drain(): Promise<'draining'> {
    const { client, request } = this.#restart;
    if (!this.#hasWritten) {
      this.#before = await this.#read();
      this.unguarded = request.min_up ? [] : await this.#withoutMinimum();
    }
    try {
      this.#result = await client.setNodeMaintenance({
        node: this.#node,
        draining: true,
        until_boot: true,
        ...request,
      });
    } catch (error) {
      this.#hasWritten ||= hasCode(error, 'outcome_unknown');
      throw error;
    }
    this.#hasWritten = true;
    return 'draining';
  }

  async #withoutMinimum(): Promise<readonly string[]> {
    const { client, stopped } = this.#restart;
    const names = new Set<string>();
    for (const own of this.#before) {
      if (isNodeInstance(own) || minimumOf([own], environmentOf(own)) > 0) continue;
      const instances = await client.getInstances(own.name, {}, { signal: stopped });
      if (minimumOf(instances, environmentOf(own)) === 0) names.add(own.name);
    }
    return [...names];
  }

  async isOutOfUse(): Promise<boolean> {
    return (await this.#read()).every(({ draining }) => draining);
  }

  async takeBack(): Promise<boolean> {
    const own = this.#before.filter(({ draining }) => !draining);
    if (!this.#hasWritten || own.length === 0) return false;
    await this.#undrain(own);
    return true;
  }

  async #undrain(instances: readonly InstanceRecord[]): Promise<void> {
    const { client } = this.#restart;
    const isWhole = instances.length === this.#before.length;
    const writes = isWhole
      ? [client.setNodeMaintenance({ node: this.#node, draining: false })]
      : instances.map(({ name, id }) => client.setMaintenance({ name, id, draining: false }));
    for (const { revision } of await Promise.all(writes)) this.#revision = Math.max(this.#revision, revision);
  }

  /** Whether the whole node was out of use before, as after a restart that has failed. */
  get #isRepair(): boolean {
    return this.#before.some((each) => isNodeInstance(each) && (each.draining || each.status !== 'up'));
  }

  /** The instances that must return. One that was out of use or broken for its own reasons is not awaited. */
  get #awaited(): readonly InstanceRecord[] {
    return this.#before.filter((each) => this.#isRepair || (!each.draining && each.status !== 'unhealthy'));
  }

  async obstacle(): Promise<string | null> {
    // Only a look that finds all instances up continues their time.
    const upSinceMs = this.#upSinceMs;
    this.#upSinceMs = null;
    const records = await this.#read();
    const isDrained = records.find(isNodeInstance)?.draining === true;
    const listed = new Map(records.map((record) => [labelOf(record), record]));
    const awaited: InstanceRecord[] = [];
    for (const label of this.#awaited.map(labelOf)) {
      const record = listed.get(label);
      if (!record) return `${label} is not registered`;
      if (record.status !== 'up') return `${label} ${downText(record)}`;
      if (record.draining && !isDrained) return `${label} is still draining`;
      awaited.push(record);
    }
    this.#revision = Math.max(0, ...records.map(({ revision }) => revision));
    return isDrained ? this.#obstacleWithoutBoot(awaited, upSinceMs) : null;
  }

  #obstacleWithoutBoot(awaited: readonly InstanceRecord[], upSinceMs: number | null): string | null {
    const nowMs = this.#restart.environment.monotonicMs();
    if (upSinceMs === null) this.#recoveries.clear();
    this.#upSinceMs = upSinceMs ?? nowMs;
    const missing = awaited.flatMap((record) => {
      const label = labelOf(record);
      const recovery = this.#recoveries.get(label) ?? new Recovery(record.lease_id);
      this.#recoveries.set(label, recovery);
      const text = recovery.observe(record, nowMs);
      return text === null ? [] : `${label} ${text}`;
    });
    if (nowMs - this.#upSinceMs < shutdownMs)
      return `${this.label} must reboot, or stay up for ${shutdownMs / 1_000} s`;
    return missing[0] ?? null;
  }

  async finish(): Promise<object> {
    if (this.#upSinceMs !== null)
      await this.#undrain(this.#before.filter(({ draining }) => this.#isRepair || !draining));
    return { ...this.#result, draining: false, revision: this.#revision };
  }

  async aftermath(): Promise<{ readonly state: string; readonly hint: string }> {
    // A record does not show whether an earlier drain ends with the next boot.
    const earlier = this.#before.find(isNodeInstance)?.draining ? ', or its earlier drain lasts until you undo it' : '';
    return {
      state: `The drain of ${this.label} ends when the machine has booted again${earlier}`,
      hint: `if the machine works and stays drained, end the drain with: ${this.#restart.undoLine}`,
    };
  }

  async #read(): Promise<readonly InstanceRecord[]> {
    const { client, stopped: signal } = this.#restart;
    this.#exactName ??= (await client.list({ services: [agentService] }, { signal }))
      .map(nodeNameOf)
      .find((name) => name?.toLowerCase() === this.#node.toLowerCase());
    return client.list({ metadata: { [nodeKey]: this.#exactName ?? this.#node } }, { signal });
  }
}
