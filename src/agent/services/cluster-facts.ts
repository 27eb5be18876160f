import type { Environment } from '../../client/calls/facilities.ts';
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
  readonly #environment: Environment;
  #asking = Promise.resolve();
  #freshUntilMs = Number.NEGATIVE_INFINITY;

  constructor(members: MemberCalls, environment: Environment) {
    this.#members = members;
    this.#environment = environment;
  }

  refresh(): Promise<void> {
    if (this.#environment.monotonicMs() >= this.#freshUntilMs) this.#asking = this.#ask();
    return this.#asking;
  }

  async #ask(): Promise<void> {
    this.#freshUntilMs = Number.POSITIVE_INFINITY;
    const { Config, Stats } = await this.#members
      .forCaller((signal) => this.#members.send<MemberSelf>({ method: 'GET', path: '/v1/agent/self', signal }))
      .catch((): MemberSelf => ({}));
    this.datacenter = Config?.Datacenter ?? this.datacenter;
    this.leaderAddress = Stats?.consul?.leader_addr ?? '';
    this.#freshUntilMs = this.#environment.monotonicMs() + freshMs;
  }
}
