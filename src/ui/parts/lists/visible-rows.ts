import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';

const rowPx = 28;

/** Tables with up to this many rows are rendered completely, so that the browser's own search finds every row. */
const wholeUpTo = 200;

/** Each frame fills at most this many rows with cells, because more would block input for too long. */
const rowsInFrame = 5;

/** This many extra rows are rendered above and below the window, for the Tab key and for fast scrolling. */
const spareRows = 15;

interface VisibleRows {
  readonly body: RefObject<HTMLTableSectionElement | null>;
  readonly begin: number;
  readonly end: number;
  /** Tells whether to render the cells of a row yet. Until then, the row stays empty. */
  readonly isFilled: (key: string) => boolean;
  /** The total height of the rows above `begin`, which are not rendered. `belowPx` is that of the rows after `end`. */
  readonly abovePx: number;
  readonly belowPx: number;
}

/**
 * Selects the rows of a long table that are in the window, so that only those are rendered. All rows must have the same
 * height.
 * @param keys the keys of all rows, in order
 */
export function useVisibleRows(keys: readonly string[]): VisibleRows {
  const { length: count } = keys;
  const body = useRef<HTMLTableSectionElement>(null);
  const [first, setFirst] = useState(0);
  const isPrinting = useIsPrinting();
  const isWhole = isPrinting || count <= wholeUpTo;
  useEffect(() => {
    if (isWhole) return;
    const look = () => {
      const hiddenRows = -(body.current?.getBoundingClientRect().top ?? 0) / rowPx;
      // The range moves in steps of ten rows, so that scrolling by one row renders nothing.
      setFirst(Math.max(0, Math.floor(hiddenRows / 10) * 10));
    };
    look();
    addEventListener('scroll', look, { passive: true });
    addEventListener('resize', look);
    return () => {
      removeEventListener('scroll', look);
      removeEventListener('resize', look);
    };
  }, [isWhole]);
  const begin = isWhole ? 0 : Math.max(0, Math.min(first, count) - spareRows);
  const end = isWhole ? count : Math.min(count, first + Math.ceil(innerHeight / rowPx) + spareRows);
  const filled = useFilledRows(keys.slice(begin, end));
  return {
    body,
    begin,
    end,
    isFilled: (key) => isPrinting || filled.has(key),
    abovePx: begin * rowPx,
    belowPx: (count - end) * rowPx,
  };
}

/** Tracks whether the page is being printed, because a printout needs all rows. */
function useIsPrinting(): boolean {
  const [isPrinting, setPrinting] = useState(false);
  useLayoutEffect(() => {
    const change = ({ type }: Event) => setPrinting(type === 'beforeprint');
    addEventListener('beforeprint', change);
    addEventListener('afterprint', change);
    return () => {
      removeEventListener('beforeprint', change);
      removeEventListener('afterprint', change);
    };
  }, []);
  return isPrinting;
}

/** @returns the keys of the rows whose cells are rendered. Each frame adds a few rows. */
function useFilledRows(keys: readonly string[]): ReadonlySet<string> {
  const [filled, fill] = useState<ReadonlySet<string>>(new Set());
  useLayoutEffect(() => {
    const kept = keys.filter((key) => filled.has(key));
    // Forget rows that have left the window at once. A row that comes back needs new cells, so it must wait in the queue
    // again.
    if (kept.length < filled.size) return fill(new Set(kept));
    if (kept.length === keys.length) return;
    const added = keys.filter((key) => !filled.has(key)).slice(0, rowsInFrame);
    let timer = 0;
    // Add the rows after the frame. Within the frame, creating the cells and painting them would be one long task.
    const frame = requestAnimationFrame(() => {
      timer = window.setTimeout(() => fill(new Set([...kept, ...added])));
    });
    return () => {
      cancelAnimationFrame(frame);
      clearTimeout(timer);
    };
  });
  return filled;
}
