/** A part of promise 5: each claim of each fact is true. A claim that no rule here knows is a breach too. */

import type { ServiceFact } from '../../../../src/shared/model/causes/service-facts.ts';
import { hasBefallen, ttl } from '../bounds.ts';
import type { Service } from '../day.ts';
import { type Fleet, firstProgram } from '../fleet.ts';
import { declaredBy } from '../registrations.ts';
import { msOfTimestamp, type Reports } from '../reports.ts';
import { SeenCalls } from '../seen-calls.ts';
import { deaths, type Place, type SpellKind, silences } from '../truth.ts';
import { eventsBehind } from './cause-true.ts';

/** The manual states this limit of a fact's list. */
const maxListed = 20;

/** These are judged by `calls-claimed.ts`. */
const ofCalls: readonly string[] = ['calls', 'some_calls', 'past_calls', 'unsent_calls'];

const troubles: readonly SpellKind[] = [...deaths, ...silences, 'probe', 'moved', 'drain', 'engine'];

/** After a boot, an engine records an exit code for each container that the loss of power has ended. */
const crashesOf = (service: Service): readonly SpellKind[] => [
  ...eventsBehind('crash', service),
  ...(service.health === 'container' ? (['power'] as const) : []),
];

const hasRelease = ({ installed }: Place): boolean =>
  installed.some(({ program }) => program.version !== firstProgram.version);

/** Returns the places that a fact can be about. A fact names no environment for another service. */
export function placesIn({ day, truth }: Fleet, own: Service, name = own.name): Place[] {
  const services = name === own.name ? [own] : day.services.filter((each) => each.name === name);
  return services.flatMap(({ label }) => truth.placesOf(label));
}

/** Returns the facts of `why` and of the overview about a service in its environment. */
export function factsIn({ why, overview }: Reports, { name, environment = 'production' }: Service): ServiceFact[] {
  const listed = overview.problems.find(({ service }) => service === name)?.facts ?? [];
  return [...(why.current_facts ?? []), ...listed].filter((each) => (each.environment ?? 'production') === environment);
}

