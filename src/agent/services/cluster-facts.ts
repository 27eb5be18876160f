import type { Facilities } from '../../client/calls/facilities.ts';
import type { MemberCalls } from './member-calls.ts';

interface MemberSelf {
  readonly Config?: { readonly Datacenter?: string };
  readonly Stats?: { readonly consul?: { readonly leader_addr?: string } };
}

/** All callers of `agent/self` within this time share one request to a member. */
const freshMs = 1_000;

/** What `agent/self` says about the cluster. */
export class ClusterFacts {
  /** The name stays known while no member responds. */
  datacenter: string | null = null;
  /** It is empty while no member responds. */
  leaderAddress = '';
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  #asking = Promise.resolve();
  #freshUntilMs = Number.NEGATIVE_INFINITY;

  constructor(members: MemberCalls, facilities: Facilities) {
    this.#members = members;
    this.#facilities = facilities;
  }

  refresh(): Promise<void> {
    if (this.#facilities.monotonicMs() >= this.#freshUntilMs) this.#asking = this.#ask();
    return this.#asking;
  }

  async #ask(): Promise<void> {
    this.#freshUntilMs = Number.POSITIVE_INFINITY;
    const { Config, Stats } = await this.#members
      .forCaller((signal) => this.#members.send<MemberSelf>({ method: 'GET', path: '/v1/agent/self', signal }))
      .catch((): MemberSelf => ({}));
    this.datacenter = Config?.Datacenter ?? this.datacenter;
    this.leaderAddress = Stats?.consul?.leader_addr ?? '';
    this.#freshUntilMs = this.#facilities.monotonicMs() + freshMs;
  }
}
