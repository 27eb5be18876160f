import type { NodeId } from '../../consensus/raft/types.ts';

/** A machine is forgotten when it has sent no report for this long. Members report once a second. */
const recentMs = 10_000;

/**
 * Detects a member that runs on two machines, because its machine was cloned or its old data directory was started
 * again. A member that has moved reports only from its new machine. With a copy, the reports alternate between two
 * machines.
 */
export class CopyDetector {
  /** Maps each member to its machines and the times of their last reports. The most recent machine comes last. */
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

  /** Returns the members that currently run on several machines, each with these machines. */
  at(nowMs: number): ReadonlyMap<NodeId, readonly string[]> {
    const recent = [...this.#copied].filter(([, { atMs }]) => nowMs - atMs <= recentMs);
    return new Map(recent.map(([id, { machines }]) => [id, machines]));
  }
}
