/** Compares what the callers of a service have with what they had. It uses only the truth and the bounds. */

import { isKnown, noticeMsOf, standingOf, tracesAt } from './bounds.ts';
import type { Service } from './day.ts';
import { deaths, type Place, type SpellKind, silences, type Truth } from './truth.ts';

/** Nobody intends these. */
const failures: readonly SpellKind[] = ['crashed', 'killed', 'memory', 'hung', 'dependency', 'power', ...silences];

const absences: readonly SpellKind[] = [...deaths, ...silences];

export interface Capacity {
  readonly places: readonly Place[];
  readonly serving: readonly Place[];
  readonly changing: readonly Place[];
  readonly out: readonly Place[];
  /** The places that failed while they served, and that no operator has touched since. */
  readonly failed: readonly Place[];
  /** The places that served, and now have a release that never becomes ready. */
  readonly broken: readonly Place[];
  /** How many of the failed and broken places a newer place may have replaced. */
  readonly replaced: number;
  /** Whether callers have all that they had, apart from the working places that an operator has taken away. */
  readonly isWhole: boolean;
}

export class CapacityMeter {
  readonly #truth: Truth;
  readonly #service: Service;
  /** When each place was last seen to serve beyond doubt. */
  readonly #servedAtMs = new Map<Place, number>();
  /** The most places that can have seemed to serve at the same time. */
  #peak = 0;

  constructor(truth: Truth, service: Service) {
    this.#truth = truth;
    this.#service = service;
  }

  measure(): Capacity {
    const truth = this.#truth;
    const places = truth.placesOf(this.#service.label);
    const [serving = [], changing = [], out = []] = ['serves', 'changing', 'out'].map((standing) =>
      places.filter((place) => standingOf(truth, place) === standing),
    );
    for (const place of serving) this.#servedAtMs.set(place, truth.nowMs);
    const used = places.filter(({ firstAnswerMs }) => firstAnswerMs < Infinity);
    this.#peak = Math.max(this.#peak, used.filter((place) => !isKnown(truth, place, absences)).length);
    const lost = out.filter((place) => this.#servedAtMs.has(place));
    const since = (place: Place, ...kinds: SpellKind[]) => place.since(this.#servedAtMs.get(place) ?? 0, kinds);
    const failed = lost.filter(
      (place) => isKnown(truth, place, failures) && since(place, 'stopped', 'drain').length === 0,
    );
    // A release with only heartbeats registers when it is ready. Until then, the registry has seen only a normal stop.
    const isVisible = this.#service.health !== 'heartbeats';
    const broken = lost.filter((place) => isVisible && !failed.includes(place) && this.#showsBroken(place));
    const firstLossMs = Math.min(...[...failed, ...broken].map((place) => this.#servedAtMs.get(place) ?? 0));
    const newer = used.filter((place) => !lost.includes(place) && this.#isNewer(place, firstLossMs));
    const isWhole =
      serving.length > 0 &&
      ((serving.length >= this.#peak && changing.every((place) => !used.includes(place))) ||
        places.every((place) => serving.includes(place) || this.#isTakenAway(place)));
    return { places, serving, changing, out, failed, broken, replaced: newer.length, isWhole };
  }

  #isNewer(place: Place, lossMs: number): boolean {
    return !this.#service.hosts.includes(place.host) && tracesAt(this.#truth, place, lossMs).includes('starting');
  }

  #showsBroken(place: Place): boolean {
    const truth = this.#truth;
    return isKnown(truth, place, ['broken']) && !tracesAt(truth, place, truth.nowMs).includes('cut');
  }

  /** Whether an operator has drained or stopped a working process, and the registry could learn that. */
  #isTakenAway(place: Place): boolean {
    const truth = this.#truth;
    const stoppedMs = place.unbrokenSinceMs(['stopped']);
    const isHeard = truth.outages.every(({ untilMs }) => untilMs < stoppedMs - noticeMsOf(this.#service));
    const planned: readonly SpellKind[] = isKnown(truth, place, ['stopped']) ? ['stopped'] : ['drain', 'drained'];
    const traces = tracesAt(truth, place, Math.min(stoppedMs, truth.nowMs));
    return isHeard && traces.every((kind) => kind === 'warning' || planned.includes(kind));
  }
}
