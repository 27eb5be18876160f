import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Logger } from 'pino';
import type { Check, ProbeResult } from '../model/checks/checks.ts';
import type { Probes, Registrant, Verdict } from '../model/checks/probes.ts';
import type { Endpoint } from '../model/endpoints.ts';

export type Job = readonly [id: number, task: 'probe' | 'vet', check: Check, registrant: Registrant];

export interface Jobs {
  readonly avoided: readonly Endpoint[];
  readonly jobs: readonly Job[];
}

export type Outcome = readonly [id: number, value: ProbeResult | Verdict | null];

const restartMs = 1_000;

/** A process that has not ended a job this long after its timeout hangs. */
const hangsMs = 30_000;

/** Name servers that do not respond block a thread for each lookup. */
const lookupThreads = 32;

/**
 * Probes in a child process, which starts with the first one. It has its own event loop, limit of open files and threads for
 * lookups: targets that hang delay neither consensus nor the disk.
 */
export class ProbeProcess implements Probes {
  readonly #allowed: readonly string[];
  readonly #logger: Logger;
  #child: ChildProcess | null = null;
  #startFromMs = 0;
  #avoided: readonly Endpoint[] = [];
  #unsent: Job[] = [];
  readonly #waiting = new Map<number, { readonly untilMs: number; end(value: Outcome[1]): void }>();
  #nextId = 0;

  /** @param allowed the networks of `check-allow` */
  constructor(allowed: readonly string[], logger: Logger) {
    this.#allowed = allowed;
    this.#logger = logger;
  }

  probe(check: Check, registrant: Registrant): Promise<ProbeResult | null> {
    return this.#run('probe', check, registrant) as Promise<ProbeResult | null>;
  }

  vet(check: Check, registrant: Registrant): Promise<Verdict | null> {
    return this.#run('vet', check, registrant) as Promise<Verdict | null>;
  }

  avoid(ports: readonly Endpoint[]): void {
    this.#avoided = ports;
    const [oldest] = this.#waiting.values();
    if (oldest && performance.now() > oldest.untilMs) this.#child?.kill('SIGKILL');
  }

  #run(task: Job[1], check: Check, registrant: Registrant): Promise<Outcome[1]> {
    if (!this.#child && performance.now() < this.#startFromMs) return Promise.resolve(null);
    this.#child ??= this.#start();
    const id = this.#nextId++;
    if (this.#unsent.push([id, task, check, registrant]) === 1) queueMicrotask(() => this.#send());
    const untilMs = performance.now() + (task === 'probe' ? check.timeout * 1_000 : 0) + hangsMs;
    return new Promise((end) => this.#waiting.set(id, { untilMs, end }));
  }

  #send(): void {
    // If this fails, the process has ended.
    if (this.#child?.connected)
      this.#child.send({ avoided: this.#avoided, jobs: this.#unsent } satisfies Jobs, () => {});
    this.#unsent = [];
  }

  #start(): ChildProcess {
    // It needs none of the member's secrets.
    const inherited = Object.entries(process.env).filter(([name]) => !/^(MANIFEST_|NODE_OPTIONS$)/.test(name));
    const child = fork(fileURLToPath(new URL('./probe-main.js', import.meta.url)), this.#allowed, {
      execArgv: [],
      env: { ...Object.fromEntries(inherited), UV_THREADPOOL_SIZE: String(lookupThreads) },
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    child.on('message', (outcomes: readonly Outcome[]) => {
      for (const [id, value] of outcomes) this.#end(id, value);
    });
    const ended = (cause: unknown) => {
      if (this.#child !== child) return;
      this.#logger.warn({ cause: String(cause) }, 'the process for probes has ended, and starts again');
      this.#stop(restartMs);
    };
    return child.on('error', ended).on('exit', (code, signal) => ended(signal ?? code));
  }

  #end(id: number, value: Outcome[1]): void {
    this.#waiting.get(id)?.end(value);
    this.#waiting.delete(id);
  }

  #stop(forMs: number): void {
    this.#child?.kill('SIGKILL');
    this.#child = null;
    this.#startFromMs = performance.now() + forMs;
    for (const id of this.#waiting.keys()) this.#end(id, null);
  }

  close(): void {
    this.#stop(Number.POSITIVE_INFINITY);
  }
}
