import { useEffect, useState } from 'preact/hooks';

/**
 * Asks the member that served this page a question that the feed has no view for, and asks again when `key` changes.
 * The previous response stays until the next one arrives.
 * @param key identifies the question and the state that its response depends on, or is `null` to ask nothing
 * @returns `undefined` before the first response, and `null` if the request failed or nothing was asked
 */
export function useResponse<Value>(key: string | null, ask: () => Promise<Value>): Value | null | undefined {
  const [value, setValue] = useState<Value | null>();
  useEffect(() => {
    if (key === null) return setValue(undefined);
    let isWanted = true;
    void ask()
      .catch(() => null)
      .then((response) => isWanted && setValue(response));
    return () => {
      isWanted = false;
    };
  }, [key]);
  return key === null ? null : value;
}
