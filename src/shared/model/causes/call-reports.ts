/**
 * A caller by name tells the registry while its calls fail (docs/calls.md). Such a report is evidence for people. It
 * makes no log entry, and never changes the status or the traffic of an instance.
 */

import type { Environment } from '../../replicated/records.ts';

/** A caller sends at most one report in this time. */
export const reportEveryMs = 10_000;

/** A report names at most this many instances. A caller that has more omits those without failures first. */
export const maxReportedInstances = 50;

/**
 * `connection` means that no connection to the service was made, and `certificate` that the TLS handshake has failed.
 * `reset` and `timeout` happen on an open connection.
 */
export const callFailures = ['connection', 'certificate', 'reset', 'timeout', '500', '502', '503', '504'] as const;

export type CallFailure = (typeof callFailures)[number];

/** What a caller itself can lack to open a connection: file descriptors, local ports or memory. */
export const callerShortages = ['descriptors', 'ports', 'memory'] as const;

export type CallerShortage = (typeof callerShortages)[number];

export interface CallingService {
  /** The service in whose name the caller reports. */
  readonly name: string;
  /** The id of the caller's instance. It tells the processes of one service apart, and need not be listed. */
  readonly id: string;
  readonly environment?: Environment | undefined;
}

/**
 * The attempts of one caller at one instance since its previous report. A caller tests an instance that it avoids only
 * twice a minute. So failures in a row carry over into the next report, until a call works again.
 */
export interface InstanceCalls {
  readonly name: string;
  readonly id: string;
  /** The registration that was called. Its failures say nothing about a later registration with the same id. */
  readonly lease_id: number;
  /** Despite its name, this is the number of attempts. The alarms rest on it, because a retry tests an instance too. */
  readonly calls: number;
  readonly failures: number;
  /**
   * The attempts that were the first of their call, and how many of them have failed. In a sum over instances, each call
   * therefore counts once. A caller can omit both numbers.
   */
  readonly first_attempts?: number | undefined;
  readonly first_failures?: number | undefined;
  /** True if some of `first_failures` were of another kind than `failure`. */
  readonly mixed_failures?: boolean | undefined;
  /** The kind of the latest failure. It is absent if no call has failed. */
  readonly failure?: CallFailure | undefined;
  /** How long before this report the first of its new failures happened, in milliseconds. A caller can omit it. */
  readonly first_failure_age_ms?: number | undefined;
  /** The attempts that failed for a shortage of the caller. They say nothing about the instance, so `calls` omits them. */
  readonly unsent?: number | undefined;
  /** What the latest of those attempts has lacked. */
  readonly shortage?: CallerShortage | undefined;
}

/** A report has the called instances of each service at which a call has failed. */
export interface CallReport {
  readonly caller: CallingService;
  readonly instances: readonly InstanceCalls[];
}

/** What one caller has reported last about one instance. The times are on the wall clock of the receiving member. */
export interface StoredCallReport extends Omit<InstanceCalls, 'first_failure_age_ms'> {
  readonly caller: CallingService;
  /** The address from which the report came. */
  readonly address: string;
  /** The environment of the called instance, or '' if it has none. It is absent if the instance left before any report. */
  readonly calledIn?: string | undefined;
  readonly atMs: number;
  /** When the first of the successive reports arrived in which at least half of the calls had failed, or else `atMs`. */
  readonly sinceMs: number;
  /** When the first call failed that the report at `sinceMs` has counted. It is `sinceMs` if the caller has not said that. */
  readonly firstFailureMs: number;
  /** When the latest report arrived, to which `unsent` belongs. It is after `atMs` if that report had no failure. */
  readonly reportedMs: number;
  /** The counts of the report at `reportedMs`, if it had no failure and the other counts are from an earlier report. */
  readonly laterAttempts?: number | undefined;
  readonly laterFirstAttempts?: number | undefined;
}

/**
 * - `instance`: most calls to one registration fail.
 * - `steady`: the same, at a rate that does not grow. It includes the reports in which fewer calls have failed by chance.
 * - `service`: most calls to any one instance of the service fail.
 * - `some`: any calls to the service fail.
 * - `unsent`: a shortage of the caller keeps it from sending calls to the service.
 * - `answers`: some instance answers all calls, while others fail.
 */
