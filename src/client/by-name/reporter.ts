/**
 * Counts attempts while calls fail, and decides when to report them (docs/calls-reference.md). It does no I/O. The Python
 * client has the same rules, and both clients pass `test/client-cases/report-cases.json`.
 */

import {
  type CallerShortage,
  type CallFailure,
  type CallingService,
  type CallReport,
  type InstanceCalls,
  maxReportedInstances,
  minFailures,
  reportEveryMs,
} from '../../shared/model/causes/call-reports.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { Facilities } from '../calls/facilities.ts';
import type { AttemptListener, Balancer, Target } from './balancer.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';
import { addFirstAttempts, FirstAttempts } from './first-attempts.ts';
import { isShortage } from './outcomes.ts';

/** A token without the right would be refused at the next report too. */
const quietAfterRefusalMs = 300_000;

/** An avoided instance that gets no more tests, such as one in another zone, may have recovered after this time. */
const carryMs = 60_000;

/** Failures that are further apart are not in a row. */
const maxGapMs = 300_000;

export interface ReporterSettings {
  readonly facilities: Pick<Facilities, 'monotonicMs' | 'after'>;
  /** Nothing is counted or sent while this returns `undefined`. */
  caller(): CallingService | undefined;
  send(report: CallReport): Promise<unknown>;
}

/** The attempts at one instance. */
class Tally {
  readonly #target: Target;
  readonly #first = new FirstAttempts();
  #calls = 0;
  #failures = 0;
  #failuresInARow = 0;
  /** The failures in a row that earlier reports have had. Carrying successes too would hide an outage. */
  #carried = 0;
  #failure: CallFailure | undefined;
  #failedAtMs = 0;
  /** The time of the first failure since the previous report. */
  #firstFailedAtMs = 0;
  #unsent = 0;
  #shortage: CallerShortage | undefined;
  /** The time of the latest failure that an earlier report has had. */
  #reportedMs = 0;
  /** A caller that calls seldom repeats its report until this time, so that the alarm lasts until its next call. */
  #repeatsUntilMs = 0;

  constructor(target: Target) {
    this.#target = target;
  }

  worked(isFirst: boolean): void {
    this.#calls++;
    this.#endRow();
    if (isFirst) this.#first.count(false);
  }

