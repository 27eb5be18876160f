import { problemsOf } from '../../../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { hasLeader } from '../../live/freshness.ts';
import { linkTo } from '../../route.ts';

/** Tests whether the cluster has a problem now. Advice that only concerns the next start of a member does not count. */
export function hasProblem(status: ClusterStatus): boolean {
  return problemsOf(status).length > 0;
}

/**
 * Tests whether a headline should point to a problem of the cluster, which can refuse registrations while all instances
 * are up. It is false without a leader, because the headline then already says that its data is old.
 */
export function hasAdvice(status: ClusterStatus | null): boolean {
  return hasLeader.value && status !== null && hasProblem(status);
}

/** Replaces a headline that would otherwise say that all is well. */
export function ClusterAttention() {
  return (
    <a class="warn" href={linkTo('cluster')}>
      The cluster needs attention.
    </a>
  );
}
