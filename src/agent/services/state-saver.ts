import { sleep } from '../../client/calls/facilities.ts';
import { SharedWork } from '../../shared/base/runtime/shared-work.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { HostParts } from './host-parts.ts';
import { RefusalError } from './member-calls.ts';
import type { HostProblems } from './problems.ts';
import type { Saved } from './store.ts';

/** Results and leases are saved after this delay, so that a flapping check cannot keep the disk busy. */
const saveDelayMs = 200;

/** A report that only renews a TTL is saved if the last save is this old. */
const saveRenewalMs = 60_000;

const confirmMs = 1_000;

/** Decides when the state of the host is written to its store, and reports a store that fails. */
export class StateSaver {
  readonly #parts: Pick<HostParts, 'store' | 'facilities'>;
  readonly #problems: HostProblems;
  readonly #collect: () => Saved;
  readonly #saving = new SharedWork(
    () => this.#write(),
    async () => {},
  );
  #cancelSave: (() => void) | undefined;
  #savedAtMs = 0;
  #isOpen = false;

  /** @param collect returns the current state */
  constructor(parts: Pick<HostParts, 'store' | 'facilities'>, problems: HostProblems, collect: () => Saved) {
    this.#parts = parts;
    this.#problems = problems;
    this.#collect = collect;
  }

  /** Whether a report that only renews a TTL should be saved too. */
  get isRenewalDue(): boolean {
    return this.#parts.facilities.monotonicMs() - this.#savedAtMs > saveRenewalMs;
  }

  /** Call this when the store is open. Until then, nothing is written. */
  open(): void {
    this.#isOpen = true;
  }

  /** Notes in the store that its state is current, until the signal is aborted. */
  async keepConfirming(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.#parts.store.confirm();
      await sleep(this.#parts.facilities, confirmMs, signal);
    }
  }

  /** @throws RefusalError if the store cannot be written */
  save(): Promise<void> {
    return this.#saving.result();
  }

  /** Works like `save`, but only logs a failure. */
  tryToSave(): Promise<void> {
    return this.save().catch(() => {});
  }

  saveSoon(): void {
    this.#cancelSave ??= this.#parts.facilities.after(saveDelayMs, () => {
      this.#cancelSave = undefined;
      void this.tryToSave();
    });
  }

  /** Saves the state for the last time, and closes the store. */
  async close(): Promise<void> {
    this.#cancelSave?.();
    await this.tryToSave();
    this.#isOpen = false;
    await this.#parts.store.close();
  }

  async #write(): Promise<void> {
    if (!this.#isOpen) return;
    this.#savedAtMs = this.#parts.facilities.monotonicMs();
    try {
      await this.#parts.store.save(this.#collect());
      this.#problems.end('store', 'the agent can write to its data directory again');
    } catch (error) {
      const cause = errorText(error);
      this.#problems.begin('store', 'the agent cannot write to its data directory', { cause });
      throw new RefusalError(
        500,
        `The change is in effect, but would not outlast a restart, because the agent cannot write to its data directory: ${cause}. Repair the directory, and repeat the request.`,
      );
    }
  }
}
