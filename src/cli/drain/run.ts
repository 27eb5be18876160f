/** One run of `drain -- COMMAND` owns its drain. It renews the drain, so that another run can tell whether it still lives. */

import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { shortfallIn } from '../../shared/model/drains/refusal.ts';
import { maxRunSeconds, type RestartRun, runRenewalMs } from '../../shared/replicated/drains/runs.ts';
import { hasCode } from './target.ts';

export interface RunUpdate {
  readonly draining: boolean;
  readonly restart: true;
  readonly run?: RestartRun;
  readonly min_up?: number | undefined;
}

type Write<Result> = (update: RunUpdate) => Promise<Result>;

const secondsOf = (durationMs: number): number => Math.min(maxRunSeconds, Math.ceil(durationMs / 1_000));

/** Whether a write was refused because another run owns the drain. */
export const isOfOtherRun = (error: unknown): boolean => shortfallIn(error)?.running !== undefined;

export class Run {
  readonly #firstId: string;
  readonly #facilities: Facilities;
  readonly #write: Write<unknown>;
  /** It is `null` while the run has no drain. */
  #renewals: AbortController | null = null;
  #dueMs = 0;
  #cancellations = 0;

  /** @param write sends the renewals to the run's instance or node */
  constructor(facilities: Facilities, write: Write<unknown>) {
    this.#firstId = [facilities.random(), facilities.random()].map((each) => each.toString(36).slice(2, 8)).join('-');
    this.#facilities = facilities;
    this.#write = write;
  }

  /** Each turn has its own id. The registry would resume a cancelled run, and with it the proof of an earlier boot. */
  get #id(): string {
    return this.#cancellations === 0 ? this.#firstId : `${this.#firstId}.${this.#cancellations}`;
  }

  /** Sets the time after which the restart is overdue. The next write carries it. */
  expectEndIn(durationMs: number): void {
    this.#dueMs = this.#facilities.monotonicMs() + durationMs;
  }

  /** Tries to take the turn, and then renews the drain until `end`, `release` or `abandon`. */
  async begin<Result>(write: Write<Result>, stayUpMs: number): Promise<Result> {
    this.#stopRenewing();
    const result = await this.#send(write, true, {
      ...this.#due(),
      ...(stayUpMs > 0 && { hold: secondsOf(stayUpMs) }),
    });
    this.#renewals = new AbortController();
    void this.#keepRenewing(this.#renewals.signal);
    return result;
  }

  /** @returns false if another run has taken over */
  async renew(): Promise<boolean> {
    try {
      await this.#write({ draining: true, restart: true, run: { id: this.#id, step: 'renew', ...this.#due() } });
    } catch (error) {
      if (isOfOtherRun(error)) return false;
      if (!hasCode(error, 'service_not_found')) throw error;
    }
    return true;
  }

  /**
   * Asks for the turn again, because only the registry knows who has held the drain before, and where it is now.
   * @returns false if the drain has left the target, for example with a successor
   * @throws the refusal of the guard
   */
  async confirm(min_up?: number): Promise<boolean> {
    try {
      await this.#write({ draining: true, restart: true, run: { id: this.#id }, min_up });
      return true;
    } catch (error) {
      if (hasCode(error, 'service_not_found')) return false;
      throw error;
    }
  }

  /** The step `cancel` keeps a drain that this run has only taken over. */
  async end<Result>(write: Write<Result>, step?: 'cancel'): Promise<Result> {
    const result = await this.#send(write, false, { step });
    if (step === 'cancel') this.#cancellations++;
    this.#stopRenewing();
    return result;
  }

  /**
   * Ends a run that has succeeded, and leaves its remaining drains to the proof of the boot. Unlike an abandoned drain, they
   * give the next run no turn.
   */
  release(): void {
    this.#stopRenewing();
  }

  /**
   * Leaves a drain that has not ended to the next run. If this write is lost, that run only has to wait longer.
   * @param hasStarted whether the command has started. Only then may the next run pass as a repair.
   */
  async abandon(hasStarted: boolean): Promise<void> {
    if (!this.#renewals) return;
    this.#stopRenewing();
    const step = hasStarted ? 'abandon' : 'cancel';
    await this.#write({ draining: hasStarted, restart: true, run: { id: this.#id, step } }).catch(() => {});
  }

  #due(): Pick<RestartRun, 'due_in'> {
    const seconds = secondsOf(this.#dueMs - this.#facilities.monotonicMs());
    return seconds > 0 ? { due_in: seconds } : {};
  }

  #send<Result>(write: Write<Result>, draining: boolean, fields: Omit<RestartRun, 'id'>): Promise<Result> {
    return write({ draining, restart: true, run: { id: this.#id, ...fields } });
  }

  async #keepRenewing(signal: AbortSignal): Promise<void> {
    do await sleep(this.#facilities, runRenewalMs, signal);
    while (!signal.aborted && (await this.renew().catch(() => true)));
  }

  #stopRenewing(): void {
    this.#renewals?.abort();
    this.#renewals = null;
  }
}
