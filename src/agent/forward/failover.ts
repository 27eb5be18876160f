import { Ending } from '../../client/calls/ending.ts';
import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { backoffMs, jittered } from '../../shared/base/backoff.ts';
import { memoize } from '../../shared/base/memoize.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { outageHeader } from '../../shared/listeners/agent-protocol.ts';
import { parseObject } from '../json.ts';
import { NoMemberError } from '../member-link.ts';
import { ClientPartitions } from './client-partitions.ts';
import { RequestLane } from './lane.ts';
import { type LaneName, laneSizes } from './limits.ts';
import { type MemberConnection, NoResponseError, type Outgoing, type Reply } from './member-connection.ts';
import type { MemberPool, MemberReadiness, PoolMember } from './member-pool.ts';

/** How one request is sent. */
export interface Plan {
  readonly lane: LaneName;
  /** This function is called for each attempt, because the token and the remaining wait can change. */
  request(): Outgoing;
  /** Whether the request may be sent again although a member may have carried it out. */
  readonly isRepeatable: boolean;
  /** After all members have failed, they are asked again until this time has passed. */
  readonly patienceMs: number;
  /** If all members are silent after this time, the request fails, even if it has not tried each of them. */
  readonly cutOffMs?: number | undefined;
  /** The time limit of one attempt. A silent member is left earlier, because it fails its probe. */
  attemptMs(attempt: { readonly round: number; readonly isLast: boolean }): number;
  probeEveryMs(): number;
  readonly signal: AbortSignal | undefined;
}

export interface Served extends Reply {
  readonly member: MemberConnection;
}

/** What the attempts of one request have shown so far. */
interface Progress {
  /** Why each member that was asked has not served the request. */
  readonly reasons: Map<PoolMember, string>;
  mayHaveHappened: boolean;
  /** How often all members have been asked since `failingSinceMs`. */
  round: number;
  failingSinceMs: number;
  readonly cutOffAtMs: number;
}

/** No member has served a request. */
export class OutageError extends NoMemberError {
  /** Whether a member may have carried the request out. */
  readonly mayHaveHappened: boolean;

  constructor(reasons: Iterable<string>, mayHaveHappened: boolean) {
    super(['No member of the registry has served the request.', ...reasons].join(' '));
    this.mayHaveHappened = mayHaveHappened;
  }
}

/** A blocking query that fails after this time has met a new failure, so its patience begins again. */
const establishedMs = 10_000;

/** A member that fails this many probes in a row loses all its requests. */
const maxSilences = 3;

const silenceText = 'it does not respond';

const ownLanes: ReadonlySet<LaneName> = new Set(['heartbeat', 'recovery', 'own']);

const pauseMs = { first: 100, longest: 2_000 };

/** Sends requests to the members, and moves each request to another member if that is safe. */
export class Failover {
  readonly cuts: ClientPartitions;
  readonly #pool: MemberPool;
  readonly #facilities: Facilities;
  readonly #laneOf = memoize(new Map<LaneName, RequestLane>(), (name: LaneName) => new RequestLane(laneSizes[name]));
  readonly #closing = new AbortController();

  constructor(pool: MemberPool, facilities: Facilities) {
    this.cuts = new ClientPartitions(facilities);
    this.#pool = pool;
    this.#facilities = facilities;
  }

