/**
 * The restart of a node. A reboot may end this process, so after the next boot the members end the drain of each instance
 * that has proved that it works. If the machine keeps running, this process ends the drain.
 */

import { environmentOf, isGuarded, minimumOf } from '../../model/drains/guard.ts';
import type { NodeMaintenanceResult } from '../../model/drains/node-drains.ts';
import { agentCheckId, agentService, isNodeInstance, nodeKey, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import { downText, isUnobserved, proofMsOf, Recovery } from './recovery.ts';
import { Run } from './run.ts';
import { refuseSelfRegistered } from './self-registered.ts';
import {
  assumingUp,
  type Finished,
  hasCode,
  type RestartTarget,
  type TargetContext,
  wouldBeRefused,
} from './target.ts';

/** `reboot` returns while the machine still runs. A node that stays up for this long is taken not to reboot. */
const shutdownMs = 120_000;

const labelOf = ({ name, id }: InstanceKey): string => `${name}/${id}`;

const lastRevisionOf = (records: readonly InstanceRecord[]): number =>
  Math.max(0, ...records.map(({ revision }) => revision));

export class NodeTarget implements RestartTarget {
  readonly label: string;
  readonly run: Run;
  unobserved: readonly string[] = [];
  unguarded: readonly string[] = [];
  readonly #node: string;
  readonly #restart: TargetContext;
  /** The name as the node's agent writes it, which filters need. */
  #exactName: string | undefined;
  /** The instances of the node before this command has changed them. */
  #before: readonly InstanceRecord[] = [];
  /** The instances that have come since the turn, as of the last `isOutOfUse`. */
  #newcomers: readonly InstanceRecord[] = [];
  /** True if a drain has succeeded, or may have. */
  #hasWritten = false;
  /** True if this command has begun the drain, or may have. */
  #ownsDrain = false;
  #result: NodeMaintenanceResult | undefined;
  /** The evidence that each instance works. */
  readonly #recoveries = new Map<string, Recovery>();
  /** Since when all awaited instances have been `up` while one of them drains, or `null` if that is not so. */
  #upSinceMs: number | null = null;

  constructor(node: string, restart: TargetContext) {
    this.label = `node ${node}`;
    this.#node = node;
    this.#restart = restart;
    this.run = new Run(restart.facilities, (update) => restart.client.setNodeMaintenance({ node, ...update }));
  }

  get leastReturnMs(): number {
    return Math.max(shutdownMs, this.#restart.stayUpMs, ...this.#before.map(proofMsOf));
  }

  async drain(): Promise<'draining'> {
    const { client, request, stayUpMs } = this.#restart;
    if (this.#before.length === 0) await refuseSelfRegistered(client, this.#node, request);
    if (!this.#hasWritten) this.#before = await this.#read();
    const wasInUse = !this.#before.find(isNodeInstance)?.draining;
    try {
      this.#result = await this.run.begin(
        (update) => client.setNodeMaintenance({ node: this.#node, ...update, ...request }),
        stayUpMs,
      );
    } catch (error) {
      this.#hasWritten ||= hasCode(error, 'outcome_unknown');
      this.#ownsDrain ||= wasInUse && this.#hasWritten;
      throw error;
    }
    this.#hasWritten = true;
    this.#before = this.#covered(this.#before);
    // If the write has changed nothing, a failed restart has left the drain, which is not this command's to undo.
    this.#ownsDrain ||= wasInUse || this.#result.revision > lastRevisionOf(this.#before);
    const node = this.#before.find(isNodeInstance);
    this.unobserved = this.#before.filter((each) => isUnobserved(each, node)).map(labelOf);
    this.unguarded = request.min_up ? [] : await this.#withoutMinimum();
    return 'draining';
  }

  /** Any instance can name a node in its metadata, but the drain covers only those that the agent has registered. */
  #covered(records: readonly InstanceRecord[]): readonly InstanceRecord[] {
    const labels = new Set(this.#result?.instances.map(labelOf));
    return records.filter((each) => labels.has(labelOf(each)));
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
    await refuseSelfRegistered(this.#restart.client, this.#node, this.#restart.request);
    const records = await this.#read();
    this.#newcomers = this.#newcomersAmong(records);
    return this.#covered(records).every(({ draining }) => draining);
  }

  async isNeeded(): Promise<boolean> {
    const { client, request, stopped: signal } = this.#restart;
    const taken = this.#before.filter((each) => this.#ownsDrain && !each.draining && !isNodeInstance(each));
    taken.push(...assumingUp([], this.#newcomers));
    for (const name of new Set(taken.map((each) => each.name))) {
      const own = taken.filter((each) => each.name === name);
      const ids = own.map(({ id }) => id);
      const instances = assumingUp(await client.getInstances(name, {}, { signal }), own.filter(isGuarded));
      if (wouldBeRefused(instances, ids, request)) return true;
    }
    return false;
  }

  /**
   * Returns the instances that the agent has registered since the turn, as they would be without this command. They have
   * got the drain of the node without the guard.
   */
  #newcomersAmong(records: readonly InstanceRecord[]): readonly InstanceRecord[] {
    if (this.#before.find(isNodeInstance)?.draining) return [];
    const known = new Set(this.#before.map(labelOf));
    return records
      .filter((each) => !known.has(labelOf(each)) && !isNodeInstance(each) && each.checks?.[0]?.id === agentCheckId)
      .map((each) => ({ ...each, draining: undefined }));
  }

  async confirmTakeover(): Promise<void> {
    const { force, min_up } = this.#restart.request;
    if (!force && this.#before.some(({ draining }) => draining)) await this.run.confirm(min_up);
  }

  async takeBack(): Promise<boolean> {
    if (!this.#ownsDrain) return false;
    await this.#undrain('cancel');
    this.#ownsDrain = false;
    this.#hasWritten = false;
    return !this.#before.find(isNodeInstance)?.draining;
  }

  async #undrain(step?: 'cancel'): Promise<void> {
    await this.run.end((update) => this.#restart.client.setNodeMaintenance({ node: this.#node, ...update }), step);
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
    for (const before of this.#awaited) {
      const label = labelOf(before);
      const record = listed.get(label);
      if (!record) return `${label} is not registered`;
      const down = downText(record);
      if (down !== null) return `${label} ${down}`;
      // With its old lease, the instance shows results from before the boot.
      if (record.draining && !isDrained && record.lease_id === before.lease_id) return `${label} is still draining`;
      awaited.push(record);
    }
    const unproved = awaited.filter(({ draining }) => isDrained || draining);
    if (unproved.length === 0) return null;
    return this.#missingProof(unproved, upSinceMs, !isDrained);
  }

  #missingProof(awaited: readonly InstanceRecord[], upSinceMs: number | null, hasBooted: boolean): string | null {
    const nowMs = this.#restart.facilities.monotonicMs();
    if (upSinceMs === null) this.#recoveries.clear();
    this.#upSinceMs = upSinceMs ?? nowMs;
    const missing = awaited.flatMap((record) => {
      const label = labelOf(record);
      const recovery = this.#recoveries.get(label) ?? new Recovery(record.lease_id, this.#restart.stayUpMs);
      this.#recoveries.set(label, recovery);
      const text = recovery.observe(record, nowMs);
      return text === null ? [] : `${label} ${text}`;
    });
    if (!hasBooted && nowMs - this.#upSinceMs < shutdownMs)
      return `${this.label} must reboot, or stay up for ${shutdownMs / 1_000} s`;
    return missing[0] ?? null;
  }

  async finish(): Promise<Finished> {
    if (this.#upSinceMs !== null) await this.#undrain();
    const records = this.#covered(await this.#read());
    const draining = records.find(isNodeInstance)?.draining === true;
    const result = { ...this.#result, draining, revision: lastRevisionOf(records) };
    return result;
  }

  async aftermath(): Promise<{ readonly state: string; readonly hint: string }> {
    return {
      state: `This drain of ${this.label} ends when the machine has booted again and its instances have stayed up`,
      hint: `if the machine works and stays drained, end the drain with: ${this.#restart.undoLine(['--node', this.#node])}`,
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
