import { useState } from 'preact/hooks';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { nowMs } from '../../live/clock.ts';
import { leaderlessSinceMs } from '../../live/freshness.ts';
import { linkTo } from '../../route.ts';
import { MemberNames } from '../short-name.tsx';
import { counted } from '../words.ts';
import { isElecting, isRemoved } from './election.ts';

/** Renders the headline for a cluster without a leader, or for a member that knows no leader. */
export function NoLeader({ status }: { readonly status: ClusterStatus }) {
  const [shownMs] = useState(Date.now());
  const sinceMs = Math.min(shownMs, leaderlessSinceMs.value);
  const { node, members } = status;
  const missing = members.filter(({ reachable }) => !reachable);
  if (isRemoved(status)) return <span class="bad">{node} was removed from the cluster.</span>;
  const count = counted(members.length, 'member');
  if (isElecting(status, (nowMs.value - sinceMs) / 1_000)) return <span class="soft">{count}, electing a leader.</span>;
  return (
    <span class="bad">
      {missing.length === 0 ? (
        count
      ) : (
        <>
          <MemberNames members={missing} /> not reachable
        </>
      )}
      , <a href={linkTo('cluster')}>no leader</a>.
    </span>
  );
}
