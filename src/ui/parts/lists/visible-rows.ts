import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';

const rowPx = 28;

/** Tables up to this length are drawn as a whole, so that the browser can search in them. */
const wholeUpTo = 200;

/** More cells would block input for too long. The other rows are empty until the next frames. */
const rowsInFrame = 5;

/** Rows that are drawn above and below the window, for the Tab key and for fast scrolling. */
const spareRows = 15;

interface VisibleRows {
  readonly body: RefObject<HTMLTableSectionElement | null>;
  readonly begin: number;
  readonly end: number;
  /** Whether to draw the cells of a row as well. */
  readonly isFilled: (key: string) => boolean;
  /** Heights of what is not drawn. */
  readonly abovePx: number;
  readonly belowPx: number;
}

/** Which rows of a long table to draw: those in the window. All rows have the same height. @param keys of the rows */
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
      // In steps, so that scrolling by one row draws nothing.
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

/** Paper does not scroll. */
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

/** @returns the keys of the rows that have cells: a few more with each frame */
function useFilledRows(keys: readonly string[]): ReadonlySet<string> {
  const [filled, fill] = useState<ReadonlySet<string>>(new Set());
  useLayoutEffect(() => {
    const kept = keys.filter((key) => filled.has(key));
    // At once: a row that comes back needs new cells.
    if (kept.length < filled.size) return fill(new Set(kept));
    if (kept.length === keys.length) return;
    const added = keys.filter((key) => !filled.has(key)).slice(0, rowsInFrame);
    let timer = 0;
    // After the frame: within it, making the cells and drawing them would be one long task.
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
