import type { NodeId } from '../../consensus/raft/types.ts';
import type { PeerMessage } from '../../consensus/transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';
import { isRaised, neededLevelOf } from '../context/running-level.ts';

const electionMessages = new Set<PeerMessage['type']>([
  'pre-vote-request',
  'pre-vote-response',
  'vote-request',
  'vote-response',
]);

/**
 * Knows which peers run a release that is too old for this member. With the votes of such peers, this member could lead
 * their cluster and raise its feature level, which would stop them all.
 */
export class PeerLevels {
  readonly #context: MemberContext;
  readonly #recentMs: number;
  readonly #latest = new Map<NodeId, { readonly isOld: boolean; readonly atMs: number }>();

  /** @param recentMs how long a message proves that its sender is running */
  constructor(context: MemberContext, recentMs: number) {
    this.#context = context;
    this.#recentMs = recentMs;
  }

  /** @param featureLevel the highest level that a peer supports. The first releases send none */
  suffices(featureLevel = 0): boolean {
    return featureLevel >= neededLevelOf(this.#context.settings);
  }

  heard(peer: NodeId, featureLevel: number | undefined): void {
    this.#latest.set(peer, { isOld: !this.suffices(featureLevel), atMs: this.#context.nowMs() });
  }

  isOld(peer: NodeId): boolean {
    return this.#latest.get(peer)?.isOld ?? false;
  }

  /** While the data is not raised, any peer can be old. So a peer must name its level before it takes part in an election. */
  admits(peer: NodeId, type: PeerMessage['type']): boolean {
    if (this.#latest.has(peer)) return !this.isOld(peer);
    return isRaised(this.#context) || !electionMessages.has(type);
  }

  /** The old peers that are running. */
  get old(): readonly NodeId[] {
    const sinceMs = this.#context.nowMs() - this.#recentMs;
    return [...this.#latest].flatMap(([id, { isOld, atMs }]) => (isOld && atMs >= sinceMs ? id : [])).sort();
  }
}
