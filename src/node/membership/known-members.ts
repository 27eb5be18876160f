import { generationOf, isMember, memberIds } from '../../raft/membership.ts';
import type { Founder, JoinedMember, Membership, NodeId } from '../../raft/types.ts';

interface KnownMembership {
  readonly appliedIndex: number;
  readonly membership: Membership;
}

/** Who belongs to this member's cluster, and with which data directories: the founders, and those who joined later. */
export class KnownMembers {
  readonly #self: NodeId;
  #founders: readonly Founder[] = [];
  #incarnations: ReadonlyMap<NodeId, string> = new Map();
  /** Data directories that have replaced those in this member's log, as a peer says. */
  #successors: readonly JoinedMember[] = [];
  /** As of this member's log. */
  #own: KnownMembership | null = null;
  /** Of the peer that had applied most. It can name members that joined while this one was away. */
  #told: KnownMembership | null = null;
  /** `#own` and `#told`, as far as there are any. Kept, as is `isAlone`: both are asked for with every message. */
  #known: readonly KnownMembership[] = [];
  #isAlone = false;

  constructor(self: NodeId, founders: readonly Founder[]) {
    this.#self = self;
    this.found(founders);
  }

  /** Empty in a new data directory. */
  get founders(): readonly Founder[] {
    return this.#founders;
  }

  /** As of this member's log. */
  get own(): KnownMembership | null {
    return this.#own;
  }

  get latest(): Membership | null {
    return (this.#told ?? this.#own)?.membership ?? null;
  }

  get ids(): readonly NodeId[] {
    return this.#known.flatMap(({ membership }) => memberIds(membership));
  }

  /** Also those who left. Later entries of the same member count. */
  get joined(): readonly JoinedMember[] {
    return this.#known.flatMap(({ membership }) => membership.joined);
  }

  /** Whether there are no others, as far as this member's log says. Its data directory can still be from before they joined. */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** Whether the cluster ever had others, as far as this member's log says. */
  get hadOthers(): boolean {
    return this.#founders.length > 1 || (this.#own?.membership.joined ?? []).length > 0;
  }

  /**
   * Whether a peer knows later members than this member's log. So this is an old copy of the data directory, or not all is
   * applied.
   */
  get hasMissedOthers(): boolean {
    return this.#told !== null && memberIds(this.#told.membership).length > 1;
  }

  has(id: NodeId): boolean {
    return this.#incarnations.has(id);
  }

  hasDirectory(id: NodeId, incarnation: string): boolean {
    if (this.#incarnations.get(id) === incarnation) return true;
    // One of them may lead, and this member learns of it only from the leader.
    return this.#successors.some((member) => member.id === id && member.incarnation === incarnation);
  }

  /**
   * A member that left counts until this one has applied that. What peers tell can only add members: one faulty peer must not
   * exclude the others.
   */
  hasLeft(id: NodeId): boolean {
    const known = this.#known;
    return this.has(id) && known.length > 0 && !known.some(({ membership }) => isMember(membership, id));
  }

  found(founders: readonly Founder[]): void {
    this.#founders = founders;
    this.#changed();
  }

  /** This member's log says so, after the entry at `appliedIndex`. */
  applied(appliedIndex: number, membership: Membership): void {
    this.#own = { appliedIndex, membership };
    if (this.#told && !isLater(this.#told, this.#own)) this.#told = null;
    this.#changed();
  }

  /** A peer of the same cluster says so. */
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
    // Later ones win.
    const members = [...told, ...this.#founders, ...(this.#own?.membership.joined ?? [])];
    this.#incarnations = new Map(members.map(({ id, incarnation }) => [id, incarnation]));
    const own = this.#own?.membership;
    this.#successors = told.filter(({ id, generation = 0 }) => generation > (own ? generationOf(own, id) : 0));
  }
}

/** The index is not enough: an old copy of a data directory can have continued alone, and have more entries than its cluster. */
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

/** Omits addresses that only come from the leader's `--peers`, if this member has its own: they can differ for each member. */
export function unlessInPeers(
  joined: readonly JoinedMember[],
  isInPeers: (id: NodeId) => boolean,
): readonly JoinedMember[] {
  return joined.filter(({ id, isConfigured }) => !(isConfigured && isInPeers(id)));
}

export function isSameDirectory(one: Founder, other: Founder | undefined): boolean {
  return one.id === other?.id && one.incarnation === other.incarnation;
}

/** Both sorted by id. */
export function areSameFounders(some: readonly Founder[], others: readonly Founder[]): boolean {
  return some.length === others.length && some.every((one, position) => isSameDirectory(one, others[position]));
}
