import type { NodeId } from '../../consensus/raft/types.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import type { CheckOrigin } from '../../shared/replicated/checks/checks.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';

/** A member that is up to date, by its own report. */
export interface WorkingMember {
  readonly id: NodeId;
  readonly drained: boolean;
}

/**
 * Decides which member probes which instance, by rendezvous hashing: each instance ranks the members, and the first working member
 * is in charge. Each member decides alone, from the reports that it has received. If members have received different reports,
 * an instance can have two probers. It never has none, because its first working member sees no working member before itself.
 */
export class Probers {
  /** Two objects with the same key share out the instances in the same way. */
  readonly key: string;
  readonly #self: NodeId;
  readonly #working: readonly NodeId[];
  /** The members that get a share. Drained members get none, unless all members are drained. */
  readonly #sharing: readonly { readonly id: NodeId; readonly seed: number }[];
  readonly #isOnOneMachine: boolean;

  constructor(self: NodeId, peerAddress: string, working: readonly WorkingMember[]) {
    this.key = working.map(({ id, drained }) => (drained ? `(${id})` : id)).join();
    this.#self = self;
    this.#working = working.map(({ id }) => id);
    const undrained = working.filter(({ drained }) => !drained);
    this.#sharing = (undrained.length > 0 ? undrained : working).map(({ id }) => ({ id, seed: seedOf(id) }));
    this.#isOnOneMachine = isOnOneMachine(peerAddress);
  }

  /**
   * Returns whether this member is in charge of an instance. If the only member that can reach the instance is down, another
   * member is in charge, so that somebody reports the missing results.
   */
  isOwn(leaseId: number, origin: CheckOrigin): boolean {
    const only = this.#onlyMemberFor(origin);
    if (only !== undefined && this.#working.includes(only)) return only === this.#self;
    let best = { id: '', score: -1 };
    for (const { id, seed } of this.#sharing) {
      const score = mixed(seed ^ leaseId);
      if (score > best.score) best = { id, score };
    }
    return best.id === this.#self;
  }

  canProbe(origin: CheckOrigin): boolean {
    return (this.#onlyMemberFor(origin) ?? this.#self) === this.#self;
  }

  /** Returns the other members that can probe the instance. */
  confirmersOf(origin: CheckOrigin): readonly NodeId[] {
    return this.#onlyMemberFor(origin) === undefined ? this.#working.filter((id) => id !== this.#self) : [];
  }

  /**
   * Returns whether a failure counts without a confirmation, because no second member could ever give one.
   * @param members the number of members in the cluster, whether they work or not
   */
  isAlone(origin: CheckOrigin, members: number): boolean {
    return members === 1 || this.#onlyMemberFor(origin) !== undefined;
  }

  /** Returns the member on whose machine the targets are, if no other member can reach them. */
  #onlyMemberFor({ member }: CheckOrigin): NodeId | undefined {
    return this.#isOnOneMachine ? undefined : member;
  }
}

/** Returns whether all members run on one machine. They must, if they reach this member at a loopback address. */
export function isOnOneMachine(peerAddress: string): boolean {
  return isLoopback(endpointOf(peerAddress)?.host ?? '');
}

function seedOf(id: NodeId): number {
  return [...id].reduce((seed, character) => mixed(seed ^ character.charCodeAt(0)), 0);
}

/** The last step of MurmurHash3: each bit of the input changes half of the output. */
function mixed(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}
