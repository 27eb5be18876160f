/** The types and limits of health checks, and the rule that derives a status from their results (docs/checks.md). */

import type { Status } from '../records.ts';

/** A check of the type `ttl` is not probed. It passes while heartbeats arrive. */
export const checkTypes = ['http', 'tcp', 'grpc', 'h2ping', 'mcp', 'ttl'] as const;

/**
 * The host agent of an instance runs its checks of the type `reported`, and sets their results. No client registers
 * one. Members do not probe them, so the rules for targets do not apply. For a TTL check of the agent, the record shows
 * the TTL as both `interval` and `timeout`.
 */
export const storedCheckTypes = [...checkTypes, 'reported'] as const;

export type CheckType = (typeof storedCheckTypes)[number];

/** A check is `unknown` while no member has a result for it. */
export const checkStatuses = ['passing', 'warning', 'critical', 'unknown'] as const;

export type CheckStatus = (typeof checkStatuses)[number];

export const maxChecks = 8;

export const maxOutputBytes = 256;

/** The options of a check that count probes in a row. */
export const thresholdFields = [
  'failures_before_critical',
  'failures_before_warning',
  'success_before_passing',
] as const;

export const maxThreshold = 65_535;

/** A health check that is validated and complete. Times are in seconds. */
export interface Check {
  /** The id is unique among the checks of one instance. */
  readonly id: string;
  readonly type: CheckType;
  /** The target is a URL for `http` and `mcp`, `host:port` for `tcp` and `h2ping`, `host:port[/service]` for `grpc`, or empty. */
  readonly target: string;
  readonly interval: number;
  readonly timeout: number;
  readonly method?: string | undefined;
  /** The headers and the body can contain secrets, so no read returns them. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | undefined;
  /** A `grpc` or `h2ping` check with this option uses TLS. The URL of an `http` or `mcp` check says so with its scheme. */
  readonly tls?: boolean | undefined;
  readonly tls_skip_verify?: boolean | undefined;
  readonly tls_server_name?: string | undefined;
  /** When the check has been critical for this long, the instance is removed, even if it is permanent. */
  readonly remove_after?: number | undefined;
  /** An `http` check with this option treats a redirect as a failure. */
  readonly disable_redirects?: boolean | undefined;
  /** How many probes in a row must fail before the check becomes critical. Default: 1. */
  readonly failures_before_critical?: number | undefined;
  /** How many probes in a row must fail before the check becomes a warning. By default, failures cause no warning. */
  readonly failures_before_warning?: number | undefined;
  /** How many probes in a row must succeed before the check passes again. Default: 1. */
  readonly success_before_passing?: number | undefined;
}

/** A check as a client sends it. If the target is missing or only a path, the instance's interface supplies the rest. */
export type CheckBody = Pick<Check, 'type'> & { readonly [Field in keyof Check]?: Check[Field] | undefined };

export interface CheckResult {
  readonly status: CheckStatus;
  /** The status code or the error that the probe got. It never contains the body of a response. */
  readonly output: string;
}

/** A check as reads show it. */
export interface CheckRecord extends Omit<Check, 'headers' | 'body'>, CheckResult {
  /** When the check got its current status. */
  readonly since: string;
  /** True for a check that was defined for the instance's node. The agent's `serfHealth` does not have this field. */
  readonly of_node?: boolean | undefined;
}

/** What the registry knows of one check. */
export interface CheckState extends CheckResult {
  /** When the check got its current status, by the wall clock. */
  readonly sinceMs: number;
  /** When the removal timer started, by the lease clock. It restarts with a new status, a registration, and a cold start. */
  readonly sinceLeaseMs: number;
  /** The revision of the check's last change. A report must name this revision, so a late report has no effect. */
  readonly revision: number;
}

/** Who registered the checks of an instance, which decides where their probes may go. */
export interface CheckOrigin {
  /** The IP address that sent the registration. It is empty if a proxy has hidden it. */
  readonly address: string;
  /** The member on whose machine the targets are, if other machines cannot probe them. */
  readonly member?: string | undefined;
  /** The hosts in the instance's interfaces. They are stored, and allowed as targets, only if the registration had a token. */
  readonly hosts?: readonly string[] | undefined;
  /** The positions of the checks whose targets the client has written in full, although an interface yields them too. */
  readonly explicit?: readonly number[] | undefined;
}

export type ProbedType = Exclude<CheckType, 'ttl' | 'reported'>;

export function isProbed({ type }: Pick<Check, 'type'>): boolean {
  return type !== 'ttl' && type !== 'reported';
}

/** Whether the status of an instance depends on heartbeats. Otherwise, `last_heartbeat` says nothing about it. */
export function needsHeartbeats(instance: {
  readonly checks?: readonly Pick<Check, 'type'>[] | undefined;
  readonly permanent?: boolean | undefined;
  readonly source?: string | undefined;
}): boolean {
  return instance.checks?.length ? !instance.checks.every(isProbed) : !instance.permanent && !instance.source;
}

/** Returns the status of an instance that has these results. */
export function statusOfChecks(checks: readonly CheckResult[]): Status {
  if (checks.some(({ status }) => status === 'critical')) return 'unhealthy';
  return checks.some(({ status }) => status === 'unknown') ? 'unknown' : 'up';
}

/**
 * The outputs of the failures that show only that a host and the registry did not reach each other, by their codes. A
 * result is stored and sent without its code, and released clients and members match these texts. So they must never change.
 */
export const silenceOutputs = {
  ttl_expired: 'TTL expired',
  connect_timeout: 'No connection within',
  host_unreachable: 'No route to the host',
  network_unreachable: 'No route to the network',
} as const;

/** The result of a `ttl` check whose heartbeats are overdue. */
export const heartbeatsMissing: CheckResult = { status: 'critical', output: silenceOutputs.ttl_expired };
