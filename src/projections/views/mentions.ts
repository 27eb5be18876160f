/** Collects what the overview mentions although it needs no attention: drains, minimums, starts, moves, losses, failing calls and vanished services. */

import { type Sliced, slice } from '../../shared/base/slices.ts';
import { joinPhrases, phrase, typed } from '../../shared/base/text/phrases.ts';
import { leadingNames, TopN } from '../../shared/base/top-n.ts';
import {
  type Drained,
  drainedInstanceOf,
  isListedBefore,
  maxDrained,
} from '../../shared/model/drains/drained-instance.ts';
import type { Overview, ServiceNote } from '../../shared/model/overview.ts';
import { type EnvironmentVerdict, servingText, type Verdict, verdictsOf } from '../../shared/model/verdict.ts';
import { clashText } from '../../shared/replicated/consul/spellings.ts';
import { isDevelopment } from '../../shared/replicated/environment-names.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import { holdersOf } from '../../shared/replicated/maintenance.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { certainFailuresOf } from '../roster/crash-loops.ts';
import { hasClearedFailure, isGone, isLost, type Roster } from '../roster/roster.ts';
import type { Census } from './census.ts';
import { describingAbsence } from './facts/boundary.ts';
import type { Facts } from './facts/index.ts';
import { describingMinimum } from './minimums.ts';
import { countingPreviews } from './previews.ts';
import type { Covers } from './subject.ts';
import { asOwnVerdict, covering, isInTrouble, listedAmong } from './subject.ts';
import type { CallFinding } from './verdict/calls.ts';
import type { Records } from './verdict/index.ts';
import { distinctIn } from './verdict/needs.ts';
import { rosterIn } from './verdict/shortage.ts';

const maxNotes = 10;

type Lists = 'drained_instances' | 'minimum_notes' | 'service_notes' | 'vanished_services';
type Fields = Lists | `${Lists}_total` | 'instances_lost' | 'previews_total' | 'not_checked';

/** The roster remembers the failures of 15 minutes. This many of them are worth a line, even if they raise no alarm. */
const severalFailures = 3;

/** Each failure of calls is stated once: for the called service, or for a caller that is at fault itself. */
const unmentioned = new Set<CallFinding['role']>([
  'answers',
  'suffers',
  'suffers_some',
  'excused',
  'unsent',
  'foreign',
]);

interface Noted {
  readonly service: string;
  readonly verdict: EnvironmentVerdict;
  /** A mere move gets a note only if the other notes leave room. */
  readonly isMove?: boolean;
}

/** The lists are short, so the notes on development come after those on the other environments. */
const keyOf = ({ service, verdict: { environment }, isMove }: Noted): string =>
  `${isMove ? 2 : isDevelopment(environment) ? 1 : 0} ${service} ${environment}`;
const isBefore = (one: Noted, other: Noted): boolean => keyOf(one) < keyOf(other);

export class Mentions {
  readonly #drained = new TopN<Drained>(maxDrained, isListedBefore);
  readonly #notes = new TopN<Noted>(maxNotes, isBefore);
  readonly #vanished = new TopN<Noted>(maxNotes, isBefore);
  readonly #minimums = new TopN<{ key: string; note: ServiceNote }>(maxNotes, (one, other) => one.key < other.key);
  readonly #clashes = new TopN<ServiceNote>(maxNotes, (one, other) => one.service < other.service);
  readonly #facts: Facts;
  readonly #records: Records;
  readonly #covers: Covers;
  #lost = 0;

  constructor(records: Records, facts: Facts) {
    this.#records = records;
    this.#facts = facts;
    this.#covers = covering(records.environment);
  }

