import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** What the watchdog does unless it gets a later order. The times are those of `machineMs`. */
export interface Order {
  /** The id of the command; absent until the command has started. */
  readonly pid?: number | undefined;
  /** When to send SIGTERM; `null` if the `lock` process has sent it. */
  readonly askAtMs: number | null;
  readonly killAtMs: number;
}

/**
 * A second process that ends the command if the `lock` process cannot, because it was killed or frozen. It has its own
 * session, so signals for the process group of `lock`, such as that of Ctrl+Z, do not reach it.
 */
export class Watchdog {
  /** Resolves with true when the process listens for orders, and with false if it could not start. */
  readonly isReady: Promise<boolean>;
  readonly #marker: string;
  #child: ChildProcess;
  #order: Order | null = null;
  #isDismissed = false;

  /** @param marker see `ProcessTree` */
  constructor(marker: string) {
    this.#marker = marker;
    const child = this.#start();
    this.#child = child;
    this.isReady = new Promise((resolve) => {
      child.once('message', () => resolve(true));
      for (const failure of ['error', 'exit']) child.once(failure, () => resolve(false));
    });
  }

  send(order: Order): void {
    this.#order = order;
    // Sending fails only if the process has ended. Its successor gets the order.
    if (this.#child.connected) this.#child.send(order, () => {});
  }

  /** Call this only when no process of the command runs. */
  dismiss(): void {
    this.#isDismissed = true;
    this.#child.kill('SIGKILL');
  }

  #start(): ChildProcess {
    const child = fork(fileURLToPath(new URL('./watchdog-main.js', import.meta.url)), [this.#marker], {
      execArgv: [],
      // The watchdog needs none of the settings of `lock`, which include its token.
      env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(MANIFEST_|NODE_OPTIONS$)/.test(name))),
      detached: true,
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    child.on('error', () => {});
    child.once('exit', (_code, signal) => {
      if (this.#isDismissed || signal === null) return;
      this.#child = this.#start();
      if (this.#order) this.send(this.#order);
    });
    return child;
  }
}
