/** A part of promise 5: `why` leads from failing calls to the release, or to the deepest service that fails. */

import { checkPace, isKnown, tracesAt } from '../bounds.ts';
import type { Service } from '../day.ts';
import { type Fleet, firstProgram } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import type { Reports } from '../reports.ts';
import { reportEveryMs, SeenCalls } from '../seen-calls.ts';
import { deaths, type HiddenFault, type Place } from '../truth.ts';
import { firstReportMs } from './calls-claimed.ts';

/** A survivor proves something only when it has worked for this long. */
const clearlyMs = 90_000;

/** A program is installed within this time after the old process has stopped. */
const stopMs = 1_000;

/** Most calls of each report still fail across a pause of this length, so the outage continues for the registry. */
const unseenMs = reportEveryMs / 2;

/** The table of changes shows a restart with one of these kinds. */
const ofRestart: readonly string[] = ['restart', 'address', 'stop', 'undrain', 'update'];

const isPassedOn = (fault: HiddenFault | undefined): boolean => fault?.kind === '502' || fault?.kind === 'database';
const passesOn = ({ hiddenFault }: Place): boolean => isPassedOn(hiddenFault);

/** Judges the causes that `why` gives for the failing calls of one service. */
export class CallsExplained {
  readonly #fleet: Fleet;
  readonly #service: Service;
  readonly #hearing: Hearing;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
    this.#hearing = new Hearing(fleet, service);
  }

  /** Returns the causes that it has judged, because they are about calls. */
  judge(reports: Reports): readonly string[] {
    const { why, verdict } = reports;
    const { story } = this.#fleet;
    const failing = this.#hearing.failing();
    const known = this.#knownChain();
    const isOfCalls = verdict?.state === 'failing_calls';
    const states = ({ name }: Service) =>
      why.current_facts?.some(
        ({ service, callers, text }) => service === name && callers && why.summary.includes(text),
      );
    for (const called of known)
      story.expect('5-called-omitted', states(called) === true, `why omits that calls to ${called.name} fail`);
    if (isOfCalls && this.#hearing.places.every((each) => failing.includes(each) && passesOn(each)))
      this.#judgeDepth(known, why.cause_path);
    const isOfPath = why.cause_path !== undefined && this.#service.needs === undefined;
    if (why.cause_path && isOfPath) this.#judgePath(why.cause_path, why.ended_at !== undefined);
    if (isOfCalls) this.#judgeRelease(failing, reports);
    return [...(isOfPath ? ['dependency'] : []), ...(isOfCalls ? ['release'] : [])];
  }

  /** The path leads as far as the failing calls, and on to a database that is known to be dead. */
  #judgeDepth(chain: readonly Service[], path: readonly string[] = []): void {
    const { story, truth } = this.#fleet;
    const end = chain.findIndex((called, at) => this.#hasFailedFirst(chain[at - 1] ?? this.#service, called));
    const known = end < 0 ? chain : chain.slice(0, end);
    const last = known.at(-1) ?? this.#service;
    const database = truth.placesOf(last.uses);
    const isDead = database.length > 0 && database.every((place) => isKnown(truth, place, deaths));
    const isBehind = isDead && truth.placesOf(last.label).every(passesOn);
    const deepest = isBehind ? database[0]?.service : known.at(-1);
    if (!deepest) return;
    const message = `why leads along [${path}] from ${this.#service.label}, and not to ${deepest.name}`;
    story.expect('5-deepest-omitted', path.includes(deepest.name), message);
  }

  /** A service did not cause the outage of its caller if all processes of the caller already had a fault of their own. */
  #hasFailedFirst(caller: Service, called: Service): boolean {
    const { truth } = this.#fleet;
    const calledMs = new SeenCalls(truth, truth.placesOf(called.label)).allFailSinceMs();
    const isOwnAndEarlier = (fault: HiddenFault) =>
      !isPassedOn(fault) && fault.share === undefined && fault.fromMs < calledMs && calledMs < fault.untilMs + unseenMs;
    return truth.placesOf(caller.label).every(({ hiddenFaults }) => hiddenFaults.some(isOwnAndEarlier));
  }

  /** Each service of the path calls or uses the next one, which has had trouble. */
  #judgePath(path: readonly string[], hasEnded: boolean): void {
    const { story, truth, day } = this.#fleet;
    const services = path.map((name) => day.services.find((each) => each.name === name));
    const leadsOn = (caller: Service | undefined, at: number) => {
      const next = services[at + 1];
      if (!caller || !next || ![caller.calls, caller.uses].includes(next.label)) return false;
      const places = truth.placesOf(next.label);
      const fromMs = hasEnded ? 0 : this.#troubleSinceMs() - clearlyMs;
      const haveFailed = new SeenCalls(truth, places).failedBetween(fromMs).length > 0;
      return haveFailed || places.some((place) => tracesAt(truth, place, fromMs).length > 0);
    };
    const isRefuted = !hasEnded && this.#hearing.places.some((each) => this.#hasSurvived(each));
    const isTrue = services[0] === this.#service && services.slice(0, -1).every(leadsOn) && !isRefuted;
    story.expect('5-false-deepest', isTrue, `why explains ${this.#service.label} with the path [${path}]`);
  }

  /** Returns when the first process of the service failed after it had answered. */
  #troubleSinceMs(): number {
    const periods = this.#hearing.places.flatMap((place) => [
      ...place.hiddenFaults,
      ...place.since(place.firstAnswerMs + 1),
    ]);
    return Math.min(this.#fleet.truth.nowMs, ...periods.map(({ fromMs }) => fromMs));
  }

  #judgeRelease(failing: readonly Place[], { why, verdict }: Reports): void {
    const { story, day } = this.#fleet;
    const { label, name } = this.#service;
    const { places } = this.#hearing;
    const isBlamed = why.likely_causes?.includes('release') ?? false;
    const programOf = (place: Place) => place.installed.at(-1)?.program;
    const changes = places.flatMap((place) => place.installed.slice(1).map((each) => ({ ...each, place })));
    const releases = changes.filter(({ program }) => program.version !== firstProgram.version);
    const others = places.filter((place) => !programOf(place)?.answers);
    const programs = new Set(changes.map(({ program }) => JSON.stringify(program)));
    // A member that has restarted from a snapshot lacks the event of the release.
    const isPlain = programs.size === 1 && !this.#hearing.mayBeReported(others) && !day.snapshotEveryEntries;
    const hadNoFailure = (atMs: number) =>
      new SeenCalls(this.#fleet.truth, places).failedBetween(0, atMs - stopMs).length === 0;
    // A process that restarts between two probes of its agent leaves no trace in the registry.
    const isProbed = this.#service.health === 'agent';
    const isSlow = changes.some(({ program }) => program.startMs >= (checkPace.interval + checkPace.timeout) * 1_000);
    const isSeen = releases.length > 0 || !isProbed || isSlow;
    if (failing.length > 0 && isPlain && isSeen && hadNoFailure(Math.min(...changes.map(({ atMs }) => atMs)))) {
      const [release] = releases;
      const hasRow = why.changes?.some(({ service, kind }) => service === name && ofRestart.includes(kind)) === true;
      const isNamed = release
        ? isBlamed && why.summary.includes(release.program.version)
        : hasRow ||
          why.current_facts?.some(
            ({ kind, seen, text }) =>
              (kind === 'restart' || (isProbed && seen === 'check')) && why.summary.includes(text),
          ) === true;
      story.expect(
        release ? '5-release-omitted' : '5-restart-omitted',
        isNamed,
        `why omits the change of ${label} that fails every call`,
      );
    }
    if (!isBlamed) return;
    const fits = ({ place }: { readonly place: Place }) =>
      this.#hearing.mayBeReported([place]) &&
      !places.some((other) => programOf(other) === programOf(place) && this.#hasSurvived(other));
    story.expect('5-false-release-of-calls', releases.some(fits), `why blames a release for the calls to ${label}`);
    // Until the first report has arrived, the registry cannot know that an outage is older than a release.
    const beganMs = this.#hearing.outageSinceMs(places, verdict?.failing_calls?.callers);
    const isEarlier = releases.some(({ atMs }) => atMs <= beganMs + firstReportMs);
    story.expect(
      '5-later-release-blamed',
      isEarlier,
      `why blames a release for calls to ${label} that failed before it`,
    );
  }

  /** Returns the services, from the called one on, whose failures the registry must have heard from the one before. */
  #knownChain(caller = this.#service): Service[] {
    const called = this.#calledBy(caller);
    const own = this.#fleet.truth.witnesses.filter(({ place }) => place?.service === caller);
    const hearing = called && new Hearing(this.#fleet, called);
    const isListed = own.filter(({ place }) => place && hearing?.isSteady(place));
    return called && hearing?.failing(isListed).length ? [called, ...this.#knownChain(called)] : [];
  }

  #calledBy({ calls }: Service): Service | undefined {
    return this.#fleet.day.services.find(({ label }) => label === calls);
  }

  /** Whether the place has clearly answered all calls. */
  #hasSurvived(place: Place): boolean {
    const fromMs = this.#fleet.truth.nowMs - clearlyMs;
    return (
      place.firstAnswerMs < fromMs && this.#hearing.isSteady(place, fromMs) && !this.#hearing.mayBeReported([place])
    );
  }
}