/** Judges the facts about one service. */
export class FactsTrue {
  readonly #fleet: Fleet;
  readonly #service: Service;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
  }

  judge(reports: Reports): void {
    for (const fact of factsIn(reports, this.#service)) {
      this.#judgeInstances(fact);
      this.#judgeSeen(fact);
    }
    this.#judgeCrashes(reports);
    this.#judgeRestarts(reports);
  }

  /** The list has only instances of the right service, and the sentence counts those of the list. */
  #judgeInstances({ instances, instances_total, service, text }: ServiceFact): void {
    if (!instances) return;
    const { story } = this.#fleet;
    const ids = placesIn(this.#fleet, this.#service, service).flatMap((place) => place.ids);
    const isListed =
      instances.every((id) => ids.includes(id)) &&
      new Set(instances).size === Math.min(instances_total ?? 0, maxListed);
    story.expect('5-false-instances', isListed, `a fact lists ${instances} as ${instances_total} instances: ${text}`);
    // Only the subject of the first sentence names the instances of the list.
    const [, names, more] =
      /^(?:[^.,]*, )?[^.,]*instances ((?:(?! and |, after )[^.])*) and (\d+) more/i.exec(text) ?? [];
    if (names === undefined) return;
    const counted = names.split(', ').length + Number(more);
    story.expect(
      '5-false-number',
      counted === instances_total,
      `a fact has ${instances_total} instances, but says: ${text}`,
    );
  }

  #judgeSeen(fact: ServiceFact): void {
    const { seen, instances = [], service, text } = fact;
    if (seen === undefined || ofCalls.includes(seen)) return;
    if (seen === 'needed') {
      const { services } = this.#fleet.day;
      const labels = services.filter(({ name }) => name === this.#service.name).map(({ label }) => label);
      const isNeeded = services.some((each) => labels.includes(declaredBy(each) ?? ''));
      this.#fleet.story.expect('5-false-seen-needed', isNeeded, `no service needs it, but a fact says: ${text}`);
      return;
    }
    const all = placesIn(this.#fleet, this.#service, service);
    const named = all.filter(({ ids }) => ids.some((id) => instances.includes(id)));
    const atMs = fact.at ? msOfTimestamp(fact.at) : 0;
    // The time of a fact about several instances is that of one of them.
    const isTrue =
      named.every((place) => this.#holds(fact, place, 0)) &&
      (named.length > 0 ? named : all).some((place) => this.#holds(fact, place, atMs));
    this.#fleet.story.expect(`5-false-seen-${seen}`, isTrue, `a fact claims "${seen}", which did not happen: ${text}`);
  }

  #holds({ seen, text }: ServiceFact, place: Place, atMs: number): boolean {
    const { truth, day, kubernetes } = this.#fleet;
    const { service, installed } = place;
    const befell = (kinds: readonly SpellKind[]) => hasBefallen(truth, place, kinds, atMs);
    const hadOutage = truth.outages.some(({ fromMs }) => fromMs <= truth.nowMs);
    const crashes = crashesOf(service);
    const isUnsure = text.includes('does not know whether');
    // The drain of a node covers a service that is added to it later.
    const isDrained = () =>
      befell(['drain']) ||
      day.events.some(
        (each) =>
          each.verb === 'reboot' &&
          each.words.at(-1)?.split(',').includes(place.host) &&
          each.atMs < (installed[0]?.atMs ?? 0),
      );
    const crashCountOf = (each: Place) => each.since(0, crashes).length;
    const rules: Record<string, () => boolean> = {
      crash: () => befell(crashes),
      check: () => befell(eventsBehind('check', service)),
      // The time of a silence can be that of the expiry.
      heartbeats: () => hasBefallen(truth, place, eventsBehind('heartbeats', service), atMs - ttl.remove_after * 1_000),
      // A pod drains only while it is being deleted, and it may have died before that.
      drain: () => (service.health === 'pods' ? kubernetes.hasDeleted(place) && befell(deaths) : isDrained()),
      // An agent that has missed the end of a container records a stop, and says that it does not know more.
      // A pod can be deleted between two lives of its process, so that no process stops.
      stop: () =>
        befell(service.health === 'container' && isUnsure ? deaths : eventsBehind('deregistration', service)) ||
        kubernetes.hasDeleted(place, atMs),
      reported: () => befell(eventsBehind('source', service)),
      unconfirmed: () => service.health === 'pods' && (hadOutage || befell(troubles)),
      unchecked: () => hadOutage || befell(troubles),
      restart: () => hadOutage,
      // A loop can move from host to host, as when each new process of a rollout crashes.
      crash_loop: () => {
        const crashed = truth.placesOf(service.label).filter((each) => crashCountOf(each) > 0);
        const hasCrashingRelease = installed.some(({ program }) => program.livesMs < Infinity);
        const looping = crashed.filter((each) => crashCountOf(each) > 1);
        const hasSpread = crashed.length > 2 || (hasCrashingRelease && looping.length > 0);
        return looping.includes(place) || (crashed.includes(place) && hasSpread);
      },
      repeated_failures: () => place.since(place.firstAnswerMs + 1, troubles).length > 0 || befell(troubles),
      new_registration: () =>
        befell(troubles) &&
        truth.placesOf(service.label).some((each) => each.spells.size > 1 || each.starts > service.workers),
      update: () => befell(troubles),
      safe_restart: isDrained,
      release: () => truth.placesOf(service.label).some(hasRelease),
      outage: () => befell(troubles) || new SeenCalls(truth, [place]).failedBetween(0).length > 0,
    };
    return seen !== undefined && (rules[seen]?.() ?? false);
  }

  /** A process that has only registered again has not restarted. */
  #judgeRestarts({ why }: Reports): void {
    const { story, truth } = this.#fleet;
    const { label, workers, hosts } = this.#service;
    const [said, count = '1'] = /restarted (?:once|(\d+) times)/.exec(why.summary) ?? [];
    if (!said) return;
    const restarts = truth.placesOf(label).reduce((sum, { starts }) => sum + starts, 0) - hosts.length * workers;
    story.expect(
      '5-false-restarts',
      Number(count) <= restarts,
      `${label} has restarted ${restarts} times, but why says "${said}"`,
    );
  }

  /** Only the end of a process is a crash, whichever report says the word. */
  #judgeCrashes({ why, verdict, row = '', lines }: Reports): void {
    const { story, truth, day } = this.#fleet;
    const { label, workers } = this.#service;
    const crashesAt = (places: readonly Place[]) =>
      places.flatMap((place) => place.since(0, crashesOf(place.service))).length;
    const own = crashesAt(truth.placesOf(label));
    const counted = (verdict?.vacancies ?? []).reduce(
      (sum, { fate, count }) => sum + (fate === 'crashed' ? count : 0),
      0,
    );
    if (counted > 0)
      story.expect(
        '5-false-crash-count',
        counted <= own * workers,
        `${counted} instances of ${label} count as crashed, but ${own} did`,
      );
    for (const sentence of [why.summary, row, ...lines]
      .flatMap((text) => text.split('. '))
      .filter((each) => /(?<!whether it )crash/i.test(each))) {
      const others = day.services.filter(({ name }) => name !== this.#service.name && sentence.includes(name));
      const crashes = own + crashesAt(others.flatMap((each) => truth.placesOf(each.label)));
      const isTrue = crashes >= (/crash loop/.test(sentence) ? 2 : 1);
      story.expect('5-false-crashed', isTrue, `after ${crashes} crashes, a report on ${label} says: ${sentence}`);
    }
  }
}
