interface LogLevel {
  (message: string): void;
  (fields: object, message: string): void;
}

export interface SyncLog {
  readonly info: LogLevel;
  readonly warn: LogLevel;
}

interface DetailedProblem {
  readonly message: string;
  readonly fields?: object;
  /** Problems with the same key count as one, although their messages differ. The default is the message. */
  readonly key?: string;
  /** This message is logged when the problem ends. */
  readonly endMessage?: string;
}

/** A warning for the log. */
export type SyncProblem = string | DetailedProblem;

/** Logs each problem once when it begins, although the sync finds it again at each comparison. */
export class SyncProblems {
  readonly #log: SyncLog;
  readonly #byTopic = new Map<string, ReadonlyMap<string, DetailedProblem>>();

  constructor(log: SyncLog) {
    this.#log = log;
  }

  get topics(): string[] {
    return [...this.#byTopic.keys()];
  }

  /** Replaces the problems of a topic, and logs the new ones. */
  set(topic: string, problems: readonly SyncProblem[]): void {
    const known = this.#byTopic.get(topic);
    const detailed = problems.map((each): DetailedProblem => (typeof each === 'string' ? { message: each } : each));
    const current = new Map(detailed.map((problem) => [problem.key ?? problem.message, problem]));
    for (const [key, { message, fields }] of current) {
      if (known?.has(key)) continue;
      if (fields) this.#log.warn(fields, message);
      else this.#log.warn(message);
    }
    for (const [key, { endMessage }] of known ?? []) if (endMessage && !current.has(key)) this.#log.info(endMessage);
    if (current.size > 0) this.#byTopic.set(topic, current);
    else this.#byTopic.delete(topic);
  }
}
