import { useLayoutEffect, useRef } from 'preact/hooks';
import { nowMs } from '../../live/clock.ts';
import { connection, hasLeader, isLost, knownAtMs } from '../../live/freshness.ts';
import { isOffline } from '../../live/network.ts';
import { retryNow } from '../../live/use-view.ts';
import { linkTo } from '../../route.ts';
import { duration } from '../time.tsx';
import './lost-bar.css';

function timeSince(atMs: number): string {
  return duration(Math.max(0, nowMs.value - atMs) / 1_000);
}

/** The age of the data while nothing newer arrives, or while the cluster has no leader, for the beginning of a headline. */
export function LostSince() {
  return hasLeader.value ? null : <span class="soft">{timeSince(knownAtMs.value)} ago: </span>;
}

/** Covers the bottom edge while the page gets no new data, so that nothing on the page moves. */
export function LostBar() {
  return isLost.value ? <Bar /> : null;
}

function Bar() {
  const { state, needsLogin } = connection.value;
  const whatIsLost = state === 'lost' ? 'No member responds.' : 'This page gets no new data.';
  const whatToDo = needsLogin ? 'Reload this page to log in again.' : whatIsLost;
  // After an update of the registry, the files of the shared worker have other names.
  const reason = connection.value.reason ?? 'If it stays like this, reload the page.';
  const retry = useRef<HTMLButtonElement>(null);
  // The bar disappears when the button has worked. The keyboard would begin at the top of the page again.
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
      {/* The members can be running: they do not respond to the page of a removed member. */}
      {state === 'lost' && !needsLogin && <a href={linkTo('cluster')}>Next step</a>}
      <span class="wide reason" title={reason}>
        {reason}
      </span>
      <button type="button" class="button" ref={retry} onClick={retryNow}>
        Retry now
      </button>
    </div>
  );
}
