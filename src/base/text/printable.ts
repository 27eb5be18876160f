/** Replaces control characters, also those for the text direction: no record may control the terminal. */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, '\u{FFFD}');
}

/** As `printable`, for a message with several lines. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}

/** One line of at most `most` characters, without those that a model would read and a person would not see. */
export function shortLine(text: string, most: number): string {
  const line = text.replace(/\s+/g, ' ').replace(/[\p{C}\p{Default_Ignorable_Code_Point}]/gu, '');
  const characters = [...line.trim()];
  return (characters.length > most ? [...characters.slice(0, most - 1), '…'] : characters).join('');
}
