import type { Logger } from 'pino';
import type { SourceHolderEvent } from '../../sync/holder/source-holder.ts';
import { progressEveryMs } from '../terminal/bulk-work.ts';
import type { CommandIo } from '../terminal/command-io.ts';

/** Follows the first round of a sync, which can send thousands of instances. A terminal shows its progress. */
export class FirstRound implements Disposable {
  readonly #io: Pick<CommandIo, 'showProgress'>;
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #counts = { sent: 0, removed: 0 };
  #state: 'running' | 'standby' | 'complete' = 'running';
  #isShown = false;

  constructor(io: Pick<CommandIo, 'showProgress'>) {
    this.#io = io;
    this.#timer = io.showProgress && setInterval(() => this.#show(), progressEveryMs);
  }

  note(event: SourceHolderEvent): void {
    if (this.#state === 'complete') return;
    if (event.type === 'changed') {
      this.#counts.sent += event.put;
      this.#counts.removed += event.removed;
    } else if (event.type === 'standby') this.#state = 'standby';
    else if (event.type === 'holding' && event.isHolder) this.#state = 'running';
    else if (event.type === 'synced') {
      this.#state = 'complete';
      this[Symbol.dispose]();
    }
  }

  /** Removes the line of progress, so that a line of the log can take its place. */
  hide(): void {
    if (this.#isShown) this.#io.showProgress?.('');
    this.#isShown = false;
  }

  /** Logs what a round has done if the sync stops before its end. */
  reportInterruption(log: Pick<Logger, 'warn'>): void {
    if (this.#state === 'running')
      log.warn(this.#counts, 'the first round was interrupted; start the sync again to finish it');
  }

  #show(): void {
    if (this.#state !== 'running') return;
    this.#io.showProgress?.(`first round: ${this.#counts.sent} instances sent`);
    this.#isShown = true;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.hide();
  }
}
