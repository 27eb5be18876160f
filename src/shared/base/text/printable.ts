/**
 * Replaces control characters, including bidirectional controls, so that text from a client cannot control the
 * terminal.
 */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, '\u{FFFD}');
}

/** Works like `printable`, but keeps line breaks. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}

/** Makes one line of a text, and removes invisible characters, which a language model would read but a person would not see. */
export function visibleLine(text: string): string {
  return text.replace(/\s+/g, ' ').replace(/[\p{C}\p{Default_Ignorable_Code_Point}]/gu, '');
}

/** Works like `visibleLine`, and shortens the line to at most `most` characters. */
export function shortLine(text: string, most: number): string {
  const characters = [...visibleLine(text).trim()];
  return (characters.length > most ? [...characters.slice(0, most - 1), '…'] : characters).join('');
}
