import { append } from '../../base/groups.ts';
import { nodeNameOf, standsForNodes } from '../../replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../replicated/records.ts';
import { type NodeRecord, nodeOfRecord } from './node-records.ts';
import { oneOfEachProcess } from './process-records.ts';
import { refusedNames, refusedServicesOf } from './refused-services.ts';

export interface ListedNode extends Omit<NodeRecord, 'isSilent'> {
  readonly refused?: readonly string[];
  readonly draining: boolean;
  readonly services: number;
}

/** Collects the nodes from a list of instances, and counts the instances on each node. It keeps the records of only one service. */
export class NodeList {
  readonly #nodes: Omit<ListedNode, 'services'>[] = [];
  readonly #counts = new Map<string, number>();
  /** The latest service's instances on each node. Several ids of one process count once. */
  readonly #uncounted = new Map<string, InstanceRecord[]>();
  #service = '';

  /** The instances of a service must follow each other. */
  add(record: InstanceRecord): void {
    if (record.name !== this.#service) this.#count();
    this.#service = record.name;
    const name = nodeNameOf(record);
    if (name === undefined) return;
    if (standsForNodes(record.name)) this.#addNode(record);
    else append(this.#uncounted, name, record);
  }

  /** Returns the nodes in the order of their names, with `db-2` before `db-10`. */
  finish(): ListedNode[] {
    this.#count();
    const { compare } = new Intl.Collator('en', { numeric: true });
    return this.#nodes
      .map((node) => ({ ...node, services: this.#counts.get(node.name) ?? 0 }))
      .sort((one, other) => compare(one.name, other.name));
  }

  #addNode(record: InstanceRecord): void {
    const found = nodeOfRecord(record);
    if (!found) return;
    const { isSilent: _, ...node } = found;
    const refused = refusedNames(refusedServicesOf(record));
    this.#nodes.push({ ...node, ...(refused.length > 0 && { refused }), draining: record.draining === true });
  }

  #count(): void {
    for (const [node, records] of this.#uncounted) {
      const processes = records.length === 1 ? 1 : oneOfEachProcess(records).length;
      this.#counts.set(node, (this.#counts.get(node) ?? 0) + processes);
    }
    this.#uncounted.clear();
  }
}
