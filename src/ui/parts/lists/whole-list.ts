import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';

/**
 * For a list that shows all its links only on request.
 * @param firstHidden position of the first link that is hidden until then
 * @returns whether it shows all, and a function for the button that asks for it
 */
export function useWholeList(list: RefObject<HTMLElement | null>, firstHidden: number) {
  const [isWhole, setWhole] = useState(false);
  // The button is gone, and the first of the other links is what its user wants to read.
  useLayoutEffect(() => {
    if (isWhole) list.current?.querySelectorAll('a')[firstHidden]?.focus();
  }, [isWhole]);
  return [isWhole, () => setWhole(true)] as const;
}
