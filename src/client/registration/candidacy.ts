import { Sequence } from '../../shared/base/sequence.ts';
import type { WatchEvent } from '../../shared/model/results.ts';
import { invalidParameter } from '../../shared/replicated/errors.ts';
import type { HeartbeatTarget, RegistrationBody, Resignation } from '../../shared/replicated/records.ts';
import { isLost, isMismatch } from '../calls/call-errors.ts';
import { sleep } from '../calls/facilities.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { warn } from '../calls/warnings.ts';
import { renewalShare, renewalTimeoutMs, retryMs, Tenure } from '../locks/tenure.ts';
import { type KeepOptions, labelOf } from './keep-options.ts';

/** The pause before the candidate opens its watch again. Its heartbeats report a change meanwhile. */
const watchAgainMs = 2_000;

/** The pause after `lead` has failed. Without it, the only candidate would fail and be elected again in a tight loop. */
const failurePauseMs = 1_000;

/** The time limit of a resignation. If it fails, the next heartbeat that succeeds leads to another attempt. */
const maxResignMs = 3_000;

/** What a candidacy needs of the registration that it belongs to. */
export interface Candidate {
  readonly name: string;
  readonly id: string;
  leaseId(): number;
  /** Returns the instance's `unhealthy_after` in milliseconds. */
  ttlMs(): number;
  /** Asks for a heartbeat at once. */
  beatNow(): void;
}

/**
 * Makes the next leader wait until this client has confirmed that it has stopped, unless the program has opted out.
 * @param isRequired overrules the program, because a `lead` that is already in use relies on the wait
 */
export function confirmingHandover<Body extends RegistrationBody>(body: Body, isRequired = false): Body {
  if (body?.candidate !== true) return body;
  return { ...body, confirms_handover: isRequired || (body.confirms_handover ?? true) };
}

/** @throws RegistryError `invalid_parameter` if `lead` would never be called */
export function checkLead({ candidate }: RegistrationBody, { lead }: KeepOptions): void {
  if (lead === undefined || (typeof lead === 'function' && candidate === true)) return;
  const message = 'The option "lead" must be a function, and needs "candidate: true" in the registration.';
  throw invalidParameter('lead', message);
}

/**
 * Follows whether a kept instance is the leader, and runs the program's `lead` function while it is.
 *
 * Only the response to a heartbeat begins or extends a term. The watch can only end a term, or ask for a heartbeat. Each
 * term ends with a resignation, which is sent when the work has stopped. Heartbeats and resignations are sent one after
 * another, so no response can bring back a token that was given up.
 */
export class Candidacy {
  readonly #calls: RegistryCalls;
  readonly #candidate: Candidate;
  readonly #lead: KeepOptions['lead'];
  readonly #closing = new AbortController();
  #term: { readonly token: number; readonly tenure: Tenure } | null = null;
  /** Resolves when `lead` has returned; `null` while it does not run. */
  #work: Promise<void> | null = null;
  /** The tokens that this client has given up, and whose resignation no member has confirmed yet. */
  readonly #givenUp = new Set<number>();
  /** The tokens that the registry has granted, but with which no term has begun. */
  readonly #unused = new Set<number>();
  /** The token in the latest event of the watch. */
  #watchedToken: number | undefined;
  readonly #requests = new Sequence();
  #isBeatDue = true;
  #isSuspended = false;

  constructor(calls: RegistryCalls, candidate: Candidate, lead: KeepOptions['lead']) {
    this.#calls = calls;
    this.#candidate = candidate;
    this.#lead = lead;
    void this.#keepWatching();
  }

  /** The fencing token, or `null` if the program may not act as the leader now. */
  get token(): number | null {
    const term = this.#term;
    return term?.tenure.isHeld ? term.token : null;
  }

