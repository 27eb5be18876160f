import { sleep } from '../../client/calls/facilities.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { ClientPartition } from '../../shared/model/client-partition.ts';
import type { AgentLog } from '../agent-log.ts';
import type { ForwarderOptions } from '../forward/forwarder.ts';
import { bearer } from '../forward/member-connection.ts';
import { memoryLimits } from './answer-memory.ts';
import type { MemoryStore } from './memory-store.ts';
import type { Question } from './questions.ts';

export interface MemoryKeeperOptions extends Omit<ForwarderOptions, 'nodeName' | 'environment' | 'pool'> {
  readonly store: MemoryStore;
  readonly wallMs: () => number;
  readonly log: AgentLog;
}

/** A new question is saved within this time. */
const tickMs = 5_000;

/**
 * A new answer to a known question is saved within this time, so that a busy service does not keep the disk busy. A power
 * failure loses the changes of this time.
 */
const saveEveryMs = 60_000;

const attemptMs = 10_000;

/** Keeps the remembered answers current, and on the disk. */
export class MemoryKeeper {
  readonly #options: MemoryKeeperOptions;
  readonly #stopping = new AbortController();
  #loops: Promise<unknown> | null = null;
  #savedAtMs = 0;
  #savedCut: ClientPartition | null = null;
  #hasFailed = false;

  constructor(options: MemoryKeeperOptions) {
    this.#options = options;
  }

  /** A damaged or unreadable file is no reason not to start, because the members have all answers. */
  async start(): Promise<void> {
    const { memory, store, log } = this.#options;
    const { file } = store;
    try {
      const { answers, isDamaged } = await store.readAnswers();
      memory.restore(answers);
      if (isDamaged) log.warn({ file, kept: answers.length }, 'the file of remembered answers is damaged');
    } catch (error) {
      log.warn({ file, reason: errorText(error) }, 'cannot read the remembered answers');
    }
    await this.#restoreCut();
    this.#loops = Promise.all([this.#repeat(() => this.#refresh()), this.#repeat(() => this.#save(false))]);
  }

  /** An agent that restarts near the end of a cut cannot notice that cut, but must still wait for the silent instances. */
  async #restoreCut(): Promise<void> {
    const { store, failover, facilities, wallMs } = this.#options;
    const saved = await store.readCut();
    // If the wall clock was set back, the age of the cut is unknown.
    if (!saved || saved.untilMs > wallMs()) return;
    this.#savedCut = shifted(saved, facilities.monotonicMs() - wallMs());
    failover.cuts.restore(this.#savedCut);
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
    const { memory, store, failover, facilities, wallMs, log } = this.#options;
    const { file } = store;
    const cut = failover.cuts.latest;
    const hasNewCut = cut !== null && cut !== this.#savedCut;
    // During a cut, a restarted agent has only the saved answers, so they must be the latest ones.
    const isDue = isLast || hasNewCut || facilities.monotonicMs() - this.#savedAtMs >= saveEveryMs;
    const hasNewAnswers = memory.unsaved === 'questions' || (memory.unsaved === 'answers' && isDue);
    if (!hasNewAnswers && !hasNewCut) return;
    this.#savedAtMs = facilities.monotonicMs();
    this.#savedCut = cut;
    try {
      if (hasNewAnswers) await store.writeAnswers(memory.toSave());
      if (hasNewCut) await store.writeCut(shifted(cut, wallMs() - facilities.monotonicMs()));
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

function shifted({ fromMs, untilMs }: ClientPartition, byMs: number): ClientPartition {
  return { fromMs: fromMs + byMs, untilMs: untilMs + byMs };
}
