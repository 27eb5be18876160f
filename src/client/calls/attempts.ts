import type { CallOptions, ServedOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { atLeast, checkOptionNames } from './arguments.ts';
import {
  asRegistryError,
  busyError,
  closedError,
  isForeign,
  isMembersNotFound,
  isWorthAnother,
  verdict,
} from './call-errors.ts';
import { Ending, onAbort } from './ending.ts';
import { type Facilities, sleep, systemFacilities } from './facilities.ts';
import type { CaSource, ClientTransport, RemoteMember } from './member.ts';
import { type KnownMember, Members } from './members.ts';
import { RequestLimit } from './request-limit.ts';
import { RetryBudget } from './retry-budget.ts';
import { bearerToken, type TokenSource } from './token.ts';

const defaultTimeoutMs = 10_000;

/** How often a call tries all members again before it fails. */
const defaultRetries = 3;

/**
 * Sending thousands of requests at once would take longer than their time limit. All would fail, and be repeated
 * together.
 */
const defaultMaxRequests = 100;

const defaultDiscoverEveryMs = 60_000;

/**
 * A member that does not respond gets at most this share of the time that is left. The rest is for another member, or for
 * another connection: a load balancer may have dropped an idle one without closing it.
 */
const attemptShare = 0.5;
export const minAttemptMs = 250;

/** A member ends a long poll a little late, so that many of them do not return at once. */
export const shareOfWait = 1.1;

export interface CallSettings {
  /** Bearer token. A function is called for each request, so the token can change. If it fails, reads go on without it. */
  readonly authToken?: TokenSource;
  /**
   * The only certificates to trust, in PEM; by default those in the file `MANIFEST_CA_FILE`. With them, gRPC uses TLS. Not in
   * browsers.
   */
  readonly ca?: CaSource;
  /** Milliseconds for a whole call with all its attempts; 10 s by default. */
  readonly timeoutMs?: number | undefined;
  /** How often a call tries all members again before it fails; 3 by default. */
  readonly retries?: number | undefined;
  /** How many requests are sent at the same time; 100 by default. The others wait, within the time of their call. */
  readonly maxRequests?: number | undefined;
  /** Find the other members through those that are given; true by default. */
  readonly discover?: boolean | undefined;
  /** Milliseconds between two reads of the list of members; a minute by default. @internal */
  readonly discoverEveryMs?: number | undefined;
  /** Replaces the clock, the timers and the random numbers in tests. */
  readonly environment?: Facilities | undefined;
}

/** How one kind of call is sent and repeated. */
export interface Rules<Result> {
  readonly isWrite: boolean;
  /** Whether the call is exempt from `maxRequests`. It then neither waits for other requests nor delays them. */
  readonly isUnlimited?: boolean;
  /** Milliseconds for which the member may delay its response, in addition to all time limits. */
  readonly waitMs?: number;
  /**
   * Whether a member's `not_found` is the result of the call. For other calls it means that the member does not know the
   * endpoint, so the next member is asked.
   */
  readonly expectsNotFound?: boolean;
  /** Whether the call continues after `close`, because it gives back a lock or a leadership that others wait for. */
  readonly outlivesClose?: boolean;
  /** Can turn an error into a result. It is called only if an earlier attempt may have succeeded without a response. */
  doneAlready?(error: RegistryError): Result | null;
}

export const read: Rules<never> = { isWrite: false };

/**
 * Repeats each call at one member after another until one responds. All calls are safe to repeat, because a registration
 * gets its id before it is sent. `docs/internals/writing-a-client.md` has the rules.
 */
export class Attempts {
  readonly timeoutMs: number;
  readonly facilities: Facilities;
  readonly members: Members;
  readonly #authToken: CallSettings['authToken'];
  readonly #retries: number;
  readonly #budget = new RetryBudget();
  readonly #limit: RequestLimit;
  /** Each call has its own controller, because thousands of listeners on one signal would take quadratic time. */
  readonly #underWay = new Set<AbortController>();
  readonly #closing = new AbortController();
  #hasWorked = false;
  #isDisconnected = false;

  /** Connections are opened by the first call. @throws RegistryError `invalid_parameter` */
  constructor(transport: ClientTransport, addresses: readonly string[], settings: CallSettings = {}) {
    checkOptionNames(settings);
    this.facilities = settings.environment ?? systemFacilities;
    this.timeoutMs = atLeast(1, 'timeoutMs', settings.timeoutMs ?? defaultTimeoutMs);
    this.#retries = atLeast(0, 'retries', settings.retries ?? defaultRetries);
    this.#authToken = settings.authToken;
    const maxRequests = atLeast(1, 'maxRequests', settings.maxRequests ?? defaultMaxRequests);
    this.#limit = new RequestLimit(maxRequests, this.facilities);
    const tokenForReads = (limitMs: number) => this.tokenFor({}, read, limitMs, this.#closing.signal);
    const discoverEveryMs = settings.discover === false ? null : (settings.discoverEveryMs ?? defaultDiscoverEveryMs);
    const trusting = { ...transport, connect: (address: string) => transport.connect(address, settings.ca) };
    this.members = new Members(trusting, addresses, discoverEveryMs, tokenForReads, this.facilities);
  }

  /** This signal is aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /**
   * Ends the connections. Calls in progress fail.
   * @param lastCalls the connections stay open until this promise settles, for the calls with `outlivesClose`
   */
  close(lastCalls?: Promise<unknown>): void {
    this.#closing.abort();
    for (const stop of this.#underWay) stop.abort();
    const disconnect = () => {
      this.#isDisconnected = true;
      this.members.close();
    };
    if (lastCalls) void lastCalls.then(disconnect, disconnect);
    else disconnect();
  }

  /**
   * @throws RegistryError the registry's own, `service_unavailable` or `outcome_unknown` if no member responded, or `client_closed`
   * @throws the reason of `options.signal`, once that is aborted
   */
  async call<Result>(
    options: CallOptions,
    rules: Rules<Result>,
    attempt: (member: RemoteMember, options: CallOptions) => Promise<Result>,
  ): Promise<Result> {
    checkOptionNames(options);
    const { signal } = options;
    signal?.throwIfAborted();
    const { stop, end } = this.begin(signal);
    if (rules.outlivesClose) this.#underWay.delete(stop);
    try {
      const timeoutMs = atLeast(0, 'timeoutMs', options.timeoutMs ?? this.timeoutMs);
      const deadlineMs = this.nowMs() + timeoutMs + (rules.waitMs ?? 0);
      // A read continues without a token if the token is late, so it keeps some of its time for the request.
      const tokenMs = rules.isWrite ? timeoutMs : this.attemptMs(timeoutMs);
      const authToken = await this.tokenFor(options, rules, tokenMs, stop.signal);
      if (stop.signal.aborted) throw closedError();
      return await this.#attempts(new CallProgress(options, rules, stop.signal, deadlineMs, authToken), attempt);
    } catch (error) {
      signal?.throwIfAborted();
      throw error;
    } finally {
      end();
    }
  }

  /**
   * Returns a controller that is aborted with `signal`, or when this client is closed. Call `end` when the work is
   * over.
   */
  begin(signal: AbortSignal | undefined): { readonly stop: AbortController; readonly end: () => void } {
    const stop = new AbortController();
    const release = onAbort(signal, () => stop.abort());
    this.#underWay.add(stop);
    const end = () => {
      this.#underWay.delete(stop);
      release();
    };
    return { stop, end };
  }

  async #attempts<Result>(
    call: CallProgress<Result>,
    attempt: (member: RemoteMember, options: CallOptions) => Promise<Result>,
  ): Promise<Result> {
    const { rules, stop, deadlineMs, reasons } = call;
    for (; call.failures < this.#maxAttempts; call.failures++) {
      if (call.failures > 0 && !(await this.#mayRetry(call))) break;
      this.#throwIfClosed(rules);
      // A write that is sent in the last moment would only have an unknown outcome.
      const mayWaitMs = Math.max(0, deadlineMs - this.nowMs() - minAttemptMs);
      if (!rules.isUnlimited && !(await this.#limit.enter(mayWaitMs, stop))) break;
      const known = call.failures === 0 ? this.members.chooseFirst() : this.members.choose(reasons);
      const sentAtMs = this.nowMs();
      const leftMs = Math.max(1, deadlineMs - sentAtMs);
      let error: RegistryError;
      try {
        const timeoutMs = this.#allotTime(call, leftMs);
        const proofMs = known.isProven ? 0 : await this.members.prove(known, { timeoutMs, signal: stop });
        const result = await attempt(known.member, call.buildOptions(Math.max(1, timeoutMs - proofMs)));
        this.#worked(known);
        return result;
      } catch (thrown) {
        error = call.last = asRegistryError(thrown);
        reasons.set(known.address, error);
      } finally {
        if (!rules.isUnlimited) this.#limit.leave();
      }
      const doneAlready = call.findEarlierResult(error);
      if (doneAlready !== null) return doneAlready;
      // A token that was replaced during the call is not the fault of the member.
      if (call.mayRenewToken(error) && (await this.#renewToken(call, leftMs))) call.failures--;
      else if (!this.#noteFailure(call, known, sentAtMs, error)) break;
    }
    throw call.explainFailure(this.#closing.signal.aborted);
  }

  /** Discovery can change this number during a call. */
  get #maxAttempts(): number {
    return (this.#retries + 1) * this.members.count;
  }

  #throwIfClosed({ outlivesClose }: Rules<unknown>): void {
    if (outlivesClose ? this.#isDisconnected : this.#closing.signal.aborted) throw closedError();
  }

  /** Returns the time limit of the next attempt. The last attempt gets all the remaining time. */
  #allotTime({ failures, rules: { waitMs = 0 } }: CallProgress<unknown>, leftMs: number): number {
    const isLast = failures + 1 === this.#maxAttempts;
    return Math.ceil(isLast ? leftMs : Math.min(leftMs, waitMs + this.attemptMs(leftMs - waitMs)));
  }

  /**
   * Asks for the token again, because it can have been replaced and deleted since the call began.
   * @returns whether there is a new token
   */
  async #renewToken(call: CallProgress<unknown>, leftMs: number): Promise<boolean> {
    const refused = call.authToken;
    call.authToken = (await this.tokenFor(call.options, read, this.attemptMs(leftMs), call.stop)) ?? refused;
    return call.authToken !== refused;
  }

  /**
   * @returns whether the call may try another member
   * @throws `error` if it is the result of the call
   */
  #noteFailure(call: CallProgress<unknown>, known: KnownMember, sentAtMs: number, error: RegistryError): boolean {
    // Another member may still accept the request: only this address may have a wrong proxy, or only this member an old
    // token.
    const isResult = call.rules.expectsNotFound === true && isMembersNotFound(error);
    const isMembersFault = (isForeign(error) && !isResult) || error.code === 'unauthorized';
    if (!isWorthAnother(error) && !(isMembersFault && call.failures + 1 < this.members.count)) {
      this.members.worked(known);
      // These refusals say nothing about an earlier attempt.
      if (call.mayHaveHappened && (isMembersFault || error.code === 'rate_limit_exceeded')) return false;
      throw error;
    }
    if (error.code === 'unauthorized' && !isForeign(error)) call.refusal = error;
    if (call.rules.isWrite && error.code === 'outcome_unknown') call.mayHaveHappened = true;
    if (call.stop.aborted) return false;
    this.members.failed(known, sentAtMs, error);
    return true;
  }

  /**
   * Waits until a member may get another attempt. Choose the member afterwards: discovery can remove one during the wait.
   * @returns false if the call should fail instead
   */
  async #mayRetry({ last, deadlineMs, stop }: CallProgress<unknown>): Promise<boolean> {
    const known = this.members.choose();
    // No member works. A member that sends `Retry-After` is overloaded or has no leader, so retries must not add to its
    // load.
    if (known.failures > 0 && last?.retryAfterSeconds !== undefined && !this.#budget.take()) return false;
    const restMs = this.members.restMs(known);
    if (this.nowMs() + restMs >= deadlineMs) return false;
    if (restMs > 0) await sleep(this.facilities, restMs, stop);
    return !stop.aborted;
  }

  /** How long one attempt may take if a call has `leftMs` left. */
  attemptMs(leftMs: number): number {
    return Math.min(leftMs, Math.max(minAttemptMs, leftMs * attemptShare));
  }

  #worked(known: KnownMember): void {
    this.members.worked(known);
    this.#budget.succeeded();
    // A program that makes one call needs no other members.
    if (this.#hasWorked) void this.members.discover(known);
    this.#hasWorked = true;
  }

  /** @throws RegistryError `service_unavailable` if a write gets no token within `limitMs` */
  async tokenFor(
    { authToken }: CallOptions,
    { isWrite }: Rules<unknown>,
    limitMs: number,
    stop: AbortSignal,
  ): Promise<string | undefined> {
    const ending = new Ending([stop], limitMs, this.facilities);
    const tooLate = new Promise<never>((_, reject) => {
      const message = `The function authToken returned no token within ${Math.round(limitMs)} ms.`;
      const error = () => (stop.aborted ? closedError() : new RegistryError('service_unavailable', message));
      onAbort(ending.signal, () => reject(error()));
    });
    try {
      return await Promise.race([bearerToken(authToken ?? this.#authToken), tooLate]);
    } catch (error) {
      if (isWrite) throw error;
      // The registry may need no token for reads.
      return undefined;
    } finally {
      ending.release();
    }
  }

  nowMs(): number {
    return this.facilities.monotonicMs();
  }
}

/** One call, and what its failed attempts have shown so far. */
class CallProgress<Result> {
  readonly options: CallOptions;
  readonly rules: Rules<Result>;
  readonly stop: AbortSignal;
  readonly deadlineMs: number;
  authToken: string | undefined;
  failures = 0;
  /** Whether a member may have carried out the write without confirming it. */
  mayHaveHappened = false;
  last: RegistryError | null = null;
  /** The latest 401 of a member. */
  refusal: RegistryError | null = null;
  /** The latest error of each address. */
  readonly reasons = new Map<string, RegistryError>();
  readonly #firstToken: string | undefined;

  constructor(options: CallOptions, rules: Rules<Result>, stop: AbortSignal, deadlineMs: number, authToken?: string) {
    this.options = options;
    this.rules = rules;
    this.stop = stop;
    this.deadlineMs = deadlineMs;
    this.authToken = this.#firstToken = authToken;
  }

  buildOptions(timeoutMs: number): CallOptions {
    // A gateway passes on the address of its own client, and the environment of that client's host.
    const { requestId, source, visibility } = this.options as ServedOptions;
    const { authToken, stop } = this;
    const passedOn = { ...(source && { source }), ...(visibility?.ofAgent && { visibility }) };
    return { requestId: sendable(requestId), authToken, signal: stop, ...passedOn, timeoutMs };
  }

  /** Returns the result of the call if this error shows that an earlier attempt has succeeded. */
  findEarlierResult(error: RegistryError): Result | null {
    return this.mayHaveHappened ? (this.rules.doneAlready?.(error) ?? null) : null;
  }

  /** A call changes its token at most once. */
  mayRenewToken({ code }: RegistryError): boolean {
    return code === 'unauthorized' && this.authToken === this.#firstToken;
  }

  /** Returns the error of a call that makes no further attempt. */
  explainFailure(isClosed: boolean): RegistryError {
    // Only the limit of requests keeps a call from its first attempt.
    if (this.last === null && !this.stop.aborted) return busyError();
    if (this.mayHaveHappened) return verdict(this.last, this.reasons, true);
    if (isClosed) return closedError();
    // A 401 is more useful to the caller than the later failures, which can come from members that are down or from the
    // time limit.
    return this.refusal ?? verdict(this.last, this.reasons, false);
  }
}

/** The registry replaces other request ids, and a header cannot contain all of them. */
export function sendable(requestId: string | undefined): string | undefined {
  return /^[\x21-\x7e]+$/.test(requestId ?? '') ? requestId : undefined;
}
