/* These functions check the values that are read from a snapshot, or from a page of the history. */

export function checkCounts(...counts: readonly unknown[]): void {
  for (const count of counts) {
    if (!Number.isSafeInteger(count) || Number(count) < 0)
      throw new Error(`The snapshot is damaged: '${count}' is not a whole number of 0 or more.`);
  }
}

export function parsed<T extends object>(text: string): T {
  const value: unknown = whole(() => JSON.parse(text));
  if (typeof value !== 'object' || value === null)
    throw new Error('The snapshot is damaged: a line is not a JSON object.');
  return value as T;
}

/** Runs `read`, and reports any error that it throws as damage of the snapshot. */
export function whole<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new Error(`The snapshot is damaged: ${String(error)}`, { cause: error });
  }
}
