import { invariant } from './assert.ts';
import type { JoinedMember, LearnerRole, Membership, NextMembership, NodeId } from './types.ts';

const learnerRoles = new Set<LearnerRole | undefined>([undefined, 'standby', 'replica', 'returning']);

/** The membership of a new cluster. @throws InvariantError when a name is empty or stands twice, or nobody is named */
export function initialMembership(voters: readonly NodeId[]): Membership {
  return checked({ voters: [...voters].sort(), votersOutgoing: [], learners: [], learnersNext: [], joined: [] });
}

/** The membership that a change to `next` begins with. Other voters make it a joint one, which `completed` ends. */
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

/** What a joint membership ends in. */
export function completed({ voters, learners, learnersNext, joined }: Membership): Membership {
  return checked({
    voters,
    votersOutgoing: [],
    learners: [...learners, ...learnersNext].sort(),
    learnersNext: [],
    joined,
  });
}

/** True when `id` has a say in decisions, in either half of a joint membership. */
export function isVoter(membership: Membership, id: NodeId): boolean {
  return membership.voters.includes(id) || membership.votersOutgoing.includes(id);
}

/** True when `id` receives the log. Asked with every message, so it makes no list. */
export function isMember(membership: Membership, id: NodeId): boolean {
  return isVoter(membership, id) || membership.learners.includes(id);
}

/** Everyone who receives the log, sorted, each once. */
export function memberIds(membership: Membership): readonly NodeId[] {
  let ids = knownIds.get(membership);
  if (!ids) {
    ids = [...new Set([...membership.voters, ...membership.votersOutgoing, ...membership.learners])].sort();
    knownIds.set(membership, ids);
  }
  return ids;
}

/** Memberships never change, and their members are needed for most messages. */
const knownIds = new WeakMap<Membership, readonly NodeId[]>();

export function learnerRoleOf({ joined }: Membership, id: NodeId): LearnerRole | undefined {
  return joined.find((member) => member.id === id)?.role;
}

/** Members with the same name and different generations have nothing in common: no vote, no log and no acknowledgement. */
export function generationOf({ joined }: Membership, id: NodeId): number {
  return joined.find((member) => member.id === id)?.generation ?? 0;
}

/** The payload of a `membership` entry: JSON in UTF-8, with the same bytes for the same value. */
export function encodeMembership(membership: Membership): Uint8Array {
  const { voters, votersOutgoing, learners, learnersNext } = checked(membership);
  const joined = joinedMembers(membership.joined);
  return new TextEncoder().encode(JSON.stringify({ voters, votersOutgoing, learners, learnersNext, joined }));
}

/** @throws InvariantError or SyntaxError when `data` is no membership: the log itself is then not to be trusted */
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

/** Whether an entry of a membership can be applied. */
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
    invariant(Number.isSafeInteger(generation) && generation >= 0, 'membership.joined must count generations');
  }
  // A learner that still voted in either half would be counted for something it must not decide.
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
 * Which membership was in force at which index. It comes from the snapshot and from applied entries and from nothing
 * else, so that a restart cannot bring an older one back (membership persistence).
 */
export class MembershipHistory {
  /** Never empty; indexes ascend. The first covers everything from the oldest kept snapshot on. */
  #changes: readonly { readonly index: number; readonly membership: Membership }[];
  /** The last of them: whoever counts members asks for it, which is with every message. */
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

  /** Replaces the first membership, before any other. */
  begin(membership: Membership): void {
    const [first, second] = this.#changes;
    invariant(first !== undefined && second === undefined, 'a log can begin only once');
    this.#changes = [{ index: first.index, membership }];
    this.#current = membership;
  }

  changed(index: number, membership: Membership): void {
    const last = this.#changes.at(-1);
    invariant(last !== undefined && index > last.index, () => `membership entry ${index} was applied out of order`);
    this.#changes = [...this.#changes, { index, membership }];
    this.#current = membership;
  }

  /** Forgets what no snapshot at or after `index` can ask for. */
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
