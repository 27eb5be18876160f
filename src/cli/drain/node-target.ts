/**
 * The reboot of a node. `reboot` returns while the machine still runs, and may end this process, so the command never
 * ends the drain after it has run. The node's agent does that after the next boot (`until_boot`). The agent's checks are
 * critical after a boot, so an instance that is `up` without its drain has really passed them.
 */

import { environmentOf, minimumOf } from '../../model/drains/guard.ts';
import type { NodeMaintenanceResult } from '../../model/drains/node-drains.ts';
import { agentService, isNodeInstance, nodeKey, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import { downText } from './recovery.ts';
import { type DrainClient, type DrainRequest, hasCode, type RestartTarget } from './target.ts';

export interface NodeRestart {
  readonly client: DrainClient;
  readonly request: DrainRequest;
  /** The command line that ends the drain. */
  readonly undoLine: string;
  readonly stopped?: AbortSignal | undefined;
}

const labelOf = ({ name, id }: InstanceKey): string => `${name}/${id}`;

export class NodeTarget implements RestartTarget {
  readonly label: string;
  readonly isUnobserved = false;
  readonly leastReturnMs = 0;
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

  constructor(node: string, restart: NodeRestart) {
    this.label = `node ${node}`;
    this.#node = node;
    this.#restart = restart;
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
    const { client } = this.#restart;
    const own = this.#before.filter(({ draining }) => !draining);
    if (!this.#hasWritten || own.length === 0) return false;
    if (own.length === this.#before.length) await client.setNodeMaintenance({ node: this.#node, draining: false });
    else for (const { name, id } of own) await client.setMaintenance({ name, id, draining: false });
    return true;
  }

  /** The instances that must return. One that was out of use or broken for its own reasons is not awaited. */
  get #awaited(): readonly InstanceRecord[] {
    const isRepair = this.#before.some((each) => isNodeInstance(each) && (each.draining || each.status !== 'up'));
    return this.#before.filter((each) => isRepair || (!each.draining && each.status !== 'unhealthy'));
  }

  /** A record does not show whether an earlier drain ends with the next boot. */
  get #earlierDrainText(): string {
    return this.#before.find(isNodeInstance)?.draining ? ', or its earlier drain lasts until you undo it' : '';
  }

  async obstacle(): Promise<string | null> {
    const records = await this.#read();
    if (records.find(isNodeInstance)?.draining) return `${this.label} has not booted again${this.#earlierDrainText}`;
    const listed = new Map(records.map((record) => [labelOf(record), record]));
    for (const label of this.#awaited.map(labelOf)) {
      const record = listed.get(label);
      if (!record) return `${label} is not registered`;
      if (record.status !== 'up') return `${label} ${downText(record)}`;
      if (record.draining) return `${label} is still draining`;
    }
    this.#revision = Math.max(0, ...records.map(({ revision }) => revision));
    return null;
  }

  async finish(): Promise<object> {
    return { ...this.#result, draining: false, revision: this.#revision };
  }

  async aftermath(): Promise<{ readonly state: string; readonly hint: string }> {
    return {
      state: `The drain of ${this.label} ends when the machine has booted again${this.#earlierDrainText}`,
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
