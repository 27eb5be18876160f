import type { RefObject } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';

/**
 * Sets the attribute `data-stacked` on a table whose columns do not fit side by side. The style sheet then gives each
 * row several lines, so that no text has to be cut off.
 *
 * A stacked table stays stacked until the width of the window changes. Otherwise a text that changes every second, such
 * as the age of a heartbeat, could switch the layout back and forth.
 */
export function useStacking(table: RefObject<HTMLTableElement | null>): void {
  const windowPx = useRef(innerWidth);
  useLayoutEffect(() => {
    const measure = (): void => {
      const element = table.current;
      if (!element?.parentElement) return;
      if (windowPx.current !== innerWidth) element.removeAttribute('data-stacked');
      windowPx.current = innerWidth;
      if (element.offsetWidth > element.parentElement.offsetWidth) element.setAttribute('data-stacked', '');
    };
    measure();
    // The texts change their widths when the fonts arrive.
    void document.fonts.ready.then(measure);
    addEventListener('resize', measure);
    return () => removeEventListener('resize', measure);
  });
}
