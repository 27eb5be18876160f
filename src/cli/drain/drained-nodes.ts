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

/** Knows the drains of the nodes besides the one that a run restarts. */
export class DrainedNodes {
  readonly #nodes: readonly InstanceRecord[];
  readonly #runsOn: RunsOn;
  readonly #restart: TargetContext;

  static async besides(own: string, runsOn: RunsOn, restart: TargetContext): Promise<DrainedNodes> {
    const nodes = await listNodes(restart.client, { signal: restart.stopped });
    const others = nodes.filter((each) => !isNamed(each, own));
    return new DrainedNodes(others, runsOn, restart);
  }

  private constructor(nodes: readonly InstanceRecord[], runsOn: RunsOn, restart: TargetContext) {
    this.#nodes = nodes;
    this.#runsOn = runsOn;
    this.#restart = restart;
  }

  /**
   * Returns the instances of one service, with those on drained nodes as draining. It adds the instances that have left a node
   * during its drain, because their service has not become smaller.
   * @param returnsToNode whether such an instance still counts when that drain has ended. A program can need longer to start
   * than its node, but Kubernetes has moved a pod elsewhere.
   */
  async applyTo(
    listed: readonly InstanceRecord[],
    removals: readonly PastChange[],
    returnsToNode: boolean,
  ): Promise<InstanceRecord[]> {
    const gone = removals.filter((each) => {
      const node = this.#nodeOf(recordOf(each));
      return node && (node.draining || returnsToNode) && !listed.some(({ id }) => id === each.record.id);
    });
    const drains = gone.length > 0 ? await readDrainChanges(agentService, defaultDueMs, this.#restart) : [];
    const stopped = gone.filter((removal) => {
      const node = this.#nodeOf(recordOf(removal));
      const later = drains.filter(
        (each) => node && each.revision > removal.revision && isNamed(node, nodeNameOf(recordOf(each))),
      );
      // The first change after the removal has ended the drain, if the node was drained then.
      const next = later.at(-1);
      return next ? returnsToNode && !next.record.draining : node?.draining;
    });
    return [
      ...listed.map((each) => (this.#nodeOf(each)?.draining ? { ...each, draining: true } : each)),
      ...stopped.map((each) => ({ ...recordOf(each), draining: true })),
    ];
  }

  /** Two nodes can have one address, and then a drained one counts. */
  #nodeOf(record: InstanceRecord): InstanceRecord | undefined {
    const nodes = this.#nodes.filter((node) => this.#runsOn(node, record));
    return nodes.find(({ draining }) => draining) ?? nodes[0];
  }
}