  /** @throws OutageError, even if the signal is aborted */
  async send(plan: Plan): Promise<Served> {
    const failingSinceMs = this.#facilities.monotonicMs();
    const cutOffAtMs = failingSinceMs + (plan.cutOffMs ?? Number.POSITIVE_INFINITY);
    const progress: Progress = { reasons: new Map(), mayHaveHappened: false, round: 0, failingSinceMs, cutOffAtMs };
    for (; !this.#isEnded(plan); progress.round++) {
      const served = await this.#askEachMember(plan, progress);
      if (served) return served;
      // The pause is random, so that the agents of all hosts do not return to the members at once.
      const delayMs = jittered(backoffMs(pauseMs.first, pauseMs.longest, progress.round), this.#facilities.random());
      if (this.#facilities.monotonicMs() + delayMs - progress.failingSinceMs >= plan.patienceMs) break;
      await sleep(this.#facilities, delayMs, plan.signal);
    }
    throw new OutageError(progress.reasons.values(), progress.mayHaveHappened);
  }

  /**
   * Asks one member after another, each at most once.
   * @returns the first final response, or else the last refusal, or `undefined` if no member has responded
   * @throws OutageError if the request must not be sent again
   */
  async #askEachMember(plan: Plan, progress: Progress): Promise<Served | undefined> {
    const asked = new Set<PoolMember>();
    const isHopeless = () => this.#isHopeless(progress);
    let refusal: Served | undefined;
    for (let known = this.#pool.next(asked); known && !this.#isEnded(plan); known = this.#pool.next(asked)) {
      asked.add(known);
      const sentAtMs = this.#facilities.monotonicMs();
      const limitMs = plan.attemptMs({ round: progress.round, isLast: asked.size >= this.#pool.count });
      const outcome = await this.#attempt(known, plan, limitMs, isHopeless);
      if (ownLanes.has(plan.lane)) this.cuts.note(!(outcome instanceof NoResponseError));
      if (outcome instanceof NoResponseError) {
        progress.reasons.set(known, `${known.address}: ${outcome.message.replace(/\.?$/, '.')}`);
        progress.mayHaveHappened ||= outcome.wasSent;
      } else if (plan.isRepeatable && isWorthAnother(outcome, plan)) refusal = outcome;
      else return outcome;
      if (progress.mayHaveHappened && !plan.isRepeatable) throw new OutageError(progress.reasons.values(), true);
      if (!refusal && isHopeless()) throw this.#describeCutOff(progress);
      const nowMs = this.#facilities.monotonicMs();
      if (plan.lane === 'blocking' && nowMs - sentAtMs > establishedMs) {
        progress.failingSinceMs = nowMs;
        progress.round = 0;
      }
    }
    return refusal;
  }

  #isEnded({ signal }: Plan): boolean {
    return signal?.aborted || this.#closing.signal.aborted;
  }

  /** The first attempt keeps all its chances, because a single late probe must not end a long request. */
  #isHopeless({ reasons, cutOffAtMs }: Progress): boolean {
    return reasons.size > 0 && this.#facilities.monotonicMs() >= cutOffAtMs && this.#pool.isCutOff;
  }

  /** The error also names the members that were not asked, because their probes have failed. */
  #describeCutOff({ reasons, mayHaveHappened }: Progress): OutageError {
    const all = this.#pool.all.map((each) => reasons.get(each) ?? `${each.address}: ${silenceText}.`);
    return new OutageError(all, mayHaveHappened);
  }

  async #attempt(
    known: PoolMember,
    plan: Plan,
    limitMs: number,
    isHopeless: () => boolean,
  ): Promise<Served | NoResponseError> {
    const pool = this.#pool;
    const ending = new Ending([plan.signal, this.#closing.signal]);
    let isStreaming = false;
    let silences = 0;
    const found = (finding: MemberReadiness) => {
      silences = finding === 'silent' ? silences + 1 : 0;
      // A request that cannot move gives its member more chances, because the member may only be overloaded.
      const canMove = plan.isRepeatable && !isStreaming && pool.hasWorking;
      const chances = canMove || (!isStreaming && isHopeless()) ? 1 : maxSilences;
      if (silences >= chances) ending.abort(new Error(silenceText));
      // A member without a leader learns of no changes, so a blocking query would wait there in vain.
      if (canMove && finding === 'unready' && plan.lane === 'blocking') ending.abort(new Error('it is not ready'));
    };
    const stopObserving = pool.observe(known, { probeEveryMs: plan.probeEveryMs, found });
    const end = () => {
      stopObserving();
      ending.release();
    };
    const sentAtMs = this.#facilities.monotonicMs();
    let cancelTimer = () => {};
    try {
      const reply = await this.#laneOf(plan.lane).run(ending.signal, async () => {
        cancelTimer = this.#facilities.after(limitMs, () => {
          pool.suspect(known);
          ending.abort(new Error(`no response within ${Math.round(limitMs)} ms`));
        });
        await pool.prove(known, ending.signal);
        return known.member.send(plan.request(), ending.signal);
      });
      const failure = failureIn(reply);
      if (failure) {
        reply.rest?.destroy();
        pool.suspect(known);
        return failure;
      }
      isStreaming = reply.rest !== undefined;
      reply.rest?.once('close', end);
      pool.served(known);
      return { ...reply, member: known.member };
    } catch (error) {
      if (!ending.signal.aborted) pool.broke(known, sentAtMs, errorText(error));
      return error instanceof NoResponseError ? error : new NoResponseError(errorText(error), false);
    } finally {
      cancelTimer();
      if (!isStreaming) end();
    }
  }

  close(): void {
    this.#closing.abort(new Error('the agent is stopping'));
  }
}

/** Returns an error if the response says that the member, or a proxy before it, could not serve the request. */
function failureIn({ status, headers, body }: Reply): NoResponseError | null {
  const outage = headers[outageHeader];
  if (outage === undefined && (status < 502 || status > 504)) return null;
  const json = parseObject(body);
  // A health report has the status 503 too, but it is the result that its caller has asked for.
  if (status === 503 && typeof json.status === 'string') return null;
  const text = outage === undefined ? String(json.message ?? `status ${status}`) : String(body);
  const isRefused = outage === 'service_unavailable' || (status === 503 && headers['retry-after'] !== undefined);
  return new NoResponseError(text.slice(0, 500), !isRefused);
}

/**
 * Whether another member may accept a request that this member has refused. One member can have an old token, or no
 * room for more watches. A plain 500 can be an internal error of one member.
 */
function isWorthAnother({ status, rest }: Reply, { lane }: Plan): boolean {
  return !rest && (status === 401 || status === 500 || (status === 429 && lane === 'blocking'));
}
