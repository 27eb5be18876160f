import { isForeign, isUntrusted } from '../../client/calls/call-errors.ts';
import { isLoopbackUrl } from '../../shared/base/loopback.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { printable } from '../../shared/base/text/printable.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { OriginFailure } from '../../sync/origin-error.ts';

/** Scripts use these exit codes to find out why a command failed. */
export const exitCodes = {
  ok: 0,
  failure: 1,
  usage: 2,
  notFound: 3,
  unavailable: 4,
  unauthorized: 5,
  timedOut: 6,
  notAcquired: 7,
  lockLost: 8,
  tooFewInstances: 9,
  commandFailed: 10,
  notUpAgain: 11,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

const meanings: Readonly<Record<ExitCode, string>> = {
  0: 'success',
  1: 'error',
  2: 'invalid options or input',
  3: 'not found',
  4: 'registry unavailable, no leader, or quota reached',
  5: 'missing or wrong token, or request not allowed',
  6: 'timed out (wait, drain --wait)',
  7: 'the lock was not acquired (lock)',
  8: 'the lock was lost (lock)',
  9: 'refused, because too few instances or members would remain (drain)',
  10: 'the command after -- has failed (drain)',
  11: 'the instance or node is not up again in time (drain)',
};

/** Only the main help lists the exit codes. */
export const exitCodesTable = `
Exit codes:
${Object.entries(meanings)
  .map(([code, meaning]) => `${code.padStart(3)}  ${meaning}`)
  .join('\n')}`;

/** The help of a command ends with this line, unless the command has its own list of exit codes. */
export const exitCodesHelp = `
"chora-manifest --help" lists the exit codes.`;

/** Ends the command with a message and an exit code. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: ExitCode;
  /** The hint is printed below the error, and tells the user how to fix the problem. */
  readonly hint: string | null;

  constructor(message: string, exitCode: ExitCode = exitCodes.failure, hint: string | null = null) {
    super(message);
    this.exitCode = exitCode;
    this.hint = hint;
  }
}

/** Returns the error for an invalid option, argument or input. */
export function usageError(message: string, hint: string | null = null): CommandError {
  return new CommandError(message, exitCodes.usage, hint);
}

/** Runs `work`, and turns its failure into a usage error whose message begins with `prefix`. */
export function orUsageError<Result>(prefix: string, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw usageError(prefix + errorText(error));
  }
}

/** Ends the command with the exit code of a child process, without a message. */
export class CommandEnded extends Error {
  override readonly name = 'CommandEnded';
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`the child process ended with exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}

const { failure, usage, notFound, unavailable, unauthorized } = exitCodes;

/** The exit code for each way in which the origin of a sync or an import can fail. */
export const originExitCodes: Readonly<Record<OriginFailure, ExitCode>> = {
  unavailable,
  unauthorized,
  misconfigured: usage,
  unexpected: failure,
};

const notRegistry = 'set --url to the REST address of a member, such as http://localhost:8500';
const setToken = 'set the token with MANIFEST_AUTH_TOKEN or --token-file, or use the --config of a member';
export const setAuthority =
  'give the CA with --ca. On the machine of a member, use --config or --cluster-secret-file instead';
const passProxy = 'give the token that the proxy expects with --token-file, or set --url to a member itself';
const waitOrForce = 'Add --wait 10m to wait for your turn, or --force to drain it anyway.';

type Outcome = readonly [exitCode: ExitCode, hint?: string];

/**
 * Maps each error code of the client to an exit code and a hint.
 * @param at the user's `--url` option, which is appended to the commands that the hints suggest
 */
const outcomes = (at: string): Readonly<Record<RegistryError['code'], Outcome>> => ({
  validation_error: [usage],
  invalid_parameter: [usage],
  invalid_version: [usage],
  payload_too_large: [usage],
  dependency_not_found: [usage, 'register the missing services first'],
  dependencies_not_ready: [notFound],
  unauthorized: [unauthorized, setToken],
  forbidden: [unauthorized],
  service_not_found: [notFound],
  service_gone: [notFound],
  not_found: [failure, notRegistry],
  method_not_allowed: [failure, notRegistry],
  unsupported_media_type: [failure, notRegistry],
  lease_mismatch: [failure],
  source_conflict: [failure],
  too_few_instances: [exitCodes.tooFewInstances, waitOrForce],
  internal_error: [failure],
  client_closed: [failure],
  rate_limit_exceeded: [unavailable],
  service_unavailable: [unavailable, `run "chora-manifest status${at}" to see the members`],
  outcome_unknown: [unavailable, `run "chora-manifest list${at}" to see whether the change was made`],
});

/**
 * Converts an error of the registry into the message, exit code and hint of the command line.
 * @param isGiven whether the user gave `url` on the command line
 */
export function commandErrorOf(error: RegistryError, url: string, isGiven: boolean): CommandError {
  const { code, message, details, problem } = error;
  if (isUntrusted(error)) return new CommandError(`${message} [${code}]`, unavailable, setAuthority);
  // The message has the advice.
  if (problem === 'certificate_dates') return new CommandError(`${message} [${code}]`, unavailable);
  // The message names the generated id, because a retry without that id could register a second instance.
  const id = code === 'outcome_unknown' && details?.instance_id ? ` The id is ${details.instance_id}.` : '';
  const [exitCode, usual = null] = outcomes(isGiven ? ` --url ${url}` : '')[code];
  // If no member listens at the default address, the usual hint to run "status" would fail in the same way.
  const isUnreached = !isGiven && problem === 'unreachable' && details?.url === url;
  // A member names a field if it lacks a region, a lock, a source or a token. Only an unknown path hints at a wrong URL.
  const isWrongName = code === 'not_found' && error.field !== undefined && error.field !== 'path';
  const needsNoHint = isWrongName || problem === 'older_release';
  const known = exitCode === unauthorized && isForeign(error) ? passProxy : needsNoHint ? null : usual;
  const hint = isUnreached ? 'set --url to the REST address of a member that runs: its --host and --rest-port' : known;
  return new CommandError(
    // A validation error quotes a field name from the user. It is escaped, so that a line break in the name cannot look
    // like another message.
    `${error.field === undefined ? message : printable(message)}${id} [${code}]`,
    exitCode,
    // Starting a registry is suggested only if nothing listens, and not if a member or a host agent cannot serve.
    problem === 'no_member_responded' && !details?.reached ? hint + orStart(url) : hint,
  );
}

/**
 * Returns the suggestion to start a local registry, to append to a hint. It is empty unless all addresses are local.
 */
export function orStart(url: string): string {
  return url.split(',').every(isLoopbackUrl) ? ', or run "chora-manifest dev" to start a registry on this machine' : '';
}
