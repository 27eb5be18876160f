import { useMemo, useRef } from 'preact/hooks';
import { usePointer } from './pointer.ts';
import './held-order.css';

/**
 * The rows of a list, but while the pointer or the focus is on one, all stay where they are: a click would open another one. New
 * ones come last, and those that are gone keep their places.
 * @param order with another one, the rows move at once
 * @returns the rows, the events of their list, and the rows that are gone, for the class `removed`
 */
export function useHeldOrder<Row>(sorted: readonly Row[], keyOf: (row: Row) => string, order?: string) {
  const { isPointed, onPointerMove, onPointerLeave } = usePointer();
  const held = useRef({ order, rows: [] as readonly Row[] });
  const [rows, removed] = useMemo(() => {
    const isHeld = isPointed && held.current.order === order;
    const [all, gone] = isHeld ? inPlacesOf(held.current.rows, sorted, keyOf) : [sorted, new Set<Row>()];
    held.current = { order, rows: all };
    return [all, gone] as const;
  }, [sorted, order, isPointed]);
  const events = { onPointerMove, onPointerLeave, onFocusIn: onPointerMove, onFocusOut: onPointerLeave };
  return [rows, events, removed] as const;
}

/** @returns the rows in the order from before, and those that are gone */
function inPlacesOf<Row>(before: readonly Row[], sorted: readonly Row[], keyOf: (row: Row) => string) {
  const current = new Map(sorted.map((row) => [keyOf(row), row]));
  const all = new Map([...before, ...sorted].map((row) => [keyOf(row), row]));
  return [[...all.values()], new Set(before.filter((row) => !current.has(keyOf(row))))] as const;
}
