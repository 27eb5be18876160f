import { isLoopback } from '../../base/loopback.ts';
import type { CheckOrigin } from '../../model/checks/checks.ts';
import { endpointOf } from '../../model/endpoints.ts';
import type { NodeId } from '../../raft/types.ts';

/** A member that is up to date, by its own report. */
export interface WorkingMember {
  readonly id: NodeId;
  readonly drained: boolean;
}

/**
 * Which member probes which instance (rendezvous hashing). Each member decides by the reports that it hears. Where members hear
 * different ones, an instance can have two probers, but not none: the first in its order that works sees no other before it.
 */
export class Probers {
  /** Equal for equal members. */
  readonly key: string;
  readonly #self: NodeId;
  readonly #working: readonly NodeId[];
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

  /** Whether this member is in charge. It may be unable to probe, and then reports that nobody has a result. */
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

  /** The others that can confirm a failure. */
  confirmersOf(origin: CheckOrigin): readonly NodeId[] {
    return this.#onlyMemberFor(origin) === undefined ? this.#working.filter((id) => id !== this.#self) : [];
  }

  /** Whether a failure counts without a second member. @param members of the cluster, whether they work or not */
  isAlone(origin: CheckOrigin, members: number): boolean {
    return members === 1 || this.#onlyMemberFor(origin) !== undefined;
  }

  #onlyMemberFor({ member }: CheckOrigin): NodeId | undefined {
    return this.#isOnOneMachine ? undefined : member;
  }
}

/** Whether all members are. Then the loopback of one is that of all. */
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
