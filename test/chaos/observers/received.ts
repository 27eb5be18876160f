import type { WatchedRecord } from '../../../src/shared/model/results.ts';
import { type Change, isChange, type Log, listedLine, type Part, toChange } from './log.ts';

/** The changes that all watchers received together. They must agree on the change of each revision. */
export class Observations {
  readonly changes = new Map<number, Change>();
  readonly #violation: (text: string) => void;

  constructor(violation: (text: string) => void) {
    this.#violation = violation;
  }

  saw(watcher: string, change: Change): void {
    const known = this.changes.get(change.revision);
    if (known === undefined) this.changes.set(change.revision, change);
    else if (known.text !== change.text) {
      this.#violation(`${watcher} received "${change.text}" at ${change.revision}, another watcher "${known.text}"`);
    }
  }
}

/** The changes after one known state. */
interface Stretch {
  readonly after: number;
  /** The state itself, if the watch delivered it. */
  readonly state: readonly string[] | null;
  readonly revisions: number[];
}

/** Everything that one watch delivered. */
export class Received {
  readonly label: string;
  readonly part: Part;
  readonly #observations: Observations;
  readonly #stretches: Stretch[] = [];
  /** A state that is not complete yet. */
  #arriving: string[] = [];
  #reconnections = 0;

  /** @param from the revision after which the watch begins; `null` if the registry decides */
  constructor(label: string, part: Part, from: number | null, observations: Observations) {
    this.label = label;
    this.part = part;
    this.#observations = observations;
    if (from !== null) this.#begin(from, null);
  }

  get hasBegun(): boolean {
    return this.#stretches.length > 0;
  }

  /** How often the registry no longer knew the changes that were missing, and sent the whole state instead. */
  get resets(): number {
    return Math.max(0, this.#stretches.length - 1);
  }

  /** Streams after the first one. */
  get reconnections(): number {
    return this.#reconnections;
  }

  /** A state that was not complete is sent again. */
  reconnected(): void {
    this.#reconnections++;
    this.#arriving = [];
  }

  take(type: string, revision: number | null, record: WatchedRecord | undefined): void {
    if (isChange(type) && revision !== null && record) {
      if (!this.hasBegun) this.#begin(revision - 1, null);
      this.#stretches.at(-1)?.revisions.push(revision);
      this.#observations.saw(this.label, toChange(type, revision, record));
    } else if (type === 'current' && record) this.#arriving.push(listedLine(record));
    else if (type === 'compacted') this.#arriving = [];
    else if (type === 'synced' && revision !== null) {
      this.#begin(revision, this.#arriving.sort());
      this.#arriving = [];
    } else if (type === 'progress' && revision !== null && !this.hasBegun) this.#begin(revision, null);
  }

  #begin(after: number, state: readonly string[] | null): void {
    this.#stretches.push({ after, state, revisions: [] });
  }

  /** It has received the last change that it must receive. */
  isComplete(log: Log): boolean {
    const stretch = this.#stretches.at(-1);
    if (!stretch) return false;
    const due = log.concerning(this.part, stretch.after).at(-1);
    return due === undefined || (stretch.revisions.at(-1) ?? 0) >= due;
  }

  /** The first difference from the log; `null` if each change arrived once and in order. */
  difference(log: Log): string | null {
    for (const [i, { after, state, revisions }] of this.#stretches.entries()) {
      const due = log.concerning(this.part, after);
      const received = revisions.filter((revision) => revision <= log.last);
      const length = i === this.#stretches.length - 1 ? Math.max(due.length, received.length) : received.length;
      for (let at = 0; at < length; at++) {
        if (received[at] === due[at]) continue;
        return `${this.label}: change ${at + 1} after ${after} is ${received[at]}, expected ${due[at]}`;
      }
      const listed = state && after <= log.last ? log.listedAt(after, this.part) : null;
      if (state && listed && state.join() !== listed.join()) {
        return `${this.label}: the state at ${after} is [${state}], expected [${listed}]`;
      }
    }
    return this.hasBegun ? null : `${this.label} received nothing`;
  }
}
