import type { WatchEvent } from '../../shared/model/results.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { CopyAgeReports } from './regions/copy-age-reports.ts';
import type { Watch } from './watch.ts';

/**
 * How often a watch gets a progress event while it searches the history. The search can take minutes, and a client
 * waits only briefly for its first event.
 */
const searchProgressMs = 200;

/** What a watch did in one pass of its loop. A search reads a part of the history that has no matching event. */
type Activity = 'delivering' | 'searching' | 'idle';

/** The field with which an event names the caller's visibility. */
type Mark = { readonly visibility: string } | undefined;

/** Decides when one watch gets the event `progress`, and builds that event. */
export class WatchProgress {
  /** Whether the watch gets a progress event as soon as it is idle. */
  isDue: boolean;
  /** A client must learn the visibility before it applies a change to the state that it has. */
  isMarkDue: boolean;
  readonly #context: MemberContext;
  readonly #watch: Watch;
  readonly #ages: CopyAgeReports;
  readonly #mark: Mark;
  #quietSinceMs = 0;

  constructor(context: MemberContext, watch: Watch, ages: CopyAgeReports, mark: Mark, beginsWithState: boolean) {
    this.#context = context;
    this.#watch = watch;
    this.#ages = ages;
    this.#mark = mark;
    // A watch that does not begin with the state gets a progress event at once, which tells its client the revision.
    this.isDue = !beginsWithState;
    this.isMarkDue = !beginsWithState && mark !== undefined;
  }

  /** The time until the next progress event of a search counts from now. */
  beginSilence(): void {
    this.#quietSinceMs = this.#context.nowMs();
  }

  /** Notes that the watch gets the whole state, whose last event names the revision and the visibility. */
  noteState(): void {
    this.isDue = this.isMarkDue = false;
  }

  takeMark(revision: number): WatchEvent {
    this.isDue = this.isMarkDue = false;
    return { type: 'progress', revision, ...this.#mark };
  }

  classify(hasEvents: boolean): Activity {
    if (hasEvents) return 'delivering';
    return this.#watch.isBehind ? 'searching' : 'idle';
  }

  /** Yields the progress events that are due at the end of a pass. */
  *take(activity: Activity): Generator<WatchEvent, void> {
    const watch = this.#watch;
    if (activity === 'searching') {
      if (this.#context.nowMs() - this.#quietSinceMs < searchProgressMs) return;
      yield { type: 'progress', revision: watch.position, ...this.#mark };
    }
    this.beginSilence();
    // The ages describe the current state, so a watch that is behind does not report them.
    const reportsAges = !watch.isBehind && this.#ages.isDue;
    if (reportsAges || (activity === 'idle' && this.isDue)) {
      this.isDue = false;
      yield { type: 'progress', revision: watch.position, ...this.#ages.take(), ...this.#mark };
    }
  }
}
