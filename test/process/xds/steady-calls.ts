import { AssertionFailure } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type Caller, isFailure } from './callers.ts';
import { timeoutMs } from './setting.ts';

/** Calls one service without a pause, and records the outcome of every call. */
export class SteadyCalls {
  readonly #caller: Caller;
  readonly #outcomes: string[] = [];
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(caller: Caller, name: string) {
    this.#caller = caller;
    this.#ended = this.#run(name).catch((error) => void this.#outcomes.push(`failed: ${error}`));
  }

  async #run(name: string): Promise<void> {
    const atOnce = Math.ceil(this.#caller.sampleSize / 20);
    while (!this.#isStopped) this.#outcomes.push(...(await this.#caller.call(name, atOnce)));
  }

  /**
   * Waits until a whole sample of new calls has reached only these servers.
   * @throws AssertionFailure if any call has failed since the start
   */
  async reachOnly(ids: readonly string[]): Promise<void> {
    const { sampleSize } = this.#caller;
    const first = this.#outcomes.length;
    const look = () => {
      const failure = this.#outcomes.find(isFailure);
      if (failure) throw new AssertionFailure(`One of ${this.#outcomes.length} calls ${failure}`);
      const sample = this.#outcomes.slice(first).slice(-sampleSize);
      return (sample.length === sampleSize && sample.every((id) => ids.includes(id))) || undefined;
    };
    await waitFor(look, { timeoutMs, what: `calls to reach only ${ids}` });
  }

  /** Returns the calls that have failed. */
  async stop(): Promise<string[]> {
    this.#isStopped = true;
    await this.#ended;
    return this.#outcomes.filter(isFailure);
  }
}
