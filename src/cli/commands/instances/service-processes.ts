import { randomUUID } from 'node:crypto';
import { machineMs, ProcessTree } from '../../lock/process-tree.ts';

/** SIGKILL follows the stop signal after this time, which leaves room for the default grace of `serve`. */
const graceMs = 30_000;

/**
 * A script that handles the stop signal usually passes it on, and can end before its program does. Many programs give up
 * their clean-up at a second signal, so the remaining processes have this time before they get one.
 */
const passedOnMs = 10_000;

/**
 * The processes that the command of `register --keep-alive` has started, such as the program of a shell script. None may
 * outlive the command, because it would keep the port, and respond in place of the next release.
 */
export class ServiceProcesses {
  readonly #marker = randomUUID();
  readonly #tree = new ProcessTree(this.#marker);

  /** The command must start with this environment. The markers of outer commands stay, so that these find it too. */
  get env(): NodeJS.ProcessEnv {
    return {
      ...process.env,
      CHORA_MANIFEST_RUNS: [process.env.CHORA_MANIFEST_RUNS, this.#marker].filter(Boolean).join(),
    };
  }

  /** Notes the descendants while the command still runs, because some of them cannot be found after its end. */
  note(commandPid: number | undefined): void {
    if (commandPid === undefined) return;
    this.#tree.adopt(commandPid);
    this.#tree.signal(0);
  }

  /**
   * Resolves when all processes have ended.
   * @param mayHaveSignal whether the command may have passed the stop signal on
   */
  async end(signal: NodeJS.Signals, mayHaveSignal: boolean, report: (text: string) => void): Promise<void> {
    const left = this.#tree.signal(mayHaveSignal ? 0 : signal);
    if (left.length > 0)
      report(
        `stopping the processes that your service has left: ${left.join(', ')}. If one must outlive your service, start it separately`,
      );
    const later = mayHaveSignal ? setTimeout(() => this.#tree.signal(signal), passedOnMs) : undefined;
    await this.#tree.end(machineMs() + graceMs, true, (pids) =>
      report(`cannot end these processes of your service, and waits for them: ${pids.join(', ')}`),
    );
    clearTimeout(later);
  }
}
