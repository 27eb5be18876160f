/**
 * A redirect or a link with the address of an instance can mean two things, and the caller cannot know which: a result that
 * only this instance has, or a page that all instances serve. Another instance may answer 200 for a result that it lacks,
 * so a drain, a pause or the caller's filters are no reason to ask it. A call that is safe to repeat leaves the instance
 * only if the same request has failed there, and goes back to it if the other instances cannot help.
 */

import type { Balancer, Target } from './balancer.ts';
import { isRedirect, isRejection, isUnseen, isUnserved, type Outcome } from './outcomes.ts';
import { toServiceUrl } from './service-urls.ts';

/**
 * - `preferred`: the call has begun at the instance, and may leave it
 * - `skipped`: the call has begun elsewhere, because the instance is paused and has failed the same request
 * - `failed`: the instance could not serve the call, which goes on elsewhere
 * - `final`: the instance's response is the result of the call, and the call never goes back to it
 */
type Stage = 'preferred' | 'skipped' | 'failed' | 'final';

/** The instance that the URL of one call means. */
export class LinkedInstance {
  readonly target: Target;
  /** The balancer that lists the instance, and must learn the outcome of an attempt there. */
  readonly balancer: Balancer;
  #stage: Stage;

  /** @param mayLeave whether the call may continue by name after the instance has seen it */
  constructor(target: Target, balancer: Balancer, mayLeave: boolean) {
    this.target = target;
    this.balancer = balancer;
    this.#stage = mayLeave ? 'preferred' : 'final';
  }

  /** Compares the breakers, because a change of the service's instances replaces all targets. */
  is({ breaker }: Target): boolean {
    return breaker === this.target.breaker;
  }

  /**
   * Returns the instance for the first attempt of a request that only reads. A substitute comes from the balancer of the call.
   * @param request the method, the path and the query
   */
  chooseReader(balancer: Balancer, request: string): Target {
    const { breaker, responses } = this.target;
    const nowMs = balancer.settings.facilities.monotonicMs();
    if (this.#stage === 'final' || breaker.isAvailable(nowMs) || !responses.hasFailedLink(request)) return this.target;
    const substitute = balancer.chooseAnother(({ address }) => address === this.target.address);
    if (!substitute || !takesCalls(substitute, nowMs)) return this.target;
    this.#stage = 'skipped';
    return substitute;
  }

  /** Returns whether the call may go on by name after this instance has seen it. */
  get mayLeave(): boolean {
    return this.#stage !== 'final';
  }

  /** Notes that an attempt at this instance has failed, and returns whether the call may go on by name. */
  leavesAfter(outcome: Outcome): boolean {
    const mayLeave = isUnseen(outcome) || this.mayLeave;
    this.#stage = mayLeave && isUnserved(outcome) ? 'failed' : 'final';
    return mayLeave;
  }

  /**
   * Returns whether a call that would end at another instance goes back to this one. It does so only once.
   * @param location the header `Location`, if the response is a redirect
   */
  returnsAfter(outcome: Outcome, location: string | null): boolean {
    const stage = this.#stage;
    this.#stage = 'final';
    if (stage === 'preferred' || stage === 'final') return false;
    if (isUnseen(outcome) || isUnserved(outcome)) return stage !== 'failed';
    if (isRedirect(outcome)) return this.#isTargetOf(location);
    return isRejection(outcome);
  }

  /** The replicas of a shard redirect to its owner, so a call that stayed with them would go round in a circle. */
  #isTargetOf(location: string | null): boolean {
    const { record, address } = this.target;
    const origin = location?.startsWith('//') ? address : undefined;
    const url = location === null ? null : URL.parse(location, origin);
    return url !== null && toServiceUrl(url, record.name, address) !== undefined;
  }
}

function takesCalls({ record, breaker }: Target, nowMs: number): boolean {
  return !record.draining && record.status !== 'unhealthy' && breaker.isAvailable(nowMs);
}
