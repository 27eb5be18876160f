/**
 * The text of a file that a user saved: UTF-8, or UTF-16 with a byte order mark as Windows PowerShell writes it.
 * The mark is removed, and all lines end with a line feed.
 * @throws Error that names the encoding, and quotes nothing: the file can contain secrets
 */
export function decodeSavedText(bytes: Uint8Array): string {
  const mark = ((bytes[0] ?? 0) << 8) | (bytes[1] ?? 0);
  const encoding = mark === 0xfffe ? 'UTF-16LE' : mark === 0xfeff ? 'UTF-16BE' : 'UTF-8';
  const text = new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, '\n');
  if (text.includes('\0')) {
    throw new Error('the file has zero bytes, as in UTF-32 or in UTF-16 without a byte order mark; save it as UTF-8');
  }
  try {
    new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`the file is not valid ${encoding} at ${placeIn(text, text.indexOf('\uFFFD'))}; save it as UTF-8`);
  }
  // Some tools add a second byte order mark, which `TextDecoder` does not remove.
  return text.replace(/^\uFEFF+/, '');
}

/**
 * Formats a position as text, such as `line 3, column 1`.
 * @param position the offset in characters, from 0
 */
export function placeIn(text: string, position: number): string {
  const before = text.slice(0, position).split('\n');
  return `line ${before.length}, column ${(before.at(-1) ?? '').length + 1}`;
}
