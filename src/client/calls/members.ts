import { backoffMs, jittered } from '../../shared/base/backoff.ts';
import type { CallOptions, ClusterStatus } from '../../shared/model/service.ts';
import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { Facilities } from './facilities.ts';
import { introductionOf, type MemberIntroduction, statusOfFound } from './introduction.ts';
import type { ClientTransport, Reachable, RemoteMember } from './member.ts';
import { warnFirst } from './warnings.ts';

/** A member that failed is avoided for `firstRestMs`. The time doubles with each failure, up to `maxRestMs`. */
const firstRestMs = 100;
const maxRestMs = 5_000;

/** The client follows the `Retry-After` of a member or a proxy for at most this long. */
const maxAskedMs = 60_000;

const checkTimeoutMs = 2_000;

/** A discovery that got no response is repeated after this time. */
const discoveryRetryMs = 1_000;

/**
 * This long after a member has failed, the client reads the list of members again: the member may have a new address.
 */
const searchAfterMs = 3_000;

/**
 * How long the client assumes an outage after a deregistration has failed. Most supervisors kill a program that takes
 * longer to stop.
 */
const outageMs = 30_000;

/** A member as one client sees it. */
export interface KnownMember<M extends Reachable = RemoteMember> {
  readonly address: string;
  readonly member: M;
  /** Whether the user named this address. The other addresses were discovered through a member. */
  readonly isGiven: boolean;
  /** The member's name in the cluster; `null` if unknown. */
  node: string | null;
  /**
   * This is false for a discovered address after a failure, because another registry may have the address now. See
   * `prove`.
   */
  isProven: boolean;
  /** Failures in a row. */
  failures: number;
  /**
   * Whether its last failure was a rejection, such as 401 or 503. The member then runs, and may accept other requests.
   */
  hasRejected: boolean;
  failedAtMs: number;
  restsUntilMs: number;
  isChecked: boolean;
}

/** The members that a client has discovered, in a form that it can save. */
export interface FoundMembers {
  /** The identity of their cluster. */
  readonly identity: string;
  readonly members: readonly { readonly address: string; readonly node: string }[];
}

/**
 * The members that a client knows, in a random order. The client uses the first member that works. So clients spread
 * over all members, and each client returns to its first member after an outage.
 */
export class Members<M extends Reachable = RemoteMember> {
  readonly #transport: ClientTransport<M>;
  readonly #facilities: Facilities;
  readonly #discoverEveryMs: number | null;
  readonly #token: (limitMs: number) => Promise<string | undefined>;
  #members: readonly KnownMember<M>[] = [];
  #discoverAtMs = 0;
  /** The identity of the cluster that the given addresses belong to. */
  #identity: string | null = null;
  /** How often the given addresses led to another cluster, as after a restore. */
  clusterChanges = 0;
  /** The environment that the client has at any address, by its own setting. */
  ownEnvironment: string | undefined;
  #isClosed = false;
  #outageEndsAtMs = Number.NEGATIVE_INFINITY;

  /**
   * @param discoverEveryMs the time between two reads of the cluster's list of members. `null` turns discovery off
   * @param token returns the token for status requests. A given address may be a gateway that requires it for every
   *   request
   * @throws RegistryError `invalid_parameter` for an address that the protocol cannot use
   */
  constructor(
    transport: ClientTransport<M>,
    addresses: readonly string[],
    discoverEveryMs: number | null,
    token: (limitMs: number) => Promise<string | undefined>,
    facilities: Facilities,
  ) {
    this.#transport = transport;
    this.#facilities = facilities;
    this.#discoverEveryMs = discoverEveryMs;
    this.#token = token;
    for (const address of new Set(addresses)) this.#add(address, transport.connect(address), true, null);
    if (this.#members.length === 0) {
      throw invalidParameter('members', 'Name at least one member of the registry.');
    }
  }

  get count(): number {
    return this.#members.length;
  }

  get all(): readonly KnownMember<M>[] {
    return this.#members;
  }

  /** It is `null` until the cluster's identity is known. */
  get found(): FoundMembers | null {
    const members = this.#members.flatMap(({ address, node, isGiven }) => (isGiven || !node ? [] : { address, node }));
    return this.#identity === null ? null : { identity: this.#identity, members };
  }

