import { invariant } from './assert.ts';
import type { JoinedMember, LearnerRole, Membership, NextMembership, NodeId } from './types.ts';

const learnerRoles = new Set<LearnerRole | undefined>([undefined, 'standby', 'replica', 'returning']);

/**
 * Builds the membership of a new cluster.
 * @throws InvariantError if the list is empty, or a name is empty or repeated
 */
export function initialMembership(voters: readonly NodeId[]): Membership {
  return checked({ voters: [...voters].sort(), votersOutgoing: [], learners: [], learnersNext: [], joined: [] });
}

/** Returns the first membership of a change. If the voters change, it is a joint membership, which `completed` ends. */
export function changed({ voters: current }: Membership, { voters, learners, joined }: NextMembership): Membership {
  const isSame = current.length === voters.length && current.every((id) => voters.includes(id));
  const votersOutgoing = isSame ? [] : current;
  const isOutgoing = (id: NodeId) => votersOutgoing.includes(id);
  return checked({
    voters: [...voters].sort(),
    votersOutgoing,
    learners: learners.filter((id) => !isOutgoing(id)).sort(),
    learnersNext: learners.filter(isOutgoing).sort(),
    joined,
  });
}

export function isJoint({ votersOutgoing }: Membership): boolean {
  return votersOutgoing.length > 0;
}

/** Returns the final membership that follows a joint membership. */
export function completed({ voters, learners, learnersNext, joined }: Membership): Membership {
  return checked({
    voters,
    votersOutgoing: [],
    learners: [...learners, ...learnersNext].sort(),
    learnersNext: [],
    joined,
  });
}

/** Whether `id` votes, in either half of a joint membership. */
export function isVoter(membership: Membership, id: NodeId): boolean {
  return membership.voters.includes(id) || membership.votersOutgoing.includes(id);
}

/** Whether `id` is a voter or a learner. This is called for every message, so it allocates no array. */
export function isMember(membership: Membership, id: NodeId): boolean {
  return isVoter(membership, id) || membership.learners.includes(id);
}

/** Returns the ids of all voters and learners, sorted and without duplicates. */
export function memberIds(membership: Membership): readonly NodeId[] {
  let ids = knownIds.get(membership);
  if (!ids) {
    ids = [...new Set([...membership.voters, ...membership.votersOutgoing, ...membership.learners])].sort();
    knownIds.set(membership, ids);
  }
  return ids;
}

/** Caches the results of `memberIds`: memberships are immutable, and most messages need the list. */
const knownIds = new WeakMap<Membership, readonly NodeId[]>();

export function learnerRoleOf({ joined }: Membership, id: NodeId): LearnerRole | undefined {
  return joined.find((member) => member.id === id)?.role;
}

/**
 * Returns how often the member's data directory was replaced. Two generations of the same name count as different
 * members: they share no vote, log or acknowledgement.
 */
export function generationOf({ joined }: Membership, id: NodeId): number {
  return joined.find((member) => member.id === id)?.generation ?? 0;
}

/** Encodes the payload of a `membership` entry as JSON in UTF-8. Equal values give equal bytes. */
export function encodeMembership(membership: Membership): Uint8Array {
  const { voters, votersOutgoing, learners, learnersNext } = checked(membership);
  const joined = joinedMembers(membership.joined);
  return new TextEncoder().encode(JSON.stringify({ voters, votersOutgoing, learners, learnersNext, joined }));
}

/** @throws InvariantError or SyntaxError if `data` is not a valid membership, which means that the log is corrupt */
export function decodeMembership(data: Uint8Array): Membership {
  const value: unknown = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(data));
  invariant(typeof value === 'object' && value !== null, 'a membership entry must hold an object');
  const fields = new Map(Object.entries(value));
  return checked({
    voters: nodeIds(fields, 'voters'),
    votersOutgoing: nodeIds(fields, 'votersOutgoing'),
    learners: nodeIds(fields, 'learners'),
    learnersNext: nodeIds(fields, 'learnersNext'),
    joined: joinedMembers(fields.get('joined')),
  });
}

/** Whether the payload of a `membership` entry decodes to a valid membership. */
export function holdsMembership(data: Uint8Array): boolean {
  return isAccepted(() => decodeMembership(data));
}

