import { printParseErrorCode, visit } from 'jsonc-parser';
import { placeIn } from './saved-text.ts';

/** The parser is recursive, so deeper nesting could overflow the stack. */
const maxNesting = 500;

/** A key that replaces an earlier value of the same object. */
export type RepeatedKey = readonly [key: string, position: number];

/**
 * Parses JSON that a user wrote. As in `JSON.parse`, the last value of a repeated key counts.
 * @throws Error as `checkJsonText` does
 */
export function parseJsonText(text: string, warn: (problem: string) => void): unknown {
  for (const [key, position] of checkJsonText(text)) warn(repeatedKey(key, text, position));
  return JSON.parse(text);
}

/** @throws Error that names the place and the likely cause, and quotes nothing: the text can contain secrets */
export function checkJsonText(text: string, nesting = maxNesting): readonly RepeatedKey[] {
  const keysOfOpenValues: Set<string>[] = [];
  const repeated: RepeatedKey[] = [];
  const begin = (position: number): void => {
    if (keysOfOpenValues.length > nesting) {
      throw new Error(
        `nested too deeply; use at most ${nesting} levels of objects and lists (${placeIn(text, position)})`,
      );
    }
    keysOfOpenValues.push(new Set());
  };
  const end = (): void => void keysOfOpenValues.pop();
  visit(
    text,
    {
      onObjectBegin: begin,
      onArrayBegin: begin,
      onObjectEnd: end,
      onArrayEnd: end,
      onObjectProperty(key, position) {
        if (keysOfOpenValues.at(-1)?.has(key)) repeated.push([key, position]);
        keysOfOpenValues.at(-1)?.add(key);
      },
      onError(code, position) {
        const cause = causeAt(text, position, printParseErrorCode(code));
        throw new Error(`not valid JSON; ${cause} (${placeIn(text, position)})`);
      },
    },
    { disallowComments: true },
  );
  return repeated;
}

export function repeatedKey(name: string, text: string, position: number): string {
  return `"${name}" occurs twice, and the value at ${placeIn(text, position)} replaces the earlier one; remove one of them`;
}

function causeAt(text: string, position: number, code: string): string {
  const [before, rest] = [text.slice(0, position).trimEnd(), text.slice(position)];
  if (/Escape|Unicode/.test(code)) return 'write each backslash twice';
  if (rest === '' || code === 'UnexpectedEndOfString') return 'look for a missing bracket or quote at its end';
  if (rest.startsWith('```')) return 'this line is the fence of a Markdown code block; remove the lines with ```';
  if (/^(\/[/*]|#)/.test(rest)) return 'JSON has no comments';
  if (/^[}\]]/.test(rest) && before.endsWith(',')) return 'remove the comma before the closing bracket';
  if (/^['“”„‘’]/.test(rest)) return 'use straight double quotes';
  if (/^[^\S\t\n\r ]|^\p{Cf}/u.test(rest)) return 'remove the invisible character';
  return 'look for missing quotes and commas';
}
