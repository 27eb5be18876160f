import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { HistoryPage } from '../../../model/history.ts';
import type { ShownView } from '../../live/use-view.ts';
import { isLongAgo, timeZone } from '../time.tsx';
import { ChangeRow, type ChangeRowProps } from './change-row.tsx';
import { usePointer } from './pointer.ts';
import { Skippable } from './skippable.tsx';

/** To click "Paused", the pointer leaves the list, which resumes it. The click does not pause it again. */
const resumedMs = 1_000;

/** A pointer that only crosses the list does not change what somebody reads on the button. */
const readMs = 300;

interface ChangeListProps extends Pick<ChangeRowProps, 'service' | 'query' | 'onPoint'> {
  /** Changes, latest first. */
  readonly view: ShownView<HistoryPage>;
  /** How many to show. The view has more of them: its last ones can lack equal changes that are on the next page. */
  readonly limit?: number;
  /** False for a list that gets no new changes. */
  readonly isLive?: boolean;
  /** First revision of a row that stands out. Its last one changes when equal changes join it. */
  readonly selected?: number | undefined;
  /** At the right end of the heading. */
  readonly children?: ComponentChildren;
  /** Below the list, such as a link to the next page. The list also waits while the pointer or the focus is there. */
  readonly footer?: (shown: HistoryPage) => ComponentChildren;
}

/** A list that adds new changes at the top, except while somebody reads it. */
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
    // The list is still held after a touch.
    if (isPointed && !isPaused) pointerEvents.onPointerLeave();
    else if (isPaused || performance.now() - resumedAtMs.current >= resumedMs) setPaused(!isPaused);
  };
  const { page, newestBefore } = useHeldPage(view, isHeld);
  const shown = page?.changes.slice(0, limit) ?? [];
  const oldest = shown.at(-1);
  const { changes = [], next = null } = view.value ?? {};
  const waiting = changes.filter(({ revision }) => revision > newestOf(page)).length;
  // The others are on the next pages.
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
      {/* biome-ignore lint/a11y/noStaticElementInteractions: the events come from the links in it */}
      <div
        {...pointerEvents}
        // A link that the mouse copies or opens in another tab would keep the focus, and pause the list for ever.
        onMouseDown={(event) => event.target instanceof Element && event.target.closest('a') && event.preventDefault()}
        onFocusIn={() => setFocus(true)}
        onFocusOut={({ currentTarget, relatedTarget }) =>
          setFocus(currentTarget.contains(relatedTarget as Node | null))
        }
      >
        <Skippable what="changes">
          <ol class={oldest && isLongAgo(oldest.at) ? 'with-dates' : ''}>
            {shown.map((change) => (
              <ChangeRow
                key={change.first_revision}
                change={change}
                isNew={change.revision > newestBefore}
                isSelected={change.first_revision === selected}
                {...row}
              />
            ))}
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
  /** Changes after this revision were not on the page before. */
  readonly newestBefore: number;
}

/** The latest page or, while it is held, the one from before. A page of another query is never held back. */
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
