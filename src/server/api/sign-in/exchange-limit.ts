import { RegistryError } from '../../../shared/replicated/errors.ts';

const windowMs = 10_000;
const maxPerAddress = 20;
const maxTotal = 200;

/** Limits the exchanges of codes. Anybody can ask for an exchange, and each one sends a request to the provider. */
export class ExchangeLimit {
  readonly #nowMs: () => number;
  /** The map has at most `maxTotal` entries, because refused exchanges are not counted. */
  readonly #byAddress = new Map<string, number>();
  #total = 0;
  #windowEndMs = 0;

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** @throws RegistryError `rate_limit_exceeded` */
  take(address: string): void {
    const nowMs = this.#nowMs();
    if (nowMs >= this.#windowEndMs) {
      this.#byAddress.clear();
      this.#total = 0;
      this.#windowEndMs = nowMs + windowMs;
    }
    const used = this.#byAddress.get(address) ?? 0;
    if (used >= maxPerAddress || this.#total >= maxTotal) {
      const retryAfterSeconds = Math.ceil((this.#windowEndMs - nowMs) / 1_000);
      const message = `This member has received too many sign-ins. Sign in again in ${retryAfterSeconds} s.`;
      throw new RegistryError('rate_limit_exceeded', message, { retryAfterSeconds });
    }
    this.#byAddress.set(address, used + 1);
    this.#total++;
  }
}
