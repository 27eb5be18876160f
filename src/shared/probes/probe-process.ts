import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Logger } from 'pino';
import type { ProbeResult } from '../model/checks/probe-results.ts';
import type { Probes, Registrant, TargetVerdict } from '../model/checks/probes.ts';
import type { Check } from '../replicated/checks/checks.ts';
import type { Endpoint } from '../replicated/endpoints.ts';
import { type Job, type Jobs, type ProbeOutcome, signOfLifeMs } from './probe-messages.ts';

/** The pause before a process that has ended starts again. */
const restartMs = 1_000;

/** After this much silence, probes end without a result, so that other members take them over. The process may only be slow. */
const stalledMs = 4_000;

/** After this much silence, the process is killed and starts again. */
const hangsMs = 30_000;

/** Each lookup blocks a thread for as long as the name server does not respond. */
const lookupThreads = 32;

const ended: ProbeResult = { status: 'unknown', output: 'The probe process has ended', isMemberFailure: true };
const stalled: ProbeResult = { status: 'unknown', output: 'The probe process does not respond', isMemberFailure: true };

/**
 * Runs probes in a child process, which starts with the first job. The child has its own event loop, its own limit of open files
 * and its own threads for lookups. So targets that hang delay neither consensus nor the disk.
 */
export class ProbeProcess implements Probes {
  /** The arguments of the child process. */
  readonly #arguments: readonly string[];
  readonly #logger: Logger;
  #child: ChildProcess | null = null;
  #startFromMs = 0;
  #avoided: readonly Endpoint[] = [];
  #unsent: Job[] = [];
  readonly #waiting = new Map<number, { readonly task: Job[1]; end(value: ProbeOutcome[1]): void }>();
  #nextId = 0;
  #watchdog: NodeJS.Timeout | undefined;
  /** How long the child has had jobs and sent nothing. The watchdog adds it up, so a pause of the member does not count. */
  #silentMs = 0;

  /**
   * @param allowed the networks of `check-allow`
   * @param only the networks of `check-only`
   */
  constructor(allowed: readonly string[], logger: Logger, only: readonly string[] = []) {
    this.#arguments = [JSON.stringify({ allowed, only })];
    this.#logger = logger;
  }

  async probe(check: Check, registrant: Registrant): Promise<ProbeResult | null> {
    if (this.#isPausing) return ended;
    if (this.#silentMs >= stalledMs) return stalled;
    return (await this.#run('probe', check, registrant)) as ProbeResult | null;
  }

  async vet(check: Check, registrant: Registrant): Promise<TargetVerdict | null> {
    return this.#isPausing ? null : ((await this.#run('vet', check, registrant)) as TargetVerdict | null);
  }

  avoid(ports: readonly Endpoint[]): void {
    this.#avoided = ports;
  }

  get #isPausing(): boolean {
    return !this.#child && performance.now() < this.#startFromMs;
  }

  #run(task: Job[1], check: Check, registrant: Registrant): Promise<ProbeOutcome[1]> {
    return new Promise((end) => {
      const id = this.#nextId++;
      this.#waiting.set(id, { task, end });
      if (this.#unsent.push([id, task, check, registrant]) === 1) queueMicrotask(() => this.#send());
      try {
        this.#child ??= this.#start();
      } catch (error) {
        // `fork` throws for some errors, such as a lack of memory, and emits the others.
        this.#restart(error);
      }
    });
  }

  #send(): void {
    const jobs: Jobs = { avoided: this.#avoided, jobs: this.#unsent };
    // Sending fails only if the process has ended, and its `exit` event then ends the jobs.
    if (this.#child?.connected) this.#child.send(jobs, () => {});
    this.#unsent = [];
  }

  #start(): ChildProcess {
    // The child needs none of the member's settings, which include secrets.
    const inherited = Object.entries(process.env).filter(([name]) => !/^(MANIFEST_|NODE_OPTIONS$)/.test(name));
    const child = fork(fileURLToPath(new URL('./probe-main.js', import.meta.url)), this.#arguments, {
      execArgv: [],
      env: { ...Object.fromEntries(inherited), UV_THREADPOOL_SIZE: String(lookupThreads) },
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    this.#watchdog = setInterval(() => this.#watch(), signOfLifeMs).unref();
    child.on('message', (outcomes: readonly ProbeOutcome[]) => {
      this.#silentMs = 0;
      for (const [id, value] of outcomes) this.#end(id, value);
    });
    const onEnd = (cause: unknown) => this.#child === child && this.#restart(cause);
    return child.on('error', onEnd).on('exit', (code, signal) => onEnd(signal ?? code));
  }

  #watch(): void {
    if (this.#waiting.size === 0 && this.#silentMs < stalledMs) return;
    this.#silentMs += signOfLifeMs;
    if (this.#silentMs >= hangsMs) this.#restart(`no response for ${hangsMs / 1_000} s`);
    if (this.#silentMs < stalledMs) return;
    // Registrations keep waiting, because no other member takes them over.
    for (const [id, { task }] of this.#waiting) if (task === 'probe') this.#end(id, stalled);
  }

  #end(id: number, value: ProbeOutcome[1]): void {
    this.#waiting.get(id)?.end(value);
    this.#waiting.delete(id);
  }

  #restart(cause: unknown): void {
    this.#logger.warn({ cause: String(cause) }, 'the process for probes has ended, and starts again');
    this.#stop(restartMs);
  }

  #stop(forMs: number): void {
    clearInterval(this.#watchdog);
    this.#child?.kill('SIGKILL');
    this.#child = null;
    this.#silentMs = 0;
    this.#startFromMs = performance.now() + forMs;
    for (const [id, { task }] of this.#waiting) this.#end(id, task === 'probe' ? ended : null);
  }

  close(): void {
    this.#stop(Number.POSITIVE_INFINITY);
  }
}