  /** @param findings what callers have reported about the service, and what it has reported itself */
  *adding(service: string, whole: Verdict, findings: readonly CallFinding[]): Sliced<void> {
    const [listed, rosters] = [this.#records.catalog.service(service), this.#records.rosters.of(service)];
    const verdicts = verdictsOf(whole).filter(({ environment }) => this.#covers(environment));
    const spellings = listedAmong(listed, this.#covers)?.clashingSpellings();
    if (spellings) this.#clashes.take({ service, text: clashText(service, spellings) });
    if (listed) yield* this.#addingDrains(listed);
    const { environment } = this.#records;
    // The notes of a report on one environment must not depend on whether the service runs in others.
    const shown = environment ? verdicts.map(asOwnVerdict) : verdicts;
    if (listed) yield* this.#addingMinimums(listed, shown, rosters);
    yield* this.#addingNotes(service, shown, findings, whole.others !== undefined);
  }

  *#addingNotes(
    service: string,
    verdicts: readonly EnvironmentVerdict[],
    findings: readonly CallFinding[],
    hasOthers: boolean,
  ): Sliced<void> {
    const rosters = this.#records.rosters.of(service);
    for (const verdict of verdicts) {
      const { environment = assumedEnvironment, vanished, serving, vacancies = [] } = verdict;
      const isProblem = isInTrouble(verdict);
      const isMissed = vanished || (isProblem && serving === 0);
      for (const group of vacancies)
        if (isGone(group) && (isMissed || (isProblem && group.kind !== 'planned'))) this.#lost += group.count;
      if (isProblem) continue;
      const hasFailingCalls = findings.some(
        (each) => !unmentioned.has(each.role) && (each.environment ?? assumedEnvironment) === environment,
      );
      const hasMoved =
        !vanished && hasOthers && vacancies.length > 0 && (yield* this.#facts.findingMoveAway(service, verdict));
      const hidesOthers = hasOthers && (yield* describingAbsence(this.#records, service, verdict)).length > 0;
      if (vanished) this.#vanished.take({ service, verdict });
      // Members have a report of their own.
      else if (service === membersService) continue;
      else if (hasFailingCalls || hidesOthers || isNotable(verdict, rosterIn(rosters, verdict)))
        this.#notes.take({ service, verdict });
      else if (hasMoved) this.#notes.take({ service, verdict, isMove: true });
    }
  }

  /** The services that are below their minimum come first. */
  *#addingMinimums(
    listed: ListedService,
    verdicts: readonly EnvironmentVerdict[],
    rosters: readonly Roster[],
  ): Sliced<void> {
    for (const verdict of listed.declaresMinimum ? verdicts : []) {
      const { environment, serving, counting = serving, min_up = 0 } = verdict;
      const text = yield* describingMinimum(listed.name, listed, verdict, rosterIn(rosters, verdict));
      const key = `${counting < min_up ? 0 : 1} ${listed.name} ${environment}`;
      if (text) this.#minimums.take({ key, note: { service: listed.name, ...(environment && { environment }), text } });
    }
  }

  *#addingDrains(listed: ListedService): Sliced<void> {
    // Nodes and members have reports of their own.
    if (listed.draining === 0 || standsForNodes(listed.name) || listed.name === membersService) return;
    for (const { registration, maintenance } of listed.headers()) {
      const isOwn = holdersOf(maintenance).some((holder) => holder !== 'node' && holder !== 'node-restart');
      if (isOwn && this.#covers(registration.metadata.environment))
        this.#drained.take({ registration: unpackRegistration(registration), maintenance });
      if (slice.isOver()) yield;
    }
  }

  *describing(nowMs: number, census: Census): Sliced<Pick<Overview, Fields>> {
    const previews: { total: number; note?: ServiceNote | undefined } = this.#records.environment
      ? { total: 0 }
      : yield* countingPreviews(this.#records.catalog, census);
    const ofQuota = previews.note ? [previews.note] : [];
    const drained_instances = this.#drained.items.map((each) => drainedInstanceOf(each, nowMs));
    const vanished_services = yield* describingEach(this.#vanished.items, this.#facts, this.#records.environment);
    const noted = yield* describingEach(this.#notes.items, this.#facts, this.#records.environment);
    const service_notes = [...ofQuota, ...this.#clashes.items, ...noted]
      .slice(0, maxNotes)
      .sort((one, other) => Number(one.service > other.service) - Number(one.service < other.service));
    const service_notes_total = ofQuota.length + this.#notes.total + this.#clashes.total;
    const minimum_notes = this.#minimums.items.map(({ note }) => note);
    return {
      ...(this.#minimums.total > 0 && { minimum_notes, minimum_notes_total: this.#minimums.total }),
      ...(previews.total > 0 && { previews_total: previews.total }),
      ...(this.#lost > 0 && { instances_lost: this.#lost }),
      ...(this.#vanished.total > 0 && { vanished_services, vanished_services_total: this.#vanished.total }),
      ...(this.#drained.total > 0 && { drained_instances, drained_instances_total: this.#drained.total }),
      ...(service_notes_total > 0 && { service_notes, service_notes_total }),
      ...findNotChecked(census, this.#covers),
    };
  }
}

/** Drains have lines of their own, so a loss counts only if something else has contributed to it. */
function isNotable(verdict: EnvironmentVerdict, roster?: Roster): boolean {
  const { serving, served_before = 0, starting, failure, vacancies = [] } = verdict;
  const failures = roster?.failureSeries.flatMap(certainFailuresOf).length ?? 0;
  const isLarge = 2 * serving < served_before && vacancies.some(({ fate }) => fate !== 'drained');
  const hasStopped = serving === 0 && vacancies.every((each) => each.kind === 'planned' && !isLost(each));
  const isFinishedJob = hasStopped && !(roster && hasClearedFailure(roster));
  return Boolean(starting || failure) || (!isFinishedJob && (isLarge || failures >= severalFailures));
}

/** @param reported the environment of the report, which its sentences need not repeat */
function* describingEach(noted: readonly Noted[], facts: Facts, reported: string | undefined): Sliced<ServiceNote[]> {
  const notes: ServiceNote[] = [];
  for (const { service, verdict } of noted) {
    const { environment, vanished } = verdict;
    const place = environment && environment !== reported ? ` in ${environment}` : '';
    const subject = phrase`${typed('service', service)}${vanished ? ' is no longer running' : ''}${place}`;
    // The overview states these kinds in other fields, and the calls to other services with those services.
    const own = (yield* facts.listing(service, verdict)).filter(
      ({ kind, path = [] }) => !['minimum', 'silence', 'not_checked'].includes(kind) && path.length === 0,
    );
    // Only a count that shows a loss comes first, because any other would reassure before the reader knows the problem.
    const count = `${servingText(verdict)}.`;
    const words = joinPhrases([phrase`${subject}:`, ...(verdict.served_before ? [count, ...own] : [...own, count])]);
    notes.push({ service, ...(environment && { environment }), ...words });
  }
  return notes;
}

/** Counts for the overview the serving instances that nothing checks. */
function findNotChecked(census: Census, covers: Covers): Pick<Overview, 'not_checked'> {
  const lists = [...census.environments].flatMap(([environment, { notChecked }]) =>
    covers(environment) ? notChecked : [],
  );
  const names = lists.length === 1 ? [...(lists[0] ?? [])] : [...distinctIn(lists)];
  const instances = census.countsAmong(covers).notChecked;
  if (instances === 0) return {};
  return { not_checked: { instances, services: leadingNames(names, maxNotes), services_total: names.length } };
}
