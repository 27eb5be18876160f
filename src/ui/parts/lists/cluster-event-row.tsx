import type { ClusterEvent } from '../../../model/causes/cluster-events.ts';
import { disturbances } from '../../../model/causes/cluster-events.ts';
import type { PastChange } from '../../../model/history.ts';
import { Icon } from '../icon.tsx';
import { clockTime, exactTime } from '../time.tsx';

/**
 * Merges the registry's own events into a list of changes. All three lists have the latest entry first. An event
 * happened after the change with its revision, so it stands above that change.
 */
export function withEvents(
  changes: readonly PastChange[],
  events: readonly ClusterEvent[] = [],
): readonly (PastChange | ClusterEvent)[] {
  return events.length === 0 ? changes : [...events, ...changes].sort((one, other) => other.revision - one.revision);
}

export function ClusterEventRow({ event: { type, at, text, actor } }: { readonly event: ClusterEvent }) {
  return (
    <li class="cluster-event">
      <time class="soft" dateTime={at} title={exactTime(at)}>
        {clockTime(at)}
      </time>
      <Icon name={disturbances.has(type) ? 'degraded' : 'follower'} isNamed={false} />
      <span class="what">
        <b>Registry</b> {text}
        {actor && <bdi class="soft"> By {actor}.</bdi>}
      </span>
    </li>
  );
}
