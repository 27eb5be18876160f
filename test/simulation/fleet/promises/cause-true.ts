/** Promise 5: a stated cause is true. */

import type { Cause } from '../../../../src/shared/model/causes/explanation.ts';
import { hasBefallen, isKnown, noticeMsOf, reconnectMs, tracesAt, ttl } from '../bounds.ts';
import type { Capacity } from '../capacity.ts';
import { hasCrashedWithStranger, hasSurvivor, hasSurvivorOfRelease } from '../counter-evidence.ts';
import type { Service } from '../day.ts';
import { type Fleet, firstProgram } from '../fleet.ts';
import { msOfTimestamp, type Reports } from '../reports.ts';
import { deaths, isBad, type Place, type SpellKind, silences } from '../truth.ts';
import { CallsExplained } from './calls-explained.ts';

/** A process that is new can be the reason for these. */
const ofProcess: readonly SpellKind[] = ['starting', 'broken', 'crashed', 'killed', 'memory', 'hung'];

/** Returns the events that make a cause true. A failed check or a silence is true of whatever has led to it. */
export function eventsBehind(cause: Cause, { health, isHosted }: Service): readonly SpellKind[] {
  const events: Partial<Record<Cause, readonly SpellKind[]>> = {
    // Only an engine sees the end of a process that is killed.
    crash: health === 'container' ? ['crashed', 'killed', 'memory'] : ['crashed'],
    check: [...deaths, 'probe', 'warning', ...(isHosted ? [] : silences)],
    heartbeats: isHosted ? silences : ['crashed', 'killed', 'memory', 'hung', 'stopped', 'power', 'cut'],
    node: ['power', 'moved', ...silences],
    source: health === 'pods' ? [...deaths, 'probe', 'cut'] : [],
    dependency: ['dependency'],
    // Kubernetes drains each pod that it deletes.
    drain: health === 'pods' ? ['stopped'] : ['drain'],
    deregistration: ['stopped'],
  };
  return events[cause] ?? [];
}

