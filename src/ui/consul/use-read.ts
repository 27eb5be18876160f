import { useEffect, useState } from 'preact/hooks';
import { hasLeader } from '../live/freshness.ts';

interface Read<Value> {
  /** The last result, which stays after a failed read. It is `undefined` before the first result. */
  readonly value?: Value;
  readonly error?: unknown;
}

/**
 * Reads keys or sessions, and reads them again when the cluster loses or regains its leader. A component that reads
 * something else later needs a new `key`.
 * @returns the result, and a function that reads again at once
 */
export function useRead<Value>(read: () => Promise<Value>): readonly [Read<Value>, () => void] {
  const [shown, show] = useState<Read<Value>>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    let isWanted = true;
    read().then(
      (value) => isWanted && show({ value }),
      (error) => isWanted && show((before) => ({ ...before, error })),
    );
    return () => {
      isWanted = false;
    };
  }, [reloads, hasLeader.value]);
  return [shown, () => setReloads((before) => before + 1)];
}
