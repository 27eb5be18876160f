import { generationOf, isMember, memberIds } from '../../consensus/raft/membership.ts';
import type { Founder, JoinedMember, Membership, NodeId } from '../../consensus/raft/types.ts';

interface KnownMembership {
  readonly appliedIndex: number;
  readonly membership: Membership;
}

/** Who belongs to this member's cluster, and with which data directories: the founders, and those who joined later. */
export class KnownMembers {
  readonly #self: NodeId;
  #founders: readonly Founder[] = [];
  #incarnations: ReadonlyMap<NodeId, string> = new Map();
  /** Data directories that, according to a peer, have replaced the directories in this member's log. */
  #successors: readonly JoinedMember[] = [];
  /** The membership according to this member's own log. */
  #own: KnownMembership | null = null;
  /** The newest membership that a peer has reported. It can name members that joined while this member was offline. */
  #told: KnownMembership | null = null;
  /** `#own` and `#told`, without nulls. This list and `#isAlone` are cached, because every message needs them. */
  #known: readonly KnownMembership[] = [];
  #isAlone = false;

  constructor(self: NodeId, founders: readonly Founder[]) {
    this.#self = self;
    this.found(founders);
  }

  /** The stored founders; empty in a new data directory. */
  get founders(): readonly Founder[] {
    return this.#founders;
  }

  /** The membership according to this member's own log. */
  get own(): KnownMembership | null {
    return this.#own;
  }

  get latest(): Membership | null {
    return (this.#told ?? this.#own)?.membership ?? null;
  }

  get ids(): readonly NodeId[] {
    return this.#known.flatMap(({ membership }) => memberIds(membership));
  }

  /** All members that ever joined, including those that left. If a member occurs twice, the later element is newer. */
  get joined(): readonly JoinedMember[] {
    return this.#known.flatMap(({ membership }) => membership.joined);
  }

  /**
   * Whether this member's log shows no other members. The data directory may still be a copy from before others joined.
   */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** Whether the cluster ever had others, as far as this member's log says. */
  get hadOthers(): boolean {
    return this.#founders.length > 1 || (this.#own?.membership.joined ?? []).length > 0;
  }

  /**
   * Whether a peer knows a newer membership with several members. Then this data directory is an old copy, or this
   * member has not applied its whole log yet.
   */
  get hasMissedOthers(): boolean {
    return this.#told !== null && memberIds(this.#told.membership).length > 1;
  }

  has(id: NodeId): boolean {
    return this.#incarnations.has(id);
  }

  hasDirectory(id: NodeId, incarnation: string): boolean {
    if (this.#incarnations.get(id) === incarnation) return true;
    // A successor is accepted too: it may be the leader, and only the leader can send the entry that adds it.
    return this.#successors.some((member) => member.id === id && member.incarnation === incarnation);
  }

  /**
   * Whether a member was removed. This is true only once this member's own log shows it. A peer's report can only add
   * members, so that one faulty peer cannot exclude the others.
   */
  hasLeft(id: NodeId): boolean {
    const known = this.#known;
    return this.has(id) && known.length > 0 && !known.some(({ membership }) => isMember(membership, id));
  }

  found(founders: readonly Founder[]): void {
    this.#founders = founders;
    this.#changed();
  }

  /** Records the membership that this member's log has after the entry at `appliedIndex`. */
  applied(appliedIndex: number, membership: Membership): void {
    this.#own = { appliedIndex, membership };
    if (this.#told && !isLater(this.#told, this.#own)) this.#told = null;
    this.#changed();
  }

  /** Records the membership that a peer of the same cluster has reported, if it is newer. */
  told(appliedIndex: number, membership: Membership): void {
    const told = { appliedIndex, membership };
    if (!isLater(told, this.#told ?? this.#own)) return;
    this.#told = told;
    this.#changed();
  }

  #changed(): void {
    this.#known = [this.#own, this.#told].flatMap((known) => known ?? []);
    const ids = this.#own ? memberIds(this.#own.membership) : this.#founders.map(({ id }) => id);
    this.#isAlone = ids.every((id) => id === this.#self);
    const told = this.#told?.membership.joined ?? [];
    // Later elements override earlier ones in the map, so this member's own log has priority.
    const members = [...told, ...this.#founders, ...(this.#own?.membership.joined ?? [])];
    this.#incarnations = new Map(members.map(({ id, incarnation }) => [id, incarnation]));
    const own = this.#own?.membership;
    this.#successors = told.filter(({ id, generation = 0 }) => generation > (own ? generationOf(own, id) : 0));
  }
}

/**
 * Whether a membership is newer than `other`. The index alone cannot tell: an old copy of a data directory may have
 * continued alone, and have more entries than its cluster.
 */
function isLater({ appliedIndex, membership }: KnownMembership, other: KnownMembership | null): boolean {
  const isUnknown = (member: JoinedMember) => !other?.membership.joined.some(({ id }) => id === member.id);
  return appliedIndex > (other?.appliedIndex ?? 0) || membership.joined.some(isUnknown);
}

/** The latest data directory of everybody who ever was a member. */
export function directoriesOf(founders: readonly Founder[], membership: Membership | null): readonly Founder[] {
  const joined = membership?.joined ?? [];
  if (joined.length === 0) return founders;
  return [...founders.filter((founder) => !joined.some(({ id }) => id === founder.id)), ...joined];
}

/**
 * Omits the addresses that were copied from the leader's `--peers` for members in this member's own `--peers`. Each
 * member may need a different address for the same peer.
 */
export function unlessInPeers(
  joined: readonly JoinedMember[],
  isInPeers: (id: NodeId) => boolean,
): readonly JoinedMember[] {
  return joined.filter(({ id, isConfigured }) => !(isConfigured && isInPeers(id)));
}

export function isSameDirectory(one: Founder, other: Founder | undefined): boolean {
  return one.id === other?.id && one.incarnation === other.incarnation;
}

/** Both lists must be sorted by id. */
export function areSameFounders(some: readonly Founder[], others: readonly Founder[]): boolean {
  return some.length === others.length && some.every((one, position) => isSameDirectory(one, others[position]));
}
