import type { Facilities } from '../../client/calls/facilities.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';

/** What the steps of a drain need from their process. Tests replace the clock. */
export interface DrainContext {
  readonly facilities: Facilities;
  /** Prints one line of progress. */
  report(line: string): void;
  /** This signal ends every wait. Its reason is the exit code. */
  readonly stopped?: AbortSignal | undefined;
}

/** Prints why a command waits, but only when the cause changes, so that a wait of an hour does not fill a log. */
export class WaitingCause {
  readonly #report: (line: string) => void;
  #key: string | null = null;
  #text = '';

  constructor(report: (line: string) => void) {
    this.#report = report;
  }

  get text(): string {
    return this.#text;
  }

  /** @param key two texts with the same key are the same cause */
  note(text: string, key = text): void {
    this.#text = text;
    if (key !== this.#key) this.#report(`waiting: ${text}`);
    this.#key = key;
  }

  /** The messages of one outage differ from attempt to attempt, so they count as one cause. */
  noteOutage({ message }: RegistryError): void {
    this.note(`the registry is not available: ${message}`, 'outage');
  }
}
