import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { disturbances } from '../../../shared/model/causes/disturbances.ts';
import type { HistoryPage, PastChange } from '../../../shared/model/history.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import type { ShownView } from '../../live/use-view.ts';
import { Icon } from '../icon.tsx';
import { clockTime, exactTime, isLongAgo, timeZone } from '../time.tsx';
import { ChangeRow, type ChangeRowProps } from './change-row.tsx';
import { usePointer } from './pointer.ts';
import { Skippable } from './skippable.tsx';

/**
 * Pointing at the list pauses it, so moving the pointer to the "Paused" button already resumes it. A click within this
 * time after that is ignored, because it would pause the list again.
 */
const resumedMs = 1_000;

/**
 * The pointer must stay on the list this long for `resumedMs` to apply. If it only crosses the list, the user has not
 * read "Paused" on the button.
 */
const readMs = 300;

interface ChangeListProps extends Pick<ChangeRowProps, 'service' | 'query' | 'onPoint'> {
  /** The page of changes to show, the latest first. */
  readonly view: ShownView<HistoryPage>;
  /**
   * The number of rows to show. The view should have more, because its last groups can continue on the next page and so
   * have wrong counts.
   */
  readonly limit?: number;
  /** Set this to false for a list that gets no new changes. Such a list has no pause button. */
  readonly isLive?: boolean;
  /**
   * The first revision of the row to highlight. The last revision would not do, because it changes when the group
   * grows.
   */
  readonly selected?: number | undefined;
  /** The children appear at the right end of the heading. */
  readonly children?: ComponentChildren;
  /**
   * Renders content below the list, such as a link to the next page. The pointer or the focus also pauses the list
   * there.
   */
  readonly footer?: (shown: HistoryPage) => ComponentChildren;
}

/** Lists changes, and adds new ones at the top. It pauses while the pointer or the focus is on it, or on request. */
export function ChangeList({ view, limit, isLive = true, selected, children, footer, ...row }: ChangeListProps) {
  const [isPaused, setPaused] = useState(false);
  const { isPointed, ...pointerEvents } = usePointer();
  const [hasFocus, setFocus] = useState(false);
  const isHeld = isPaused || isPointed || hasFocus;
  const resumedAtMs = useRef(Number.NEGATIVE_INFINITY);
  useLayoutEffect(() => {
    if (!isPointed) return undefined;
    const sinceMs = performance.now();
    return () => {
      const nowMs = performance.now();
      if (nowMs - sinceMs >= readMs) resumedAtMs.current = nowMs;
    };
  }, [isPointed]);
  const toggle = () => {
    // After a touch, the list stays paused for a while although the finger has left. The button ends that pause.
    if (isPointed && !isPaused) pointerEvents.onPointerLeave();
    else if (isPaused || performance.now() - resumedAtMs.current >= resumedMs) setPaused(!isPaused);
  };
  const { page, newestBefore } = useHeldPage(view, isHeld);
  const shown = page?.changes.slice(0, limit) ?? [];
  const oldest = shown.at(-1);
  const { changes = [], next = null } = view.value ?? {};
  const waiting = changes.filter(({ revision }) => revision > newestOf(page)).length;
  // If every loaded change is new, more new changes may be on the next pages.
  const hasMore = waiting === changes.length && next !== null;
  return (
    <section>
      <div class="heading">
        <h2>Changes</h2>
        <span class="soft">Times in {timeZone()}</span>
        {children}
        {isLive && (
          <button type="button" class="action" onClick={toggle}>
            {isPaused ? 'Resume' : isHeld ? 'Paused' : 'Pause'}
            {waiting > 0 && `, ${waiting}${hasMore ? '+' : ''} new`}
          </button>
        )}
      </div>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: the element only listens to events from the links inside it */}
      <div
        {...pointerEvents}
        // A mouse click must not focus a link. A link that is opened in another tab would keep the focus, and pause the
        // list for ever.
        onMouseDown={(event) => event.target instanceof Element && event.target.closest('a') && event.preventDefault()}
        onFocusIn={() => setFocus(true)}
        onFocusOut={({ currentTarget, relatedTarget }) =>
          setFocus(currentTarget.contains(relatedTarget as Node | null))
        }
      >
        <Skippable what="changes">
          <ol class={oldest && isLongAgo(oldest.at) ? 'with-dates' : ''}>
            {withEvents(shown, page?.cluster_events).map((entry) =>
              'record' in entry ? (
                <ChangeRow
                  key={entry.first_revision}
                  change={entry}
                  isNew={entry.revision > newestBefore}
                  isSelected={entry.first_revision === selected}
                  {...row}
                />
              ) : (
                <ClusterEventRow key={`event ${entry.number}`} event={entry} />
              ),
            )}
          </ol>
        </Skippable>
        {page && footer?.(page)}
      </div>
    </section>
  );
}

interface HeldPage {
  readonly key: string | null;
  readonly page: HistoryPage | null;
  /** Changes after this revision were not in the previously shown page, so they are highlighted as new. */
  readonly newestBefore: number;
}

/**
 * Returns the latest page of changes or, while the list is paused, the page from before the pause. The result of a
 * different query is always shown at once.
 */
function useHeldPage({ key, value }: ShownView<HistoryPage>, isHeld: boolean): HeldPage {
  const held = useRef<HeldPage>({ key: null, page: null, newestBefore: 0 });
  const isOther = key !== held.current.key;
  if (isOther || (!isHeld && value !== held.current.page)) {
    const newestBefore = isOther ? Number.POSITIVE_INFINITY : newestOf(held.current.page);
    held.current = { key, page: value, newestBefore };
  }
  return held.current;
}

function newestOf(page: HistoryPage | null): number {
  return page?.changes[0]?.revision ?? 0;
}

/**
 * Merges the registry's own events into a list of changes. All three lists have the latest entry first. An event
 * happened after the change with its revision, so it stands above that change.
 */
function withEvents(
  changes: readonly PastChange[],
  events: readonly ClusterEvent[] = [],
): readonly (PastChange | ClusterEvent)[] {
  return events.length === 0 ? changes : [...events, ...changes].sort((one, other) => other.revision - one.revision);
}

function ClusterEventRow({ event: { type, at, text, actor } }: { readonly event: ClusterEvent }) {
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
