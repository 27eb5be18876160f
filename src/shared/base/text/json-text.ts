import { placeIn } from './saved-text.ts';

/**
 * Longer texts are not searched for the position of a syntax error, because each step of the binary search parses the
 * text.
 */
const maxSearchedCharacters = 64 * 1024;

/**
 * Parses JSON that a user wrote. As in `JSON.parse`, the last value of a repeated key counts.
 * @throws Error that names the place and the likely cause, and quotes nothing: the text can contain secrets
 */
export function parseJsonText(text: string, warn: (problem: string) => void): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    const position = mistakePosition(text, error);
    if (position === null) throw new Error('not valid JSON');
    throw new Error(`not valid JSON; ${causeAt(text, position)} (${placeIn(text, position)})`);
  }
  const objects: Set<string>[] = [];
  for (const { 0: token, 1: key, index } of text.matchAll(
    /("[^"\\]*(?:\\.[^"\\]*)*")\s*:|"[^"\\]*(?:\\.[^"\\]*)*"|[{}]/g,
  )) {
    if (token === '{') objects.push(new Set());
    if (token === '}') objects.pop();
    if (key === undefined) continue;
    const name: string = JSON.parse(key);
    if (objects.at(-1)?.has(name)) warn(repeatedKey(name, text, index));
    objects.at(-1)?.add(name);
  }
  return value;
}

export function repeatedKey(name: string, text: string, position: number): string {
  return `"${name}" occurs twice, and the value at ${placeIn(text, position)} replaces the earlier one; remove one of them`;
}

function causeAt(text: string, position: number): string {
  const [before, rest] = [text.slice(0, position).trimEnd(), text.slice(position)];
  if (rest === '') return 'look for a missing bracket or quote at its end';
  if (before.endsWith('\\')) return 'write each backslash twice';
  if (/^(\/[/*]|#)/.test(rest)) return 'JSON has no comments';
  if (/^[}\]]/.test(rest) && before.endsWith(',')) return 'remove the comma before the closing bracket';
  if (/^['“”„‘’]/.test(rest)) return 'use straight double quotes';
  if (/^[^\S\t\n\r ]|^\p{Cf}/u.test(rest)) return 'remove the invisible character';
  return 'look for missing quotes and commas';
}

/**
 * Returns the character position of a syntax error, or `null` if it is unknown. Only some of V8's messages contain it.
 */
export function mistakePosition(text: string, error: unknown): number | null {
  const reported = positionIn(error, text);
  if (reported !== null || text.length > maxSearchedCharacters) return reported;
  // The longest beginning of the text that could still become JSON ends where the mistake is.
  let viable = 0;
  let broken = text.length;
  while (broken - viable > 1) {
    const middle = (viable + broken) >>> 1;
    if (canGoOn(text.slice(0, middle))) viable = middle;
    else broken = middle;
  }
  return viable;
}

function canGoOn(beginning: string): boolean {
  try {
    JSON.parse(beginning);
    return true;
  } catch (error) {
    return positionIn(error, beginning) === beginning.length;
  }
}

function positionIn(error: unknown, text: string): number | null {
  const message = error instanceof Error ? error.message : '';
  if (message.startsWith('Unexpected end')) return text.length;
  const position = /at position (\d+)/.exec(message)?.[1];
  return position === undefined ? null : Number(position);
}
