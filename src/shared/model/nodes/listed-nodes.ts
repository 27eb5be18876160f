import { append } from '../../base/groups.ts';
import { oneOfEachProcess } from '../../replicated/drains/processes.ts';
import { nodeNameOf, standsForNodes } from '../../replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../replicated/records.ts';
import { type NodeRecord, nodeOfRecord } from './node-records.ts';
import { refusedNames, refusedServicesOf } from './refused-services.ts';

export interface ListedNode extends Omit<NodeRecord, 'isSilent'> {
  readonly refused?: readonly string[];
  readonly draining: boolean;
  readonly services: number;
}

/** The collator is created at its first use, because it loads the rules of the language. */
let collator: Intl.Collator | undefined;

/** Orders nodes by name, with `db-2` before `db-10`. */
export function compareNodes({ name: one }: ListedNode, { name: other }: ListedNode): number {
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(one, other) || Number(one > other) - Number(one < other);
}

/** Collects the nodes from a list of instances, and counts the instances on each node. It keeps the instances of only one service. */
export class NodeList<Each> {
  readonly #recordOf: (instance: Each) => InstanceRecord;
  readonly #nodes: Omit<ListedNode, 'services'>[] = [];
  readonly #counts = new Map<string, number>();
  /** The latest service's instances on each node. Several ids of one process count once. */
  readonly #uncounted = new Map<string, Each[]>();
  #service = '';

  /** @param recordOf is called only for the nodes, and for a service with several instances on one node */
  constructor(recordOf: (instance: Each) => InstanceRecord) {
    this.#recordOf = recordOf;
  }

  /** The instances of a service must follow each other. */
  add(instance: Each, registration: Pick<InstanceRecord, 'name' | 'metadata'>): void {
    if (registration.name !== this.#service) this.#count();
    this.#service = registration.name;
    const name = nodeNameOf(registration);
    if (name === undefined) return;
    if (standsForNodes(registration.name)) this.#addNode(this.#recordOf(instance));
    else append(this.#uncounted, name, instance);
  }

  finish(): ListedNode[] {
    this.#count();
    return this.#nodes.map((node) => ({ ...node, services: this.#counts.get(node.name) ?? 0 })).sort(compareNodes);
  }

  #addNode(record: InstanceRecord): void {
    const found = nodeOfRecord(record);
    if (!found) return;
    const { isSilent: _, ...node } = found;
    const refused = refusedNames(refusedServicesOf(record));
    this.#nodes.push({ ...node, ...(refused.length > 0 && { refused }), draining: record.draining === true });
  }

  #count(): void {
    for (const [node, instances] of this.#uncounted) {
      const processes = instances.length === 1 ? 1 : oneOfEachProcess(instances.map(this.#recordOf)).length;
      this.#counts.set(node, (this.#counts.get(node) ?? 0) + processes);
    }
    this.#uncounted.clear();
  }
}