/** Judges what `why` says about one service. */
export class CauseTrue {
  readonly #fleet: Fleet;
  readonly #service: Service;
  readonly #calls: CallsExplained;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
    this.#calls = new CallsExplained(fleet, service);
  }

  judge(capacity: Capacity, reports: Reports): void {
    const { why, verdict } = reports;
    const { story, truth } = this.#fleet;
    const { label } = this.#service;
    const { cause, began_at, ended_at, summary, facts, leaders = [] } = why;
    const fromMs = began_at ? msOfTimestamp(began_at) : 0;
    const ofCalls = this.#calls.judge(reports);
    if (cause && !ofCalls.includes(cause)) {
      const isTrue =
        this.#isTrue(cause, fromMs) || (/likely|cannot show/.test(summary) && this.#isFairGuess(cause, fromMs));
      story.expect(`5-false-${cause}`, isTrue, `why gives "${cause}" as the cause for ${label}, which it was not`);
    }
    if (cause === 'registry' && !ended_at) this.#judgeBlameOfRegistry(capacity, summary, fromMs);
    if (verdict?.state === 'down' || verdict?.state === 'degraded') {
      const isExplained =
        (cause !== undefined && !ended_at) || capacity.changing.length > 0 || this.#admitsLostHistory(summary);
      story.expect('5-no-cause', isExplained, `${label} reads "${verdict.state}", and why gives no present cause`);
    }
    this.#judgeMemory(capacity, summary, fromMs);
    const text = [summary, ...facts.map((fact) => fact.text)].join(' ');
    const isNamed = ({ host, ids }: Place) => [host, ...ids].some((name) => text.includes(name));
    const omitted = this.#missed(capacity).filter((place) => !isNamed(place));
    // A long list of names ends with the number of the remaining ones.
    const counted = [...summary.matchAll(/and (\d+) more/g)].reduce((sum, [, count]) => sum + Number(count), 0);
    story.expect('5-omitted', omitted.length <= counted, `why omits ${omitted.map((each) => each.label).join(', ')}`);
    for (const { instance = '' } of leaders) {
      const place = capacity.places.find(({ ids }) => ids.includes(instance));
      if (place) story.expect('5-dead-leader', !isKnown(truth, place, deaths), `why says that ${instance} leads`);
    }
  }

  /** The simulated members keep no history on disk, so one that has restarted lacks the events before its snapshot. */
  #admitsLostHistory(summary: string): boolean {
    const { day, truth } = this.#fleet;
    return (
      day.snapshotEveryEntries !== undefined &&
      truth.outages.length > 0 &&
      /does not reach back|history shows none since/.test(summary)
    );
  }

  /** When each lost instance has a cause of its own, the registry is at most a guess, and one survivor refutes that. */
  #judgeBlameOfRegistry({ serving, changing }: Capacity, summary: string, fromMs: number): void {
    if (changing.length > 0) return;
    const { story, truth } = this.#fleet;
    const outageMs = Math.min(fromMs, truth.outages.findLast((each) => each.fromMs <= fromMs)?.fromMs ?? fromMs);
    const isRefuted = serving.some((place) => tracesAt(truth, place, outageMs).length === 0);
    const message = `why blames the registry for ${this.#service.label}, whose instances were lost for other reasons`;
    story.expect('5-registry-blamed', summary.includes('likely') && !isRefuted, message);
  }

  /** `why` names a lack of memory only if there was one, and it must do so if nothing else has happened to the service. */
  #judgeMemory({ places, failed }: Capacity, summary: string, fromMs: number): void {
    const { story, truth } = this.#fleet;
    const { label, needs, health } = this.#service;
    const isStated = summary.includes('out of memory');
    for (const sentence of summary.split('. ').filter((each) => each.includes('out of memory'))) {
      // A remark on an earlier failure has its own time.
      const [, at] = /^(?:At|Most recently at) (\S+Z),/.exec(sentence) ?? [];
      const lostMs = Math.min(fromMs, ...places.map((place) => place.unbrokenSinceMs(deaths)));
      const sinceMs = at ? msOfTimestamp(at) : lostMs;
      const isTrue = this.#befell([...places, ...truth.placesOf(needs)], ['memory'], sinceMs);
      story.expect('5-false-memory', isTrue, `why explains ${label} with a lack of memory, which did not happen`);
    }
    const spells = places.flatMap((place) => place.since(place.firstAnswerMs + 1));
    if (health === 'container' && failed.length > 0 && spells.every(({ kind }) => kind === 'memory'))
      story.expect('5-memory-omitted', isStated, `why does not say that ${label} ran out of memory`);
  }

  /** Returns the places that do not serve, and that neither an operator has removed nor a newer place has replaced. */
  #missed({ out, failed, broken, replaced, unreplaced }: Capacity): readonly Place[] {
    const { truth } = this.#fleet;
    const isListed = this.#service.health !== 'heartbeats';
    const isUnready = (place: Place) =>
      isListed && tracesAt(truth, place, truth.nowMs).every((kind) => kind === 'starting' || kind === 'broken');
    const isDrained = (place: Place) => place.answers && !place.has(...silences);
    const lost = [...(replaced > 0 ? [] : failed), ...unreplaced, ...broken];
    return out.filter((place) => lost.includes(place) || isUnready(place) || isDrained(place));
  }

  #isTrue(cause: Cause, fromMs: number): boolean {
    const { truth } = this.#fleet;
    const service = this.#service;
    const places = truth.placesOf(service.label);
    if (cause === 'registry')
      return truth.outages.some(({ untilMs }) => untilMs + reconnectMs + noticeMsOf(service) > fromMs);
    // The alarm for an instance that falls silent during its restart begins only with its expiry.
    const earlierMs = cause === 'heartbeats' && this.#befell(places, ['drain'], fromMs) ? ttl.remove_after * 1_000 : 0;
    if (cause !== 'release') return this.#befell(places, eventsBehind(cause, service), fromMs - earlierMs);
    const released = this.#released();
    const bad = released.filter(({ installed }) => installed.some(({ program }) => isBad(program)));
    return this.#befell(bad, ofProcess, fromMs) || this.#befell(released, ['starting'], fromMs);
  }

  /**
   * A cause that `why` only calls likely follows from the order in time. The event must have happened, and the registry
   * must have no evidence that the instance's host is to blame. Neither a survivor nor the crash of an unrelated service
   * may speak against it.
   */
  #isFairGuess(cause: Cause, fromMs: number): boolean {
    const { truth } = this.#fleet;
    const { label, needs, isHosted } = this.#service;
    const unexplained: readonly SpellKind[] = isHosted
      ? [...ofProcess, 'dependency', 'probe', 'unwanted']
      : [...deaths, 'cut', 'probe'];
    const fits = (place: Place) =>
      this.#befell([place], unexplained, fromMs) && !hasCrashedWithStranger(truth, place, fromMs);
    if (cause === 'release')
      return this.#released().some((place) => fits(place) && !hasSurvivorOfRelease(truth, place, fromMs));
    if (cause !== 'dependency' || !needs) return false;
    const seemedDown = truth.placesOf(needs).every((place) => tracesAt(truth, place, fromMs - reconnectMs).length > 0);
    return seemedDown && truth.placesOf(label).some((place) => fits(place) && !hasSurvivor(truth, place, fromMs));
  }

  #released(): Place[] {
    const places = this.#fleet.truth.placesOf(this.#service.label);
    return places.filter(({ installed }) => installed.some(({ program }) => program.version !== firstProgram.version));
  }

  #befell(places: readonly Place[], kinds: readonly SpellKind[], fromMs: number): boolean {
    return places.some((place) => hasBefallen(this.#fleet.truth, place, kinds, fromMs));
  }
}
