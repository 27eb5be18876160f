/**
 * A limited amount, such as places or bytes, that clients share. One client can hold at most as much as is left for all
 * others, so that one alone gets half. Below that it is not limited: a gateway may stand for a whole fleet.
 */
export class SharedLimit {
  readonly total: number;
  readonly #byClient = new Map<string, number>();
  #taken = 0;

  constructor(total: number) {
    this.total = total;
  }

  get taken(): number {
    return this.#taken;
  }

  heldBy(client: string): number {
    return this.#byClient.get(client) ?? 0;
  }

  /** @param total a smaller limit for this purpose */
  hasRoom(client: string, amount = 1, total = this.total): boolean {
    return this.heldBy(client) + amount <= total - this.#taken;
  }

  /** @returns gives the amount back; calling it again does nothing */
  take(client: string, amount = 1): () => void {
    this.add(client, amount);
    let isHeld = true;
    return () => {
      if (isHeld) this.add(client, -amount);
      isHeld = false;
    };
  }

  /** @param amount negative to give it back */
  add(client: string, amount: number): void {
    this.#taken += amount;
    const held = this.heldBy(client) + amount;
    if (held === 0) this.#byClient.delete(client);
    else this.#byClient.set(client, held);
  }
}
