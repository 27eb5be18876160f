import type { Facilities } from '../../client/calls/facilities.ts';
import type { CaSource, ClientTransport } from '../../client/calls/member.ts';
import { type FoundMembers, type KnownMember, Members } from '../../client/calls/members.ts';
import { isLoopbackUrl } from '../../shared/base/loopback.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { AgentLog } from '../agent-log.ts';
import type { LookupEnvironment } from '../host-environment.ts';
import { MemberConnection } from './member-connection.ts';

export type PoolMember = KnownMember<MemberConnection>;

/** An `unready` member responds, but has no leader, is behind or is drained. It can still serve stale reads. */
export type MemberReadiness = 'ready' | 'unready' | 'silent';

/** A request that waits for a member. */
export interface Waiter {
  /** How long the request may wait before its member is probed, and the time between further probes. */
  probeEveryMs(): number;
  found(finding: MemberReadiness): void;
}

export interface PoolOptions {
  /** The URLs of members, each without a slash at its end. */
  readonly urls: readonly string[];
  readonly ca?: CaSource;
  readonly environment?: LookupEnvironment | undefined;
  /** Returns the token for the agent's own requests. */
  readonly token: () => string | undefined;
  readonly facilities: Facilities;
  readonly log: AgentLog;
  /** Is called with the discovered members when a discovery has changed them. */
  readonly onFound?: (found: FoundMembers) => void;
  /** The simulator replaces the connections. */
  readonly connect?: (address: string) => MemberConnection;
}

export const probeTimeoutMs = 1_500;

/** This is the least time between two probes of a member. */
export const probeTickMs = 500;

const discoverEveryMs = 60_000;

class Observation {
  /** Each waiter with the time at which it began to wait. */
  readonly waiters = new Map<Waiter, number>();
  probedAtMs = Number.NEGATIVE_INFINITY;
  isProbed = false;
  /** A request to the member has failed, and no probe has shown yet whether the member is the cause. */
  isSuspect = false;
  finding: MemberReadiness = 'ready';
  cancelTick: (() => void) | null = null;
}

/**
 * Knows which members work. Only a broken connection or a probe of `/readyz` counts against a member, so the errors that
 * one program provokes cannot move the requests of the others. All requests that wait for a member share its probes.
 */
