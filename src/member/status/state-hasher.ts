import { delay } from '../../shared/base/clock.ts';
import { SharedWork } from '../../shared/base/runtime/shared-work.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { hashInSlices } from '../../state/registry/snapshot.ts';
import type { MemberContext } from '../context/member-context.ts';

type HashedState = ClusterStatus['state'];

/** Hashes the state for the status. Simultaneous requests share one run, and an unchanged state is not hashed again. */
export class StateHasher {
  readonly #context: MemberContext;
  readonly #hashing: SharedWork<HashedState>;
  #lastHashed: HashedState | null = null;

  constructor(context: MemberContext) {
    this.#context = context;
    this.#hashing = new SharedWork(() => this.#hashState(), this.#pause);
  }

  result(): Promise<HashedState> {
    return this.#hashing.result();
  }

  /**
   * Hashes the state in slices. The state may change meanwhile, so the result names the index at which it was captured.
   */
  async #hashState(): Promise<HashedState> {
    const state = await this.#context.wholeState();
    const applied_index = state.appliedIndex;
    const { revision } = state.position;
    if (this.#lastHashed?.applied_index !== applied_index) {
      const hash = await hashInSlices(state.capturing(), this.#pause);
      this.#lastHashed = { applied_index, revision, hash };
    }
    return this.#lastHashed;
  }

  /** Yields to the event loop. */
  readonly #pause = () => delay(this.#context.facilities.clock, 0);
}
