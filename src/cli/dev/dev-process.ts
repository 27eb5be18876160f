import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { memberVariables } from '../../shared/base/runtime/member-variables.ts';
import { printable } from '../terminal/output.ts';
import { exitWithParentFlag, within } from '../terminal/stop-signals.ts';
import { environmentOfMembers, type PlannedMember, type PlannedProcess, restartDelayMs } from './dev-plan.ts';

const program = fileURLToPath(new URL('../../../bin/chora-manifest.js', import.meta.url));

export interface ProcessListener {
  /** Reports that the process has ended, and will be restarted after `restartMs`. */
  ended(id: string, how: string, restartMs: number): void;
  startedAgain(id: string, processId: number | undefined): void;
}

export type DevMember = DevProcess<PlannedMember & PlannedProcess>;

/** Runs a member or a sync as a child process, and restarts the process whenever it ends. */
export class DevProcess<Plan extends PlannedProcess = PlannedProcess> {
  readonly plan: Plan;
  readonly #listener: ProcessListener;
  #child: ChildProcess | null = null;
  #exited: Promise<void> = Promise.resolve();
  #restartTimer: NodeJS.Timeout | null = null;
  #restartMs: number | null = null;
  #stopping = false;

  constructor(plan: Plan, listener: ProcessListener) {
    this.plan = plan;
    this.#listener = listener;
  }

  get processId(): number | undefined {
    return this.#child?.pid;
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  start(): void {
    const startedMs = performance.now();
    const log = openSync(this.plan.logFile, 'a');
    const child = spawn(process.execPath, [program, ...this.plan.commandLine, exitWithParentFlag], {
      stdio: ['ignore', log, log, 'ipc'],
      env: { ...memberVariables, ...environmentOfMembers(process.env) },
      // The child gets its own process group, so that Ctrl+C reaches only `dev`, which then stops its children.
      detached: true,
    });
    closeSync(log);
    this.#child = child;
    this.#exited = new Promise((resolve) => {
      const end = (how: string) => {
        if (this.#child !== child) return;
        this.#child = null;
        resolve();
        if (!this.#stopping) this.#startAgain(how, performance.now() - startedMs);
      };
      child.once('exit', (code, signal) => end(this.#howItEnded(code, signal)));
      child.once('error', (error) => end(`cannot start: ${error.message}`));
    });
  }

  /**
   * Sends SIGTERM, and then SIGKILL if the process still runs after `graceMs`.
   * @returns whether SIGKILL was needed
   */
  async stop(graceMs: number): Promise<boolean> {
    this.#stopping = true;
    if (this.#restartTimer) clearTimeout(this.#restartTimer);
    // SIGCONT is sent first, because a suspended process does not handle SIGTERM.
    this.#child?.kill('SIGCONT');
    this.#child?.kill('SIGTERM');
    if (await within(this.#exited, graceMs)) return false;
    this.kill();
    await this.#exited;
    return true;
  }

  /** Simulates a crash. Unlike after `kill`, the process is restarted. */
  crash(): void {
    this.#child?.kill('SIGKILL');
  }

  kill(): void {
    this.#stopping = true;
    this.#child?.kill('SIGKILL');
  }

  #startAgain(how: string, ranMs: number): void {
    this.#restartMs = restartDelayMs(this.#restartMs, ranMs);
    this.#listener.ended(this.plan.id, how, this.#restartMs);
    this.#restartTimer = setTimeout(() => {
      this.start();
      this.#listener.startedAgain(this.plan.id, this.processId);
    }, this.#restartMs);
  }

  #howItEnded(code: number | null, signal: string | null): string {
    if (signal !== null) return `was killed by ${signal}`;
    const reason = lastError(this.plan.logFile);
    return `ended with exit code ${code}${reason === null ? '' : `: ${reason}`}`;
  }
}

const tailBytes = 4_096;
const maxErrorCharacters = 300;

/** Returns the last error message in a log file, or `null` if there is none. */
function lastError(logFile: string): string | null {
  try {
    const lines = readFileSync(logFile).subarray(-tailBytes).toString('utf8').split('\n');
    const error = lines.findLast((line) => line.startsWith('error: '));
    return error === undefined ? null : printable(error.slice('error: '.length, maxErrorCharacters));
  } catch {
    // If the log file cannot be read, the caller reports the exit code without a reason.
    return null;
  }
}