export type PeriodKind = 'instance' | 'steady' | 'service' | 'some' | 'unsent' | 'answers';

/**
 * Successive reports from the callers of one service about one environment of another. The counts are sums, and the rest is
 * from the first report.
 */
export interface FailingPeriod
  extends Pick<
    StoredCallReport,
    'caller' | 'calledIn' | 'id' | 'lease_id' | 'calls' | 'failures' | 'failure' | 'sinceMs' | 'firstFailureMs'
  > {
  /**
   * When the failures of the first of these reports began. Earlier failures, since `sinceMs`, can have had another rate.
   * In a `steady` period, only a report in which most calls have failed sets this time.
   */
  readonly steadyMs: number | undefined;
  /** When the latest of these reports arrived. */
  readonly atMs: number;
}

/** Reports are successive, and the latest one is current, within this time. So one lost report ends no alarm. */
export const currentMs = 25_000;

/** The record of a crash or a release can come this much later than the first call that it has made fail. */
export const recordingMs = 2_000;

/** An alarm needs this many failures in one report. */
export const minFailures = 5;

export function hasMostlyFailed({ calls, failures }: Pick<InstanceCalls, 'calls' | 'failures'>): boolean {
  return failures > 0 && 2 * failures >= calls;
}

type Link = Pick<StoredCallReport, 'caller' | 'calledIn'>;

/** A caller without an environment reaches several environments of a service, and each of them has its own past. */
export function isSameLink(one: Link, other: Link): boolean {
  return (
    one.caller.name === other.caller.name &&
    one.caller.environment === other.caller.environment &&
    one.calledIn === other.calledIn
  );
}

export function isRepeated({ atMs, sinceMs }: Pick<StoredCallReport, 'atMs' | 'sinceMs'>): boolean {
  return atMs - sinceMs >= reportEveryMs / 2;
}

/** Failures below an alarm are stated once they were in three successive reports. */
export function isLasting({ sinceMs, atMs, failures }: FailingPeriod, nowMs: number): boolean {
  return atMs - sinceMs >= 1.5 * reportEveryMs && failures >= minFailures && nowMs - atMs < currentMs;
}

type Counts = Pick<InstanceCalls, 'calls' | 'failures' | 'failure'>;

/** Returns whether calls fail in another way than before, or more often than chance explains. All statuses count as one way. */
export function hasGrown(before: Counts, after: Counts): boolean {
  const wayOf = ({ failure }: Counts) => (Number(failure) ? 'status' : failure);
  const share = (before.failures + after.failures) / (before.calls + after.calls);
  const deviation = Math.sqrt(share * (1 - share) * (1 / before.calls + 1 / after.calls));
  const growth = after.failures / after.calls - before.failures / before.calls;
  return wayOf(before) !== wayOf(after) || growth > Math.max(0.1, 2.5 * deviation);
}

/** The one rule for an alarm. It applies only to an instance that serves, and that still has the reported lease. */
export function isAlarming(callReport: StoredCallReport, nowMs: number): boolean {
  const { atMs, failures } = callReport;
  return isRepeated(callReport) && hasMostlyFailed(callReport) && failures >= minFailures && nowMs - atMs < currentMs;
}

/** The call reports of the last hour that a member knows. They are kept only in memory. */
export interface CallReports {
  /** Returns the names of the services about which there is a call report. */
  services(): Iterable<string>;
  /** Returns at most one call report for each pair of a caller and an instance of the service. */
  about(service: string): Iterable<StoredCallReport>;
  /**
   * Works like `about` for the calls that have crossed the boundary of an environment. They are no evidence against the
   * called service, so `about` and the periods omit them.
   */
  crossingTo(service: string): Iterable<StoredCallReport>;
  /** Returns the periods of failing calls to a service, oldest first. They stay until no call has failed for an hour. */
  periodsOf(service: string, kind: PeriodKind): readonly FailingPeriod[];
  /** Returns the call reports of one caller about all services. */
  from(caller: CallingService): Iterable<StoredCallReport>;
}
