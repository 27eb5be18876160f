import { randomUUID } from 'node:crypto';
import { onAbort } from '../../../client/calls/ending.ts';
import type { HeldLock } from '../../../client/index.ts';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { machineMs, maxGraceMs, ProcessTree } from '../../lock/process-tree.ts';
import { Watchdog } from '../../lock/watchdog.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import type { ChildCommand } from '../instances/child-command.ts';

/** The watchdog sends SIGTERM after this share of the ttl. The `lock` process itself does so earlier, if it still runs. */
const watchdogShare = 0.85;

/** SIGKILL follows at the latest after this share of the ttl. The rest is for the end of the processes, and for clocks. */
const killShare = 0.9;

/** Runs one command so that none of its processes outlives the lease of a lock. */
export class LockedCommand implements Disposable {
  readonly #marker = randomUUID();
  readonly #tree = new ProcessTree(this.#marker);
  /** The watchdog starts during the wait for the lock, so that its start does not delay the command. */
  readonly #watchdog = new Watchdog(this.#marker);
  readonly #child: ChildCommand;
  readonly #report: (text: string) => void;
  readonly #sharesTerminal: boolean;
  #ending: Promise<void> | null = null;

  constructor(child: ChildCommand, report: (text: string) => void, sharesTerminal: boolean) {
    this.#sharesTerminal = sharesTerminal;
    this.#child = child;
    this.#report = report;
  }

  /**
   * Resolves when the command and all its descendants have ended.
   * @returns the exit code of the command, or `exitCodes.lockLost`
   */
  async run(command: readonly string[], lock: HeldLock, ttlMs: number): Promise<number> {
    if (!(await this.#watchdog.isReady)) {
      throw new CommandError(
        'cannot start the watchdog process, so the command was not run; check the limits on processes and memory',
      );
    }
    // The machine's clock is read first, so a pause between the two readings can only make a deadline earlier.
    const timeAt = (share: number) => machineMs() - lock.ageMs + ttlMs * share;
    const extend = () => {
      if (this.#ending) return;
      this.#watchdog.send({ pid: this.#child.pid, askAtMs: timeAt(watchdogShare), killAtMs: timeAt(killShare) });
    };
    const end = () => (this.#ending ??= this.#end(timeAt(killShare)));
    lock.onRenewed = extend;
    extend();
    if (!lock.isHeld)
      throw new CommandError(`${errorText(lock.signal.reason)} The command was not run.`, exitCodes.lockLost);
    const running = this.#child.run(command, this.#report, async () => {}, {
      env: {
        ...process.env,
        MANIFEST_FENCING_TOKEN: String(lock.fencingToken),
        // The markers of outer `lock` commands stay, so that each of them finds these processes too.
        MANIFEST_LOCK_RUNS: [process.env.MANIFEST_LOCK_RUNS, this.#marker].filter(Boolean).join(','),
      },
      // A session of its own keeps the processes of the command together, but would take the terminal from them.
      detached: process.platform !== 'win32' && !this.#sharesTerminal,
    });
    if (this.#child.pid !== undefined) this.#tree.adopt(this.#child.pid);
    extend();
    const removeListener = onAbort(lock.signal, () => {
      void end();
      this.#report(
        [errorText(lock.signal.reason), lock.renewalProblem, 'Stopping the command.'].filter(Boolean).join(' '),
      );
    });
    const exitCode = await running;
    const isLost = !lock.isHeld;
    removeListener();
    await end();
    return isLost ? exitCodes.lockLost : exitCode;
  }

  #end(latestKillAtMs: number): Promise<void> {
    const killAtMs = Math.min(latestKillAtMs, machineMs() + maxGraceMs);
    const ended = this.#tree.end(killAtMs, false, (pids) =>
      this.#report(`cannot end these processes of the command, and waits for them: ${pids.join(', ')}`),
    );
    this.#watchdog.send({ pid: this.#child.pid, askAtMs: null, killAtMs });
    return ended.then(() => this.#watchdog.dismiss());
  }

  /** After an unexpected error while the command runs, the watchdog stays, and ends the command when this process exits. */
  [Symbol.dispose](): void {
    if (this.#child.pid === undefined) this.#watchdog.dismiss();
  }
}
