import { errorText } from '../../base/text/error-text.ts';
import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import type { AgentLog } from '../agent-log.ts';
import type { Failover } from '../forward/failover.ts';
import { bearer } from '../forward/member-connection.ts';
import { readAnswers, writeAnswers } from './answer-file.ts';
import { type AnswerMemory, memoryLimits } from './answer-memory.ts';
import type { Question } from './questions.ts';

export interface MemoryKeeperOptions {
  readonly memory: AnswerMemory;
  readonly file: string;
  readonly failover: Failover;
  readonly defaultToken: () => string | undefined;
  readonly facilities: Facilities;
  readonly log: AgentLog;
}

/** A new question is saved within this time. */
const tickMs = 5_000;

/** A new answer to a known question is saved within this time, so that a busy service does not keep the disk busy. */
const saveEveryMs = 60_000;

const attemptMs = 10_000;

/** Keeps the remembered answers current, and on the disk. */
export class MemoryKeeper {
  readonly #options: MemoryKeeperOptions;
  readonly #stopping = new AbortController();
  #loops: Promise<unknown> | null = null;
  #savedAtMs = 0;
  #hasFailed = false;

  constructor(options: MemoryKeeperOptions) {
    this.#options = options;
  }

  /** A damaged or unreadable file is no reason not to start, because the members have all answers. */
  async start(): Promise<void> {
    const { memory, file, log } = this.#options;
    try {
      const { answers, isDamaged } = await readAnswers(file);
      memory.restore(answers);
      if (isDamaged) log.warn({ file, kept: answers.length }, 'the file of remembered answers is damaged');
    } catch (error) {
      log.warn({ file, reason: errorText(error) }, 'cannot read the remembered answers');
    }
    this.#loops = Promise.all([this.#repeat(() => this.#refresh()), this.#repeat(() => this.#save(false))]);
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await sleep(this.#options.facilities, tickMs, signal);
      if (!signal.aborted) await work();
    }
  }

  /** Asks one question at a time, and leaves the others for the next tick if no member responds. */
  async #refresh(): Promise<void> {
    for (const question of this.#options.memory.due()) if (!(await this.#ask(question))) return;
  }

  async #ask(question: Question): Promise<boolean> {
    const { failover, memory, defaultToken } = this.#options;
    const { target, token } = question;
    const served = await failover
      .send({
        lane: 'request',
        request: () => ({
          method: 'GET',
          target,
          headers: bearer(token ?? defaultToken()),
          bufferBytes: memoryLimits.answerBytes,
        }),
        isRepeatable: true,
        patienceMs: 0,
        attemptMs: () => attemptMs,
        probeEveryMs: () => 1_000,
        signal: this.#stopping.signal,
      })
      .catch(() => null);
    served?.rest?.destroy();
    if (served) await memory.learn(question, served);
    return served !== null;
  }

  async #save(isLast: boolean): Promise<void> {
    const { memory, file, facilities, log } = this.#options;
    const isDue = isLast || facilities.monotonicMs() - this.#savedAtMs >= saveEveryMs;
    if (memory.unsaved === 'nothing' || (memory.unsaved === 'answers' && !isDue)) return;
    this.#savedAtMs = facilities.monotonicMs();
    try {
      await writeAnswers(file, memory.toSave());
      this.#hasFailed = false;
    } catch (error) {
      memory.unsaved = 'answers';
      if (!this.#hasFailed) log.warn({ file, reason: errorText(error) }, 'cannot save the remembered answers');
      this.#hasFailed = true;
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    if (!this.#loops) return;
    await this.#loops;
    await this.#save(true);
  }
}