  /** Adds the members that an earlier process has found. Each must prove itself before it gets a request. */
  restore({ identity, members }: FoundMembers): void {
    this.#identity = identity;
    for (const { address, node } of members) this.#add(address, this.#transport.connect(address), false, node);
    for (const known of this.#members) known.isProven = known.isGiven;
  }

  /** The members whose last attempt did not fail. */
  get working(): readonly KnownMember<M>[] {
    return this.#members.filter(({ failures }) => failures === 0);
  }

  /**
   * Returns the first member that works. If no member works, it returns the member whose pause ends first.
   * @param asked the addresses that this call has tried. They come last, because a member can pass its background check
   *   and still fail this call again
   */
  choose(asked?: Pick<ReadonlySet<string>, 'has'>): KnownMember<M> {
    const working = this.working.find(({ address }) => !asked?.has(address)) ?? this.working[0];
    if (working) {
      for (const known of this.#members) if (known.failures > 0) void this.#check(known);
      return working;
    }
    // If no member has responded, the call tries the members that it has not asked yet. Otherwise a member that has
    // rejected a request is the better chance, although the call has asked it before.
    const isSilent = this.#members.every(({ hasRejected }) => !hasRejected);
    const unasked = this.#members.filter(({ address }) => !asked?.has(address));
    return soonestOf(isSilent && unasked.length > 0 ? unasked : this.#members);
  }

  /**
   * Chooses the member for the first attempt of a call. If no member works, a member that rejected a request comes
   * before members that did not respond. Otherwise a rejected watch, or a rejected request of another client of a
   * gateway, would send all heartbeats to a member that is down.
   */
  chooseFirst(): KnownMember<M> {
    const responding = this.#members.filter(({ hasRejected }) => hasRejected);
    if (responding.length === 0 || this.working.length > 0) return this.choose();
    for (const known of this.#members) if (!known.hasRejected) void this.#check(known);
    return soonestOf(responding);
  }

  /** Returns how long the client should still avoid this member. */
  restMs({ failures, restsUntilMs }: KnownMember<M>): number {
    return failures === 0 ? 0 : Math.max(0, restsUntilMs - this.#facilities.monotonicMs());
  }

  worked(known: KnownMember<M>): void {
    known.failures = 0;
    known.restsUntilMs = 0;
    this.#outageEndsAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Whether a deregistration has recently reached no member, and no member has responded since. */
  get isOutage(): boolean {
    return this.#facilities.monotonicMs() < this.#outageEndsAtMs;
  }

  /**
   * Further failures do not extend an outage. Attempts are short during it, and a distant member may never respond in
   * time.
   */
  noteOutage(): void {
    if (!this.isOutage) this.#outageEndsAtMs = this.#facilities.monotonicMs() + outageMs;
  }

  /**
   * Notes a failed attempt, and begins a pause for the member.
   * @param sentAtMs when the attempt began. Many calls that fail together count as one failure
   * @param error its `Retry-After` is added to the pause
   */
  failed(known: KnownMember<M>, sentAtMs: number, error?: RegistryError): void {
    const now = this.#facilities.monotonicMs();
    // After a first failure, all discovered addresses must prove themselves again: idle members may have moved
    // unnoticed.
    for (const each of known.failures === 0 ? this.#members : [known]) each.isProven = each.isGiven;
    known.hasRejected = error?.retryAfterSeconds !== undefined || error?.code === 'unauthorized';
    if (sentAtMs >= known.failedAtMs) {
      known.failedAtMs = now;
      known.failures++;
      this.#discoverAtMs = Math.min(this.#discoverAtMs, now + searchAfterMs);
    }
    const restMs = backoffMs(firstRestMs, maxRestMs, known.failures - 1);
    // The pause is random, so that the clients of a member do not return to it all at once.
    const spreadMs = jittered(restMs, this.#facilities.random());
    known.restsUntilMs = Math.max(known.restsUntilMs, now + askedMs(error) + spreadMs);
  }

  /**
   * Asks a discovered address which member it is, without sending the token.
   * @returns the milliseconds that this took
   * @throws RegistryError `service_unavailable` unless it is still the same member of the same cluster
   */
  async prove(known: KnownMember<M>, { timeoutMs, signal }: CallOptions): Promise<number> {
    const sentAtMs = this.#facilities.monotonicMs();
    const status = await introductionOf(known.member, { timeoutMs, signal }).catch((error: Error) => {
      throw new RegistryError('service_unavailable', error.message);
    });
    if (this.#isForeign(known, status)) {
      throw new RegistryError('service_unavailable', `${known.address} is no longer a member of this cluster.`);
    }
    known.isProven = true;
    return Math.round(this.#facilities.monotonicMs() - sentAtMs);
  }

  #isForeign(known: KnownMember<M>, { cluster_identity, node }: MemberIntroduction): boolean {
    return !known.isGiven && (cluster_identity !== this.#identity || node !== known.node);
  }

  /** Asks a member that failed whether it works again. Calls do not wait for that. */
  async #check(known: KnownMember<M>): Promise<void> {
    if (known.isChecked || this.restMs(known) > 0) return;
    known.isChecked = true;
    const sentAtMs = this.#facilities.monotonicMs();
    try {
      const asking = known.isGiven
        ? this.#statusOf(known)
        : introductionOf(known.member, { timeoutMs: checkTimeoutMs });
      if (this.#isForeign(known, await asking)) return this.#remove(known);
      // A member can name a leader that it cannot reach. Each call would then wait in vain, so its health decides.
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
  async discover(through: KnownMember<M>): Promise<void> {
    const now = this.#facilities.monotonicMs();
    if (this.#discoverEveryMs === null || now < this.#discoverAtMs) return;
    this.#discoverAtMs = now + this.#discoverEveryMs;
    try {
      await this.#discover(through);
    } catch (error) {
      if (!isRejection(error)) this.#discoverAtMs = now + discoveryRetryMs;
    }
  }

  async #statusOf(known: KnownMember<M>): Promise<ClusterStatus> {
    if (known.isGiven) return known.member.status(await this.#options());
    const expected = { node: known.node, cluster_identity: this.#identity };
    return statusOfFound(known.member, expected, checkTimeoutMs, () => this.#token(checkTimeoutMs));
  }

  async #options(): Promise<CallOptions> {
    return { timeoutMs: checkTimeoutMs, authToken: await this.#token(checkTimeoutMs) };
  }

  async #discover(through: KnownMember<M>): Promise<void> {
    const status = await this.#statusOf(through);
    // Only a given address can lead to another cluster.
    if (this.#isForeign(through, status)) return this.failed(through, this.#facilities.monotonicMs());
    const { cluster_identity: identity, node } = status;
    // A host agent outside production gives its environment to this client, which would lose it at a member.
    const needsAgent = 'agent_environment' in status && status.agent_environment !== this.ownEnvironment;
    const members = needsAgent ? [] : status.members;
    if (identity === null || this.#isClosed) return;
    if (this.#identity !== null && this.#identity !== identity) this.clusterChanges++;
    this.#identity = identity;
    through.node = node;
    await Promise.all(this.#members.map((known) => this.#name(known)));
    for (const known of this.#members) {
      // A member that has restarted can have another address. The cluster lists an empty address for a member that is
      // down.
      const isListed = members.some(
        (member) => member.id === known.node && ['', known.address].includes(this.#transport.addressOf(member)),
      );
      // A member without a leader may have been removed long ago, and then does not know the present members.
      if (!known.isGiven && !isListed && status.leader !== null) this.#remove(known);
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
  async #name(known: KnownMember<M>): Promise<void> {
    if (known.node !== null || known.failures > 0) return;
    try {
      known.node = (await this.#statusOf(known)).node;
    } catch {
      // The next discovery asks this address again.
    }
  }

  /**
   * Adds a discovered address if the expected member responds there. An address such as `localhost` can lead to another
   * registry.
   */
  async #tryAddress(address: string, node: string, identity: string): Promise<void> {
    const member = this.#transport.connect(address);
    try {
      const status = await introductionOf(member, { timeoutMs: checkTimeoutMs });
      if (status.cluster_identity === identity && status.node === node && !this.#isClosed) {
        return this.#add(address, member, false, node);
      }
    } catch {
      // This client cannot reach the address.
    }
    member.close();
  }

  #add(address: string, member: M, isGiven: boolean, node: string | null): void {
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
    const position = Math.floor(this.#facilities.random() * (this.#members.length + 1));
    this.#members = this.#members.toSpliced(position, 0, known);
  }

  #remove(known: KnownMember<M>): void {
    this.#members = this.#members.filter((other) => other !== known);
    known.member.close();
  }

  close(): void {
    this.#isClosed = true;
    for (const { member } of this.#members) member.close();
  }
}

function soonestOf<M extends Reachable>(members: readonly KnownMember<M>[]): KnownMember<M> {
  return members.reduce((best, known) => (known.restsUntilMs < best.restsUntilMs ? known : best));
}

/** Returns the wait that the `Retry-After` of an error asks for. */
export function askedMs(error?: RegistryError): number {
  return Math.min(maxAskedMs, (error?.retryAfterSeconds ?? 0) * 1_000);
}

/** Whether a server responded, although not with the cluster's status. */
function isRejection(error: unknown): boolean {
  return error instanceof RegistryError && !error.retryable;
}
