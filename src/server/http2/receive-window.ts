/** The flow-control window that limits what the peer may send on a stream or connection (RFC 9113, section 6.9). */
export class ReceiveWindow {
  readonly #bytes: number;
  #open: number;
  #consumed = 0;

  constructor(bytes: number) {
    this.#bytes = bytes;
    this.#open = bytes;
  }

  /** @returns whether the peer was allowed to send this much */
  receive(bytes: number): boolean {
    this.#open -= bytes;
    return this.#open >= 0;
  }

  /** @returns the increment for WINDOW_UPDATE; 0 while it is too small to be worth a frame */
  consume(bytes: number): number {
    this.#consumed += bytes;
    if (this.#consumed < this.#bytes / 2) return 0;
    const increment = this.#consumed;
    this.#consumed = 0;
    this.#open += increment;
    return increment;
  }
}