export class MemberPool {
  readonly #members: Members<MemberConnection>;
  readonly #facilities: Facilities;
  readonly #log: AgentLog;
  readonly #observations = new WeakMap<PoolMember, Observation>();
  readonly #onFound: PoolOptions['onFound'];
  #isClosed = false;
  /** The latest time at which a member is known to have had a leader, and to have been in reach. */
  confirmedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ urls, ca, environment, token, facilities, log, onFound, connect }: PoolOptions) {
    const transport: ClientTransport<MemberConnection> = {
      connect: connect ?? ((address) => new MemberConnection(address, ca, facilities, environment)),
      addressOf: ({ rest_address }) => (URL.parse(rest_address) ? rest_address : ''),
      isLocal: (address) => isLoopbackUrl(address),
      isAsSafe: (address, discovered) => /^https:/i.test(discovered) || !/^https:/i.test(address),
    };
    this.#members = new Members(transport, urls, discoverEveryMs, async () => token(), facilities);
    this.#facilities = facilities;
    this.#log = log;
    this.#onFound = onFound;
  }

  restore(found: FoundMembers): void {
    this.#members.restore(found);
  }

  get count(): number {
    return this.#members.count;
  }

  get hasWorking(): boolean {
    return this.#members.working.length > 0;
  }

  get isCutOff(): boolean {
    return this.#members.all.every((known) => this.#of(known).finding === 'silent');
  }

  get all(): readonly PoolMember[] {
    return this.#members.all;
  }

  /** Returns the most promising member that has not been asked yet. */
  next(asked: ReadonlySet<PoolMember>): PoolMember | undefined {
    this.probeFailed();
    const rankOf = (known: PoolMember) =>
      (known.failures === 0 ? 0 : known.hasRejected ? 2 : 4) + Number(this.#of(known).isSuspect);
    const [best] = this.#members.all.filter((known) => !asked.has(known)).sort((a, b) => rankOf(a) - rankOf(b));
    return best;
  }

  /** A discovered address gets no request until it has shown that it still belongs to its member. @throws RegistryError */
  async prove(known: PoolMember, signal: AbortSignal): Promise<void> {
    if (!known.isProven) await this.#members.prove(known, { timeoutMs: probeTimeoutMs, signal });
  }

  served(known: PoolMember): void {
    const before = this.#members.all;
    void this.#members.discover(known).then(() => {
      const found = this.#members.all !== before && !this.#isClosed && this.#members.found;
      if (found) this.#onFound?.(found);
    });
  }

  confirm(atMs: number): void {
    this.confirmedAtMs = Math.max(this.confirmedAtMs, atMs);
  }

  broke(known: PoolMember, sentAtMs: number, reason: string): void {
    this.#members.failed(known, sentAtMs);
    this.#note(known, 'silent', reason);
  }

  suspect(known: PoolMember): void {
    this.#probe(known);
    const observation = this.#of(known);
    observation.isSuspect = observation.isProbed;
  }

  /** Asks each failed member whose pause is over whether it works again. */
  probeFailed(): void {
    for (const known of this.#members.all) {
      if (known.failures > 0 && this.#members.restMs(known) === 0) this.#probe(known);
    }
  }

  /** Probes a member for as long as a request waits for it. @returns a function to call when the wait is over */
  observe(known: PoolMember, waiter: Waiter): () => void {
    const observation = this.#of(known);
    const { waiters } = observation;
    const tick = () => {
      observation.cancelTick = waiters.size > 0 ? this.#facilities.after(probeTickMs, tick) : null;
      const nowMs = this.#facilities.monotonicMs();
      for (const [each, sinceMs] of waiters) {
        if (nowMs - Math.max(sinceMs, observation.probedAtMs) < each.probeEveryMs()) continue;
        this.#probe(known);
        this.probeFailed();
        break;
      }
    };
    waiters.set(waiter, this.#facilities.monotonicMs());
    if (!this.#isClosed) observation.cancelTick ??= this.#facilities.after(probeTickMs, tick);
    return () => waiters.delete(waiter);
  }

  #probe(known: PoolMember): void {
    const observation = this.#of(known);
    const sentAtMs = this.#facilities.monotonicMs();
    if (this.#isClosed || observation.isProbed || sentAtMs - observation.probedAtMs < probeTickMs / 2) return;
    observation.isProbed = true;
    observation.probedAtMs = sentAtMs;
    const end = (finding: MemberReadiness, reason = '') => {
      observation.isProbed = false;
      observation.isSuspect = false;
      if (finding === 'ready') {
        this.#members.worked(known);
        this.confirm(sentAtMs);
      } else {
        const rejection = new RegistryError('service_unavailable', reason, { retryAfterSeconds: 0 });
        this.#members.failed(known, sentAtMs, finding === 'unready' ? rejection : undefined);
      }
      // A member that was just replaced serves nothing, but still knows its successors.
      if (finding === 'unready' && !this.hasWorking) this.served(known);
      this.#note(known, finding, reason);
      for (const waiter of [...observation.waiters.keys()]) waiter.found(finding);
    };
    const proven = known.isProven ? Promise.resolve() : this.#members.prove(known, { timeoutMs: probeTimeoutMs });
    proven
      .then(() => known.member.health({ timeoutMs: probeTimeoutMs }))
      .then(
        ({ status, reason }) => end(status === 'healthy' ? 'ready' : 'unready', reason),
        (error: unknown) => end('silent', errorText(error)),
      );
  }

  #note(known: PoolMember, finding: MemberReadiness, reason: string): void {
    const observation = this.#of(known);
    if (this.#isClosed || observation.finding === finding) return;
    observation.finding = finding;
    const member = known.address;
    if (finding === 'ready') this.#log.info({ member }, 'a member works again');
    else
      this.#log.warn({ member, reason }, finding === 'silent' ? 'a member does not respond' : 'a member is not ready');
  }

  #of(known: PoolMember): Observation {
    const observation = this.#observations.get(known) ?? new Observation();
    this.#observations.set(known, observation);
    return observation;
  }

  close(): void {
    this.#isClosed = true;
    for (const known of this.#members.all) this.#of(known).cancelTick?.();
    this.#members.close();
  }
}
