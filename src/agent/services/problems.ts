import type { AgentLog } from '../agent-log.ts';

export type HostLog = Pick<AgentLog, 'info' | 'warn'>;

/** Logs a problem once when it begins and once when it ends, however often the agent meets it in between. */
export class HostProblems {
  readonly #log: HostLog;
  readonly #open = new Map<string, string>();

  constructor(log: HostLog) {
    this.#log = log;
  }

  /** @param topic names the work that fails. It is never logged, so it can contain a token. */
  begin(topic: string, message: string, fields: object): void {
    if (this.#open.get(topic) === message) return;
    this.#open.set(topic, message);
    this.#log.warn(fields, message);
  }

  /** The end of the problem is logged only if there is a message. */
  end(topic: string, message?: string, fields: object = {}): void {
    if (this.#open.delete(topic) && message) this.#log.info(fields, message);
  }
}
