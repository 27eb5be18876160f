/** Compares what the callers of a service have with what they had. It uses only the truth and the bounds. */

import { isKnown, noticeMsOf, standingOf, tracesAt } from './bounds.ts';
import type { Service } from './day.ts';
import { deaths, type Place, type SpellKind, silences, type Truth } from './truth.ts';
import { patienceMs, UsualNumber } from './usual-number.ts';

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
  /** The places that served until their hosts rebooted without them, and that still have time to return. */
  readonly forgotten: readonly Place[];
  readonly usual: Readonly<Pick<UsualNumber, 'least' | 'most' | 'peak'>>;
  /** How many of the failed, broken and forgotten places an additional instance may have replaced. */
  readonly replaced: number;
  /** The places that failed while they served, and after whose failure no place was added. No scale-out excuses them. */
  readonly unreplaced: readonly Place[];
  /** Whether callers have their usual number, apart from the working places that an operator has taken away. */
  readonly isWhole: boolean;
}

export class CapacityMeter {
  readonly #truth: Truth;
  readonly #service: Service;
  /** When each place was last seen to serve beyond doubt. */
  readonly #servedAtMs = new Map<Place, number>();
  readonly #usual: UsualNumber;
  /** The places that were already out when the usual number last served. Nobody misses them. */
  #writtenOff: readonly Place[] = [];

  constructor(truth: Truth, service: Service) {
    this.#truth = truth;
    this.#service = service;
    this.#usual = new UsualNumber(service.hosts.length);
  }

  measure(): Capacity {
    const truth = this.#truth;
    const places = truth.placesOf(this.#service.label);
    const [serving = [], changing = [], out = []] = ['serves', 'changing', 'out'].map((standing) =>
      places.filter((place) => standingOf(truth, place) === standing),
    );
    for (const place of serving) this.#servedAtMs.set(place, truth.nowMs);
    const used = places.filter(({ firstAnswerMs }) => firstAnswerMs < Infinity);
    this.#usual.note(
      truth.nowMs,
      serving.length,
      used.filter((place) => !isKnown(truth, place, absences) || changing.includes(place)).length,
    );
    const { least, most, peak } = this.#usual;
    const isFull = serving.length >= most && changing.every((place) => !used.includes(place));
    this.#writtenOff = out.filter((place) => isFull || this.#writtenOff.includes(place));
    const missed = (place: Place) => !this.#writtenOff.includes(place);
    const lost = out.filter((place) => this.#servedAtMs.has(place) && missed(place));
    const failed = lost.filter((place) => this.#hasFailed(place));
    const others = lost.filter((place) => !failed.includes(place));
    // A release with only heartbeats registers when it is ready. Until then, only the count and the minimum show its loss.
    const broken = others.filter((place) => this.#service.health !== 'heartbeats' && this.#shows(place, 'broken'));
    const forgotten = others.filter((place) => this.#shows(place, 'forgotten') && !this.#hasHad(place, 'drain'));
    const replaced = Math.max(0, used.filter(missed).length - least) + this.#newPodsAfter(failed, used);
    const isSettled = (place: Place) =>
      serving.includes(place) || this.#isTakenAway(place) || !(missed(place) || place.has('starting', 'broken'));
    const isWhole = serving.length > 0 && (isFull || places.every(isSettled));
    const addedMs = Math.max(...used.map(({ firstAnswerMs }) => firstAnswerMs));
    const unreplaced = out.filter(
      (place) =>
        (this.#servedAtMs.get(place) ?? 0) > addedMs &&
        this.#hasFailed(place) &&
        this.#newPodsAfter([place], used) === 0,
    );
    const usual = { least, most, peak };
    return { places, serving, changing, out, failed, broken, forgotten, usual, replaced, unreplaced, isWhole };
  }

  /**
   * A pod that is created after a failure replaces the failed pod, even if another pod was once deleted on its host. If it is
   * stopped later, that stop is a loss of its own, and the earlier failure stays repaired.
   */
  #newPodsAfter(failed: readonly Place[], used: readonly Place[]): number {
    if (this.#service.health !== 'pods') return 0;
    const wasEmptyAt = (place: Place, atMs: number) =>
      place.since(atMs, ['stopped']).some(({ fromMs }) => fromMs < atMs);
    const failedMs = failed.map((place) => place.unbrokenSinceMs(failures));
    const hasAnsweredAfter = (place: Place, atMs: number) => place.answers || place.unbrokenSinceMs(deaths) > atMs;
    return used.filter((place) => failedMs.some((atMs) => wasEmptyAt(place, atMs) && hasAnsweredAfter(place, atMs)))
      .length;
  }

  #hasFailed(place: Place): boolean {
    const truth = this.#truth;
    if (this.#hasHad(place, 'drain')) return false;
    if (!this.#hasHad(place, 'stopped')) return isKnown(truth, place, failures);
    // The agent keeps probing a stopped process that is still in its files. After a boot, the process has time to start.
    if (this.#service.health === 'agent' && !this.#hasHad(place, 'agent')) return isKnown(truth, place, ['unwanted']);
    return this.#shows(place, 'forgotten') && place.unbrokenSinceMs(['forgotten']) + patienceMs < truth.nowMs;
  }

  /** Whether the place has had such a spell since it last served. */
  #hasHad(place: Place, kind: SpellKind): boolean {
    return place.since(this.#servedAtMs.get(place) ?? 0, [kind]).length > 0;
  }

  #shows(place: Place, kind: SpellKind): boolean {
    const truth = this.#truth;
    return isKnown(truth, place, [kind]) && !tracesAt(truth, place, truth.nowMs).includes('cut');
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
