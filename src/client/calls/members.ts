import { RegistryError } from '../../model/errors.ts';
import type { CallOptions, ClusterStatus } from '../../model/service.ts';
import type { Environment } from './environment.ts';
import { type Introduction, introductionOf, statusOfFound } from './introduction.ts';
import type { Member, Transport } from './member.ts';
import { warnFirst } from './warnings.ts';

/** How long a member that failed is avoided: doubled with each failure, up to the second value. */
const firstRestMs = 100;
const longestRestMs = 5_000;

/** The longest time that a member, or a proxy, can ask to be left alone. */
const longestAskedMs = 60_000;

const checkTimeoutMs = 2_000;

/** Time after which a discovery that found no member is repeated. */
const discoveryRetryMs = 1_000;

/** Time after which others are asked for a member that failed: it may restart at another address. */
const searchAfterMs = 3_000;

/** Most programs that are asked to end are killed after this time. */
const outageMs = 30_000;

/** A member as one client sees it. */
export interface KnownMember {
  readonly address: string;
  readonly member: Member;
  /** Named by the user, and not found through another member. */
  readonly isGiven: boolean;
  /** The member's name in the cluster; `null` if unknown. */
  node: string | null;
  /** False for a discovered address after a failure: another registry may have it by now. See `prove`. */
  isProven: boolean;
  /** Failures in a row. */
  failures: number;
  /** Its last failure was a response that need not hold for other requests. */
  hasRejected: boolean;
  failedAtMs: number;
  restsUntilMs: number;
  isChecked: boolean;
}

/**
 * The members that a client knows, in an order of its own. It uses the first one that works. The orders are random, so
 * clients spread over all members, and return to their own when an outage is over.
 */
export class Members {
  readonly #transport: Transport;
  readonly #environment: Environment;
  readonly #discoverEveryMs: number | null;
  readonly #token: (limitMs: number) => Promise<string | undefined>;
  #members: readonly KnownMember[] = [];
  #discoverAtMs = 0;
  /** Of the cluster that the given addresses belong to. */
  #identity: string | null = null;
  /** How often the given addresses led to another cluster, as after a restore. */
  clusterChanges = 0;
  #isClosed = false;
  #outageEndsAtMs = Number.NEGATIVE_INFINITY;

  /**
   * @param discoverEveryMs time between two looks at the cluster's list of members; `null` for no look
   * @param token for given addresses, which may be gateways that require it for every request
   * @throws RegistryError `invalid_parameter` for an address that the protocol cannot use
   */
  constructor(
    transport: Transport,
    addresses: readonly string[],
    discoverEveryMs: number | null,
    token: (limitMs: number) => Promise<string | undefined>,
    environment: Environment,
  ) {
    this.#transport = transport;
    this.#environment = environment;
    this.#discoverEveryMs = discoverEveryMs;
    this.#token = token;
    for (const address of new Set(addresses)) this.#add(address, transport.connect(address), true, null);
    if (this.#members.length === 0) {
      throw new RegistryError('invalid_parameter', 'Name at least one member of the registry.', { field: 'members' });
    }
  }

  get count(): number {
    return this.#members.length;
  }

  /** Those whose last attempt did not fail. */
  get working(): readonly KnownMember[] {
    return this.#members.filter(({ failures }) => failures === 0);
  }

