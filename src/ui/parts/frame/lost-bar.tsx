import { useLayoutEffect, useRef } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import { nowMs } from '../../live/clock.ts';
import { connection, hasLeader, isLost, knownAtMs } from '../../live/freshness.ts';
import { isOffline } from '../../live/network.ts';
import { retryNow } from '../../live/use-view.ts';
import { linkTo } from '../../route.ts';
import './lost-bar.css';

function timeSince(atMs: number): string {
  return formatDuration(Math.max(0, nowMs.value - atMs) / 1_000);
}

/**
 * Begins a headline with the age of the data, such as "20 s ago: ", while nothing newer arrives or the cluster has no
 * leader.
 */
export function LostSince() {
  return hasLeader.value ? null : <span class="soft">{timeSince(knownAtMs.value)} ago: </span>;
}

/** Shows a notice while the page gets no new data. It lies over the bottom edge, so that nothing on the page moves. */
export function LostBar() {
  return isLost.value ? <Bar /> : null;
}

function Bar() {
  const { state, needsLogin } = connection.value;
  const whatIsLost = state === 'lost' ? 'This browser reaches no member.' : 'This page gets no new data.';
  const whatToDo = needsLogin ? 'Reload this page to log in again.' : whatIsLost;
  // Without a known reason, suggest a reload: after an update of the registry, the shared worker's files have other
  // names.
  const reason = connection.value.reason ?? 'If it stays like this, reload the page.';
  const retry = useRef<HTMLButtonElement>(null);
  // The bar disappears when a retry succeeds. Move the focus to the content, or keyboard users would begin at the top
  // again.
  useLayoutEffect(() => {
    const button = retry.current;
    return () => {
      if (button === document.activeElement) document.querySelector('main')?.focus({ preventScroll: true });
    };
  }, []);
  return (
    <div class="lost-bar">
      <b role="alert">{isOffline() ? 'This device is offline.' : whatToDo}</b>
      <span>Data from {timeSince(knownAtMs.value)} ago.</span>
      {/* Link to the cluster page's advice. The members may be running: they ignore a page that a removed member
          served. */}
      {state === 'lost' && !needsLogin && <a href={linkTo('cluster')}>Next step</a>}
      {state === 'lost' && location.protocol === 'https:' && <span>It may not trust their certificates.</span>}
      <span class="wide reason" title={reason}>
        {reason}
      </span>
      <button type="button" class="button" ref={retry} onClick={retryNow}>
        Retry now
      </button>
    </div>
  );
}
