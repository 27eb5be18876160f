/** Returns `undefined` for invalid JSON. The parser's error is dropped, because it quotes the text, which can have secrets. */
export function readJson(text: Buffer | string): unknown {
  try {
    return JSON.parse(String(text));
  } catch {
    return undefined;
  }
}

/** Returns an empty object if the text is invalid JSON, or a value without fields. */
export function parseObject(text: Buffer | string): Readonly<Record<string, unknown>> {
  const value = readJson(text);
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}