  /**
   * The first member that works; if none does, the one that may work again first.
   * @param asked addresses that come last: a member can pass its check and still fail this call again
   */
  choose(asked?: Pick<ReadonlySet<string>, 'has'>): KnownMember {
    const working = this.working.find(({ address }) => !asked?.has(address)) ?? this.working[0];
    if (working) {
      for (const known of this.#members) if (known.failures > 0) void this.#check(known);
      return working;
    }
    // One that has failed for longer may still respond. But one that has rejected a request is the better chance.
    const isSilent = this.#members.every(({ hasRejected }) => !hasRejected);
    const unasked = this.#members.filter(({ address }) => !asked?.has(address));
    return soonestOf(isSilent && unasked.length > 0 ? unasked : this.#members);
  }

  /**
   * For the first attempt of a call. If no member works, one that rejected a request comes before those that did not respond:
   * rejected watches, or another client of a gateway, would otherwise send all heartbeats to a member that is down.
   */
  chooseFirst(): KnownMember {
    const responding = this.#members.filter(({ hasRejected }) => hasRejected);
    if (responding.length === 0 || this.working.length > 0) return this.choose();
    for (const known of this.#members) if (!known.hasRejected) void this.#check(known);
    return soonestOf(responding);
  }

  /** Milliseconds for which this member should be left alone. */
  restMs({ failures, restsUntilMs }: KnownMember): number {
    return failures === 0 ? 0 : Math.max(0, restsUntilMs - this.#environment.monotonicMs());
  }

  worked(known: KnownMember): void {
    known.failures = 0;
    known.restsUntilMs = 0;
    this.#outageEndsAtMs = Number.NEGATIVE_INFINITY;
  }

  /** A deregistration found no member that works a short time ago, and none has responded since. */
  get isOutage(): boolean {
    return this.#environment.monotonicMs() < this.#outageEndsAtMs;
  }

  /** The short attempts of an outage do not extend it: a distant member may never respond to them in time. */
  noteOutage(): void {
    if (!this.isOutage) this.#outageEndsAtMs = this.#environment.monotonicMs() + outageMs;
  }

  /**
   * @param sentAtMs when the attempt began: many calls that fail together are one failure
   * @param error may name the time for which the member wants to be left alone
   */
  failed(known: KnownMember, sentAtMs: number, error?: RegistryError): void {
    const now = this.#environment.monotonicMs();
    // Members that were not in use may have moved unnoticed.
    for (const each of known.failures === 0 ? this.#members : [known]) each.isProven = each.isGiven;
    known.hasRejected = error?.retryAfterSeconds !== undefined || error?.code === 'unauthorized';
    if (sentAtMs >= known.failedAtMs) {
      known.failedAtMs = now;
      known.failures++;
      this.#discoverAtMs = Math.min(this.#discoverAtMs, now + searchAfterMs);
    }
    const restMs = Math.min(longestRestMs, firstRestMs * 2 ** Math.min(10, known.failures - 1));
    // Random, so that the clients of a member do not return to it all at once.
    const spreadMs = restMs * (0.5 + this.#environment.random() / 2);
    known.restsUntilMs = Math.max(known.restsUntilMs, now + askedMs(error) + spreadMs);
  }

  /**
   * Asks an address that is not proven who it is. It gets no token for that.
   * @returns the milliseconds that this took
   * @throws RegistryError `service_unavailable` unless it is still the same member of the same cluster
   */
  async prove(known: KnownMember, { timeoutMs, signal }: CallOptions): Promise<number> {
    const sentAtMs = this.#environment.monotonicMs();
    const status = await introductionOf(known.member, { timeoutMs, signal }).catch((error: Error) => {
      throw new RegistryError('service_unavailable', error.message);
    });
    if (this.#isForeign(known, status)) {
      throw new RegistryError('service_unavailable', `${known.address} is no longer a member of this cluster.`);
    }
    known.isProven = true;
    return Math.round(this.#environment.monotonicMs() - sentAtMs);
  }

  #isForeign(known: KnownMember, { cluster_identity, node }: Introduction): boolean {
    return !known.isGiven && (cluster_identity !== this.#identity || node !== known.node);
  }

  /** Asks a member that failed whether it works again. Calls do not wait for that. */
  async #check(known: KnownMember): Promise<void> {
    if (known.isChecked || this.restMs(known) > 0) return;
    known.isChecked = true;
    const sentAtMs = this.#environment.monotonicMs();
    try {
      const asking = known.isGiven
        ? this.#statusOf(known)
        : introductionOf(known.member, { timeoutMs: checkTimeoutMs });
      if (this.#isForeign(known, await asking)) return this.#remove(known);
      // It can know the leader although it cannot reach it. Then each call would wait in vain.
      const { status } = await known.member.health(await this.#options());
      if (status === 'healthy') this.worked(known);
      else this.failed(known, sentAtMs);
    } catch (error) {
      // A gateway that does not serve `/v1/cluster` may serve everything else.
      if (known.isGiven && isRejection(error)) this.worked(known);
      else this.failed(known, sentAtMs);
    } finally {
      known.isChecked = false;
    }
  }

  /** Finds the other members of the cluster in the background, unless it did so recently. Never fails. */
  async discover(through: KnownMember): Promise<void> {
    const now = this.#environment.monotonicMs();
    if (this.#discoverEveryMs === null || now < this.#discoverAtMs) return;
    this.#discoverAtMs = now + this.#discoverEveryMs;
    try {
      await this.#discover(through);
    } catch (error) {
      if (!isRejection(error)) this.#discoverAtMs = now + discoveryRetryMs;
    }
  }

  async #statusOf(known: KnownMember): Promise<ClusterStatus> {
    if (known.isGiven) return known.member.status(await this.#options());
    const expected = { node: known.node, cluster_identity: this.#identity };
    return statusOfFound(known.member, expected, checkTimeoutMs, () => this.#token(checkTimeoutMs));
  }

  async #options(): Promise<CallOptions> {
    return { timeoutMs: checkTimeoutMs, authToken: await this.#token(checkTimeoutMs) };
  }

  async #discover(through: KnownMember): Promise<void> {
    const status = await this.#statusOf(through);
    // Only a given address can lead to another cluster.
    if (this.#isForeign(through, status)) return this.failed(through, this.#environment.monotonicMs());
    const { cluster_identity: identity, node, members } = status;
    if (identity === null || this.#isClosed) return;
    if (this.#identity !== null && this.#identity !== identity) this.clusterChanges++;
    this.#identity = identity;
    through.node = node;
    await Promise.all(this.#members.map((known) => this.#name(known)));
    for (const known of this.#members) {
      // A member that restarted can have another address. The cluster knows none for one that is away.
      const isListed = members.some(
        (member) => member.id === known.node && ['', known.address].includes(this.#transport.addressOf(member)),
      );
      if (!known.isGiven && !isListed) this.#remove(known);
    }
    // Members in containers advertise `localhost`. On another machine this is a different program, which could copy the
    // public identity of the cluster and collect tokens.
    const isElsewhere = (address: string) =>
      this.#transport.isLocal(address) && !this.#transport.isLocal(through.address);
    await Promise.all(
      members.map(async (member) => {
        const address = this.#transport.addressOf(member);
        const isKnown = this.#members.some(
          (known) => known.address === address || (known.node === member.id && known.failures === 0),
        );
        const isSafe = !isElsewhere(address) && this.#transport.isAsSafe(through.address, address);
        if (address !== '' && !isKnown && isSafe) await this.#tryAddress(address, member.id, identity);
      }),
    );
    const others = members.filter(({ id }) => id !== node);
    if (this.#members.length === 1 && others.some((member) => isElsewhere(this.#transport.addressOf(member)))) {
      const advice = 'Name all members in MANIFEST_URL (gRPC: MANIFEST_ENDPOINTS).';
      warnFirst(
        `Only ${through.address} is used: the other members give localhost as their address. ${advice}`,
        'ManifestSettingsWarning',
      );
    }
  }

  /** Learns which member a given address belongs to. */
  async #name(known: KnownMember): Promise<void> {
    if (known.node !== null || known.failures > 0) return;
    try {
      known.node = (await this.#statusOf(known)).node;
    } catch {
      // It is asked again with the next discovery.
    }
  }

  /** Members often advertise an address such as `localhost`, which can be another registry here. */
  async #tryAddress(address: string, node: string, identity: string): Promise<void> {
    const member = this.#transport.connect(address);
    try {
      const status = await introductionOf(member, { timeoutMs: checkTimeoutMs });
      if (status.cluster_identity === identity && status.node === node && !this.#isClosed) {
        return this.#add(address, member, false, node);
      }
    } catch {
      // Not reachable from here.
    }
    member.close();
  }

  #add(address: string, member: Member, isGiven: boolean, node: string | null): void {
    const known = {
      address,
      member,
      isGiven,
      node,
      isProven: true,
      failures: 0,
      hasRejected: false,
      failedAtMs: 0,
      restsUntilMs: 0,
      isChecked: false,
    };
    const position = Math.floor(this.#environment.random() * (this.#members.length + 1));
    this.#members = this.#members.toSpliced(position, 0, known);
  }

  #remove(known: KnownMember): void {
    this.#members = this.#members.filter((other) => other !== known);
    known.member.close();
  }

  close(): void {
    this.#isClosed = true;
    for (const { member } of this.#members) member.close();
  }
}

function soonestOf(members: readonly KnownMember[]): KnownMember {
  return members.reduce((best, known) => (known.restsUntilMs < best.restsUntilMs ? known : best));
}

/** Milliseconds that the error asks to wait before the next request. */
export function askedMs(error?: RegistryError): number {
  return Math.min(longestAskedMs, (error?.retryAfterSeconds ?? 0) * 1_000);
}

/** Whether a server responded, although not with the cluster's status. */
function isRejection(error: unknown): boolean {
  return error instanceof RegistryError && !error.retryable;
}
