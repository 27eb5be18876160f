const utf8 = new TextDecoder('utf-8', { fatal: true });

/**
 * Returns the text of a file that a user saved, without a byte order mark, and with a line feed at the end of each line.
 * @throws Error unless the file is UTF-8. The message quotes nothing, because the file can contain secrets
 */
export function decodeSavedText(bytes: Uint8Array): string {
  try {
    // UTF-16 without a byte order mark is valid UTF-8 with many zero bytes.
    if (!bytes.includes(0))
      return utf8
        .decode(bytes)
        .replace(/^\uFEFF+/, '')
        .replace(/\r\n?/g, '\n');
  } catch {
    // The decoder's own message names no fix.
  }
  throw new Error('the file is not UTF-8; save it as UTF-8 (in PowerShell: Set-Content -Encoding utf8)');
}

/**
 * Formats a position as text, such as `line 3, column 1`.
 * @param position the offset in characters, from 0
 */
export function placeIn(text: string, position: number): string {
  const before = text.slice(0, position).split('\n');
  return `line ${before.length}, column ${(before.at(-1) ?? '').length + 1}`;
}
