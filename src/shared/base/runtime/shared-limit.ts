/**
 * A limited resource, such as connections or bytes, that clients share. One client can hold at most as much as remains
 * free, so a single client gets at most half. There is no lower limit for each client, because one gateway may serve a
 * whole fleet.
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

  /** @param total a lower limit that replaces `this.total` for this check */
  hasRoom(client: string, amount = 1, total = this.total): boolean {
    return this.heldBy(client) + amount <= total - this.#taken;
  }

  /** @returns a function that releases the amount; further calls of it do nothing */
  take(client: string, amount = 1): () => void {
    this.add(client, amount);
    let isHeld = true;
    return () => {
      if (isHeld) this.add(client, -amount);
      isHeld = false;
    };
  }

  /** @param amount is negative to release a part of the resource */
  add(client: string, amount: number): void {
    this.#taken += amount;
    const held = this.heldBy(client) + amount;
    if (held === 0) this.#byClient.delete(client);
    else this.#byClient.set(client, held);
  }
}
