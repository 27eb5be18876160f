import { problemsOf } from '../../../model/advice/findings.ts';
import type { ClusterStatus } from '../../../model/service.ts';
import { hasLeader } from '../../live/freshness.ts';
import { linkTo } from '../../route.ts';

/** A reminder for the next start is advice, but no problem. */
export function hasProblem(status: ClusterStatus): boolean {
  return problemsOf(status).length > 0;
}

/** All instances can be up while the cluster rejects new ones. Without a leader, the headline says that its data is old. */
export function hasAdvice(status: ClusterStatus | null): boolean {
  return hasLeader.value && status !== null && hasProblem(status);
}

/** The end of a headline that would say that all is well. */
export function ClusterAttention() {
  return (
    <>
      ;{' '}
      <a class="warn" href={linkTo('cluster')}>
        the cluster needs attention
      </a>
    </>
  );
}
