/** Counts the instances or the sessions that belong to each node, so that an enrolment need not search them. */
export class OwningNodes {
  readonly #counts = new Map<string, number>();

  /** @param node the name in lower case */
  has(node: string): boolean {
    return this.#counts.has(node);
  }

  change(node: string | undefined, change: 1 | -1): void {
    if (node === undefined) return;
    const count = (this.#counts.get(node) ?? 0) + change;
    if (count === 0) this.#counts.delete(node);
    else this.#counts.set(node, count);
  }
}
