import { useEffect, useRef, useState } from 'preact/hooks';

/** A pointer that has not moved for so long does not show where somebody reads. */
const parkedMs = 60_000;

/** A finger leaves the list before it returns to tap on what somebody has read. */
const touchedMs = 10_000;

/** Whether a pointer is on an element with these events, and moves now and then. */
export function usePointer() {
  const [isPointed, setPointed] = useState(false);
  const parked = useRef(0);
  const stop = () => {
    clearTimeout(parked.current);
    setPointed(false);
  };
  const holdFor = (ms: number) => {
    clearTimeout(parked.current);
    parked.current = window.setTimeout(stop, ms);
    setPointed(true);
  };
  useEffect(() => () => clearTimeout(parked.current), []);
  return {
    isPointed,
    onPointerMove: () => holdFor(parkedMs),
    onPointerLeave: (event?: Event) => {
      if (event instanceof PointerEvent && event.pointerType === 'touch') holdFor(touchedMs);
      else stop();
    },
  };
}
