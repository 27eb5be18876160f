/**
 * Replaces control characters, bidirectional controls and the line separators of Unicode, so that text from a client can
 * neither control the terminal nor begin a line of its own.
 */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, '\u{FFFD}');
}

/** Matches the characters that `printable` replaces, and that `JSON.stringify` and the writer of YAML may not escape. */
const unescaped = /[\u{7F}-\u{9F}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

/** @param text JSON or YAML with control characters only inside double quotes, where `\uXXXX` escapes are valid */
export function escapeControls(text: string): string {
  return text.replace(unescaped, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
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
