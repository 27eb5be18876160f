/**
 * Copies a well-formed text, because a substring keeps its whole source in memory. `structuredClone` does not work for this:
 * it returns the same string.
 */
export const copyOf = (text: string): string => Buffer.from(text).toString();

/** Works like `copyOf`, but more slowly. It accepts any text, and also works in a browser. */
export const detached = (text: string): string => JSON.parse(JSON.stringify(text));