export function isValidMembership(membership: Membership): boolean {
  return isAccepted(() => checked(membership));
}

function isAccepted(check: () => void): boolean {
  try {
    check();
    return true;
  } catch {
    return false;
  }
}

function nodeIds(fields: ReadonlyMap<string, unknown>, field: string): readonly NodeId[] {
  const value = fields.get(field);
  invariant(Array.isArray(value), `membership.${field} must be a list of names`);
  return value.map((id: unknown) => {
    invariant(typeof id === 'string', `membership.${field} must hold names only`);
    return id;
  });
}

function joinedMembers(value: unknown): readonly JoinedMember[] {
  invariant(Array.isArray(value), 'membership.joined must be a list of members');
  return value.map((member: Partial<JoinedMember> | null) => {
    const { id, incarnation, address, role, generation, isConfigured } = member ?? {};
    const isText = typeof id === 'string' && typeof incarnation === 'string' && typeof address === 'string';
    invariant(isText, 'membership.joined must hold names, incarnations and addresses');
    return {
      id,
      incarnation,
      address,
      ...(role ? { role } : {}),
      ...(generation ? { generation } : {}),
      ...(isConfigured ? { isConfigured: true } : {}),
    };
  });
}

function checked(membership: Membership): Membership {
  const { voters, votersOutgoing, learners, learnersNext, joined } = membership;
  invariant(voters.length > 0, 'membership.voters must name at least one voter');
  for (const [field, ids] of Object.entries({
    voters,
    votersOutgoing,
    learners,
    learnersNext,
    joined: joined.map(({ id }) => id),
  })) {
    invariant(!ids.includes(''), `membership.${field} must not hold an empty name`);
    invariant(new Set(ids).size === ids.length, `membership.${field} names a member twice`);
  }
  for (const { role, generation = 0 } of joined) {
    invariant(learnerRoles.has(role), 'membership.joined must hold known roles');
    invariant(
      Number.isSafeInteger(generation) && generation >= 0,
      'membership.joined must hold generations that are non-negative integers',
    );
  }
  // A member that is both learner and voter would count towards quorums, which a learner must never do.
  invariant(
    !learners.some((id) => isVoter(membership, id)),
    'membership.learners must not name a voter: let it wait in learnersNext',
  );
  invariant(
    learnersNext.every((id) => votersOutgoing.includes(id)),
    'membership.learnersNext must name outgoing voters only',
  );
  return membership;
}

/**
 * Records which membership was in force at which log index. Its only sources are the snapshot and applied entries, so a
 * restart cannot bring back an older membership (membership persistence).
 */
export class MembershipHistory {
  /**
   * The changes in ascending order of index. The list is never empty: its first element covers the oldest kept
   * snapshot.
   */
  #changes: readonly { readonly index: number; readonly membership: Membership }[];
  /** The membership of the last change. It is cached because every message needs it. */
  #current: Membership;

  constructor(snapshotIndex: number, membership: Membership) {
    this.#changes = [{ index: snapshotIndex, membership }];
    this.#current = membership;
  }

  get current(): Membership {
    return this.#current;
  }

  at(index: number): Membership {
    return this.#lookup(index);
  }

  /** Replaces the initial membership. This is allowed only before the first change. */
  begin(membership: Membership): void {
    const [first, second] = this.#changes;
    invariant(first !== undefined && second === undefined, 'the initial membership cannot be replaced after a change');
    this.#changes = [{ index: first.index, membership }];
    this.#current = membership;
  }

  changed(index: number, membership: Membership): void {
    const last = this.#changes.at(-1);
    invariant(last !== undefined && index > last.index, () => `membership entry ${index} was applied out of order`);
    this.#changes = [...this.#changes, { index, membership }];
    this.#current = membership;
  }

  /** Drops the memberships that were no longer in force at `index`. No later snapshot needs them. */
  forgetBefore(index: number): void {
    const first = this.#changes.findLastIndex((change) => change.index <= index);
    if (first > 0) this.#changes = this.#changes.slice(first);
  }

  #lookup(index: number): Membership {
    const change = this.#changes.findLast((candidate) => candidate.index <= index);
    invariant(change !== undefined, () => `the membership at index ${index} is older than the oldest kept snapshot`);
    return change.membership;
  }
}
