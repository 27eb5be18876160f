import type { NodeId } from '../../raft/types.ts';

/** Members report once a second. */
const recentMs = 10_000;

/**
 * Notices a member that runs on two machines, because its machine was cloned or its old data directory was started again. A
 * member that moved reports from the new machine only. The copy reports from one machine after the other reported in between.
 */
export class CopyDetector {
  /** When each machine reported last, the latest at the end. */
  readonly #heard = new Map<NodeId, Map<string, number>>();
  readonly #copied = new Map<NodeId, { readonly machines: readonly string[]; readonly atMs: number }>();

  heard(id: NodeId, machine: string, nowMs: number): void {
    const machines = this.#heard.get(id) ?? new Map<string, number>();
    this.#heard.set(id, machines);
    for (const [other, atMs] of machines) if (nowMs - atMs > recentMs) machines.delete(other);
    const returns = machines.has(machine) && [...machines.keys()].at(-1) !== machine;
    if (returns) this.#copied.set(id, { machines: [...machines.keys()], atMs: nowMs });
    machines.delete(machine);
    machines.set(machine, nowMs);
  }

  forget(hasLeft: (id: NodeId) => boolean): void {
    for (const id of this.#heard.keys()) {
      if (!hasLeft(id)) continue;
      this.#heard.delete(id);
      this.#copied.delete(id);
    }
  }

  /** The machines of each member that runs on several. */
  at(nowMs: number): ReadonlyMap<NodeId, readonly string[]> {
    const recent = [...this.#copied].filter(([, { atMs }]) => nowMs - atMs <= recentMs);
    return new Map(recent.map(([id, { machines }]) => [id, machines]));
  }
}