  /** Returns the longest time that the next heartbeat may wait. */
  nextBeatMs(hasFailed: boolean): number {
    if (this.#isBeatDue) return 0;
    if (this.#term === null) return Number.POSITIVE_INFINITY;
    const { ttlMs, ageMs } = this.#term.tenure;
    return hasFailed ? retryMs(ttlMs, this.#calls.facilities) : Math.max(0, ttlMs * renewalShare - ageMs);
  }

  /** Sends a single heartbeat, because the response to a batch has no tokens. @throws RegistryError */
  heartbeat(target: HeartbeatTarget): Promise<void> {
    const ttlMs = this.#candidate.ttlMs();
    const options = { timeoutMs: renewalTimeoutMs(ttlMs, this.#calls.timeoutMs), signal: this.#closing.signal };
    this.#isBeatDue = false;
    return this.#requests.run(async () => {
      // The response says nothing about a grant that the watch reports while the heartbeat is on its way.
      const granted = [...this.#unused];
      const sentAtMs = this.#calls.facilities.monotonicMs();
      try {
        const { leader_token: token } = await this.#calls.leaderHeartbeat(target, options);
        this.#giveUpOthers(token, granted);
        if (token !== undefined) this.#hold(token, ttlMs, sentAtMs);
      } catch (error) {
        if (isLost(error) || isMismatch(error)) this.#giveUpOthers(undefined, granted);
        throw error;
      }
    });
  }

  /**
   * Ends the term, begins no other, and waits for `lead` to return. The wait ends after `unhealthy_after`, when the registry
   * no longer waits either. So a `lead` that itself waits for `stop` cannot block for ever.
   */
  async suspend(): Promise<void> {
    this.#isSuspended = true;
    await this.#endTerm();
  }

  /** Ends the term, waits for `lead` like `suspend`, and steps down. @returns false if the instance did not lead */
  async resign(): Promise<boolean> {
    if (this.token === null) return false;
    await this.#endTerm();
    // The end of the term, or of `lead`, has queued the resignation.
    await this.#requests.ended;
    return true;
  }

  async #endTerm(): Promise<void> {
    this.#term?.tenure.end();
    if (this.#work === null) return;
    const returned = new AbortController();
    void this.#work.then(() => returned.abort());
    await sleep(this.#calls.facilities, this.#candidate.ttlMs(), returned.signal);
    if (returned.signal.aborted) return;
    const advice = 'It must return when its signal is aborted, and must not await stop, resign or deregister.';
    warn(`"lead" of ${labelOf(this.#candidate)} still runs after its term. ${advice}`, 'ManifestHookWarning');
  }

  /** Continues after `suspend`. */
  resume(): void {
    this.#isSuspended = this.#closing.signal.aborted;
    this.askForBeat();
  }

  /** Ends the watch and the heartbeats, and waits for `lead` like `suspend`. */
  close(): Promise<void> {
    this.#closing.abort();
    return this.suspend();
  }

  /**
   * Gives up all tokens after `close`. Never rejects.
   * @param endedLeaseId the lease that a deregistration has ended. The instance may have been elected just before, with a
   *   token that this client never saw, so the handover is also confirmed by the lease
   */
  resignAll(endedLeaseId?: number): Promise<void> {
    for (const token of this.#unused) this.#givenUp.add(token);
    return this.#requests.run(async () => {
      await this.#resign();
      if (endedLeaseId !== undefined) await this.#confirmStopped({ lease_id: endedLeaseId });
    });
  }

  askForBeat(): void {
    if (this.#closing.signal.aborted) return;
    this.#isBeatDue = true;
    this.#candidate.beatNow();
  }

  #giveUpOthers(token: number | undefined, granted: readonly number[]): void {
    if (this.#term?.token !== token) this.#term?.tenure.lose('the registry has ended it');
    for (const other of granted) if (other !== token && this.#unused.delete(other)) this.#givenUp.add(other);
    this.#confirmHandover();
  }

  #hold(token: number, ttlMs: number, sentAtMs: number): void {
    if (this.#givenUp.has(token)) return;
    if (this.#term) {
      this.#term.tenure.renewed(sentAtMs);
      return;
    }
    this.#unused.add(token);
    if (this.#isSuspended || this.#work) return;
    const subject = `The leadership of ${labelOf(this.#candidate)}`;
    const tenure = new Tenure(subject, ttlMs, sentAtMs, this.#calls.facilities);
    if (tenure.isHeld) this.#begin(token, tenure);
    else this.askForBeat();
  }

  #begin(token: number, tenure: Tenure): void {
    this.#unused.delete(token);
    this.#term = { token, tenure };
    tenure.signal.addEventListener('abort', () => {
      this.#term = null;
      this.#givenUp.add(token);
      this.#confirmHandover();
    });
    if (this.#lead === undefined) return;
    this.#work = this.#run(token, tenure).then(() => {
      this.#work = null;
      this.#confirmHandover();
      if (this.#unused.size > 0) this.askForBeat();
    });
  }

  /** Never rejects. */
  async #run(fencingToken: number, tenure: Tenure): Promise<void> {
    const { signal } = tenure;
    // `lead` may call `stop` at once, which must find `#work` set.
    await Promise.resolve();
    try {
      if (tenure.isHeld) await this.#lead?.({ signal, fencingToken });
    } catch (error) {
      if (signal.aborted && (error === signal.reason || Object(error).name === 'AbortError')) return;
      const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
      warn(`"lead" of ${labelOf(this.#candidate)} failed, so it steps down: ${reason}`, 'ManifestHookWarning');
      if (signal.aborted) return;
      tenure.end();
      await sleep(this.#calls.facilities, failurePauseMs, this.#closing.signal);
    }
  }

  /** A registration that stops sends its deregistration first, so that it is not elected once more. */
  #confirmHandover(): void {
    if (this.#givenUp.size > 0 && !this.#isSuspended) void this.#requests.run(() => this.#resign());
  }

  async #resign(): Promise<void> {
    for (const leader_token of this.#givenUp) {
      if (!(await this.#confirmStopped({ leader_token }))) return;
      this.#givenUp.delete(leader_token);
    }
  }

  /** Returns false if `lead` still runs, or if the request has failed. */
  async #confirmStopped(leadership: Pick<Resignation, 'leader_token' | 'lease_id'>): Promise<boolean> {
    if (this.#work) return false;
    const { name, id } = this.#candidate;
    const timeoutMs = Math.min(maxResignMs, renewalTimeoutMs(this.#candidate.ttlMs(), this.#calls.timeoutMs));
    try {
      await this.#calls.resign({ name, id, ...leadership, stopped: true }, { timeoutMs });
      return true;
    } catch {
      return false;
    }
  }

  /** Never rejects. */
  async #keepWatching(): Promise<void> {
    const { signal } = this.#closing;
    const query = { services: [this.#candidate.name], instance_id: this.#candidate.id, initial: true };
    while (!signal.aborted && !this.#calls.closing.aborted) {
      try {
        for await (const event of this.#calls.watch(query, { signal })) this.#take(event);
      } catch {
        // The heartbeats report a registry that cannot be reached.
      }
      await sleep(this.#calls.facilities, watchAgainMs, signal);
    }
  }

  #take(event: WatchEvent): void {
    if (!('record' in event)) return;
    const { status, lease_id, leader_token } = event.record;
    // With another lease, the instance can belong to another process, whose token this client must never resign.
    const token = status !== 'down' && lease_id === this.#candidate.leaseId() ? leader_token : undefined;
    const before = this.#watchedToken;
    this.#watchedToken = token;
    if (token === this.#term?.token && this.#unused.size === 0) return;
    // The watch can be behind the heartbeats, so an event proves a loss only after an event that had the term's token.
    if (before === this.#term?.token && token !== before) this.#term?.tenure.lose('the registry has ended it');
    if (token !== undefined && token !== before && token !== this.#term?.token) this.#unused.add(token);
    this.askForBeat();
  }
}
