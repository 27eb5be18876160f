/** The drain of a node does not cover pods or self-registered programs, so the registry still counts them while it lasts. */

import type { PastChange } from '../../shared/model/history.ts';
import { defaultDueMs } from '../../shared/replicated/drains/runs.ts';
import { agentService, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { listNodes } from './node-reads.ts';
import { readDrainChanges } from './service-report.ts';
import { recordOf } from './succession.ts';
import type { TargetContext } from './target.ts';

type RunsOn = (node: InstanceRecord, record: InstanceRecord) => boolean;

const isNamed = (node: InstanceRecord, name: string | undefined): boolean =>
  nodeNameOf(node)?.toLowerCase() === name?.toLowerCase();

/** The drained nodes besides the one that a run restarts. */
export class DrainedNodes {
  readonly #nodes: readonly InstanceRecord[];
  readonly #runsOn: RunsOn;
  readonly #restart: TargetContext;

  static async besides(own: string, runsOn: RunsOn, restart: TargetContext): Promise<DrainedNodes> {
    const nodes = await listNodes(restart.client, { signal: restart.stopped });
    const drained = nodes.filter((each) => each.draining && !isNamed(each, own));
    return new DrainedNodes(drained, runsOn, restart);
  }

  private constructor(nodes: readonly InstanceRecord[], runsOn: RunsOn, restart: TargetContext) {
    this.#nodes = nodes;
    this.#runsOn = runsOn;
    this.#restart = restart;
  }

  /**
   * Returns the instances of one service, with those on these nodes as draining. It adds the instances that have left such a
   * node since its drain, because their service has not become smaller.
   */
  async applyTo(listed: readonly InstanceRecord[], removals: readonly PastChange[]): Promise<InstanceRecord[]> {
    const gone = removals.filter(
      (each) => this.#nodeOf(recordOf(each)) && !listed.some(({ id }) => id === each.record.id),
    );
    const drains = gone.length > 0 ? await readDrainChanges(agentService, defaultDueMs, this.#restart) : [];
    const stopped = gone.filter((removal) => {
      const node = this.#nodeOf(recordOf(removal));
      const drain = drains.find((each) => node && isNamed(node, nodeNameOf(recordOf(each))));
      return removal.revision > (drain?.revision ?? 0);
    });
    return [...listed, ...stopped.map(recordOf)].map((each) =>
      this.#nodeOf(each) ? { ...each, draining: true } : each,
    );
  }

  #nodeOf(record: InstanceRecord): InstanceRecord | undefined {
    return this.#nodes.find((node) => this.#runsOn(node, record));
  }
}
