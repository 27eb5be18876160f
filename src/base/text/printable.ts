/** Replaces control characters, also those for the text direction: no record may control the terminal. */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, '\u{FFFD}');
}

/** As `printable`, for a message with several lines. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}