  failed(failure: CallFailure, isFirst: boolean, nowMs: number): void {
    if (nowMs - this.#failedAtMs > maxGapMs) this.#endRow();
    if (failure !== this.#failure) this.#first.changeKind();
    if (isFirst) this.#first.count(true);
    if (this.#failures === 0) this.#firstFailedAtMs = nowMs;
    this.#calls++;
    this.#failures++;
    this.#failuresInARow++;
    this.#failure = failure;
    this.#failedAtMs = nowMs;
  }

  #endRow(): void {
    this.#failuresInARow = this.#carried = 0;
    this.#first.endRow();
  }

  lacked(shortage: CallerShortage): void {
    this.#unsent++;
    this.#shortage = shortage;
  }

  get carriesOver(): boolean {
    return this.#carried > 0;
  }

  repeats(nowMs: number): boolean {
    return this.#carried >= minFailures && nowMs < this.#repeatsUntilMs;
  }

  /** Returns the counts for a report, and begins those of the next report. */
  take(balancer: Balancer, nowMs: number): InstanceCalls {
    const { record, breaker } = this.#target;
    if (this.#failures > 0) {
      const idleMs = this.#carried > 0 ? this.#failedAtMs - this.#reportedMs - reportEveryMs : 0;
      this.#repeatsUntilMs = this.#failedAtMs + Math.min(2 * idleMs, maxGapMs);
      this.#reportedMs = this.#failedAtMs;
    }
    const isListed = balancer.lists(this.#target);
    const isAvoided = breaker.isTripped && (nowMs - this.#failedAtMs < carryMs || breaker.inFlight > 0);
    const carried = isListed && (isAvoided || this.#failures > 0 || this.repeats(nowMs)) ? this.#carried : 0;
    const [calls, failures] = [this.#calls + carried, this.#failures + carried];
    const age = this.#failures > 0 && { first_failure_age_ms: Math.floor(nowMs - this.#firstFailedAtMs) };
    const counts = { calls, failures, ...age, ...this.#first.take(carried > 0) };
    this.#carried = isListed && nowMs - this.#failedAtMs <= maxGapMs ? this.#failuresInARow : 0;
    const lacks = this.#unsent > 0 && { unsent: this.#unsent, shortage: this.#shortage };
    this.#unsent = 0;
    this.#calls = 0;
    this.#failures = 0;
    const { name, id, lease_id } = record;
    return { name, id, lease_id, ...counts, ...(failures > 0 && { failure: this.#failure }), ...lacks };
  }
}

type Tallies = Map<CircuitBreaker, Tally>;

/** The balancers of a client share one reporter through their settings. */
export class Reporter implements AttemptListener {
  readonly #settings: ReporterSettings;
  /** A service is counted only from a failure on. */
  readonly #counted = new WeakMap<Balancer, Tallies>();
  /** The counted services that were called since the last report, or whose report is repeated. A timer runs only while there is one. */
  readonly #due = new Map<Balancer, Tallies>();
  #quietUntilMs = Number.NEGATIVE_INFINITY;

  constructor(settings: ReporterSettings) {
    this.#settings = settings;
  }

  note(balancer: Balancer, target: Target, failure: CallFailure | CallerShortage | undefined, isFirst: boolean): void {
    let tallies = this.#counted.get(balancer);
    if ((!tallies && !failure) || !this.#settings.caller()) return;
    // Only its own region can judge a copy. A call to a copy still shows that the service is called.
    const isCopy = Boolean(target.record.datacenter);
    if (!tallies) {
      if (isCopy) return;
      tallies = new Map();
      this.#counted.set(balancer, tallies);
    }
    this.#schedule(balancer, tallies);
    if (isCopy) return;
    const tally = tallies.get(target.breaker) ?? new Tally(target);
    tallies.set(target.breaker, tally);
    if (isShortage(failure)) tally.lacked(failure);
    else if (failure) tally.failed(failure, isFirst, this.#settings.facilities.monotonicMs());
    else tally.worked(isFirst);
  }

  #schedule(balancer: Balancer, tallies: Tallies): void {
    if (this.#due.size === 0) this.#settings.facilities.after(reportEveryMs, () => void this.#report());
    this.#due.set(balancer, tallies);
  }

  async #report(): Promise<void> {
    const nowMs = this.#settings.facilities.monotonicMs();
    const due = [...this.#due];
    this.#due.clear();
    const counts = due.flatMap(([balancer, tallies]) => this.#take(balancer, tallies, nowMs));
    const caller = this.#settings.caller();
    if (!caller || counts.length === 0 || nowMs < this.#quietUntilMs) return;
    try {
      await this.#settings.send({ caller, instances: worstOf(counts) });
    } catch (error) {
      if (error instanceof RegistryError && !error.retryable) this.#quietUntilMs = nowMs + quietAfterRefusalMs;
    }
  }

  #take(balancer: Balancer, tallies: Tallies, nowMs: number): InstanceCalls[] {
    const counts = [...tallies.values()].map((tally) => tally.take(balancer, nowMs));
    for (const [breaker, tally] of tallies) if (!tally.carriesOver) tallies.delete(breaker);
    if (tallies.size === 0) this.#counted.delete(balancer);
    if ([...tallies.values()].some((tally) => tally.repeats(nowMs))) this.#schedule(balancer, tallies);
    return counts.some((each) => troubleOf(each) > 0) ? counts.filter(({ calls, unsent }) => calls > 0 || unsent) : [];
  }
}

function troubleOf({ failures, unsent = 0 }: InstanceCalls): number {
  return failures + unsent;
}

function sumOf(one: InstanceCalls, other: InstanceCalls): InstanceCalls {
  const unsent = (one.unsent ?? 0) + (other.unsent ?? 0);
  const [calls, failures] = [one.calls + other.calls, one.failures + other.failures];
  const ageMs = Math.max(one.first_failure_age_ms ?? 0, other.first_failure_age_ms ?? 0);
  return {
    ...one,
    ...other,
    calls,
    failures,
    ...(ageMs > 0 && { first_failure_age_ms: ageMs }),
    ...addFirstAttempts(one, other),
    ...(unsent > 0 && { unsent }),
  };
}

/** Names each instance once. Several balancers can have called the same instance. */
function worstOf(counts: readonly InstanceCalls[]): InstanceCalls[] {
  const merged = new Map<string, InstanceCalls>();
  for (const each of counts) {
    const key = `${each.name}/${each.id}`;
    const known = merged.get(key);
    if (known?.lease_id === each.lease_id) merged.set(key, sumOf(known, each));
    // A report exists only because of failures, so a registration without any does not replace one that has some.
    else if (!known || troubleOf(each) > 0) merged.set(key, each);
  }
  return [...merged.values()].sort((a, b) => troubleOf(b) - troubleOf(a)).slice(0, maxReportedInstances);
}
