import type { MessageBody } from '../messages.ts';
import type { NodeId, RaftConfig, ReadIndexRequest, ReadIndexResponse, ReadState } from '../types.ts';
import type { Leader } from './leader.ts';
import { FollowerReads, type ReadRequest } from './reads.ts';

export interface ReadRouterHost {
  /** Returns `null` unless this member leads. */
  leader(): Leader | null;
  leaderId(): NodeId | null;
  send(to: NodeId, body: MessageBody): void;
}

/** Routes each ReadIndex request to the leader, which may be this member, and collects the results. */
export class ReadRouter {
  readonly #host: ReadRouterHost;
  readonly #electionTicks: number;
  readonly #followerReads: FollowerReads;
  #readStates: ReadState[] = [];

  constructor(host: ReadRouterHost, config: RaftConfig) {
    this.#host = host;
    this.#electionTicks = config.electionTicks;
    this.#followerReads = new FollowerReads(config.randomInteger);
  }

  get hasReadStates(): boolean {
    return this.#readStates.length > 0;
  }

  takeReadStates(): readonly ReadState[] {
    const readStates = this.#readStates;
    this.#readStates = [];
    return readStates;
  }

  readIndex(context: number, nowTick: number): void {
    const leader = this.#host.leader();
    if (leader) leader.requestRead({ from: null, context });
    else if (this.#host.leaderId() === null) this.#readStates.push({ context, index: null });
    else this.#askLeader(this.#followerReads.add(context, nowTick));
  }

  /** Resends the latest read request if the leader has not responded for an election timeout. */
  repeat(nowTick: number): void {
    const unanswered = this.#followerReads.repeat(nowTick, this.#electionTicks);
    if (unanswered !== null) this.#askLeader(unanswered);
  }

  /**
   * Fails all pending reads, so that a late response of the old leader cannot count as a response of the new leader.
   */
  leaderChanged(): void {
    this.#readStates.push(...this.#followerReads.fail());
  }

  #askLeader(context: number): void {
    const leaderId = this.#host.leaderId();
    if (leaderId !== null) this.#host.send(leaderId, { type: 'read-index-request', context });
  }

  requested({ from, context }: ReadIndexRequest): void {
    const leader = this.#host.leader();
    if (leader) leader.requestRead({ from, context });
    else this.answer({ from, context }, null);
  }

  answered({ context, index }: ReadIndexResponse): void {
    this.#readStates.push(...this.#followerReads.answered(context, index));
  }

  answer({ from, context }: ReadRequest, index: number | null): void {
    if (from === null) this.#readStates.push({ context, index });
    else this.#host.send(from, { type: 'read-index-response', context, index });
  }
}
