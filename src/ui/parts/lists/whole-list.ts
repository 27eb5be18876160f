import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

/**
 * Keeps the state of a list that shows all its links only after a click on "Show more".
 * @param firstHidden the position of the first link that is hidden until then
 * @returns whether the list shows all links, and the click handler for the button
 */
export function useWholeList(list: RefObject<HTMLElement | null>, firstHidden: number) {
  const [isWhole, setWhole] = useState(false);
  // Focus the first link that was hidden. The button is gone, and the user wants to read that link next.
  useLayoutEffect(() => {
    if (isWhole) list.current?.querySelectorAll<HTMLElement>('a, li[tabindex]')[firstHidden]?.focus();
  }, [isWhole]);
  return [isWhole, () => setWhole(true)] as const;
}
