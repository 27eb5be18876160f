/*
 * A report never searches or edits a finished sentence. Its sentences keep the values that a surface shows in its own way
 * as typed parts: the terminal writes a time in the local zone, and the web UI turns a name into a link.
 */

import { formatLocalTime, type ListOptions, punctuateList } from './formats.ts';

export const partKinds = ['words', 'time', 'command', 'service', 'instance'] as const;

export interface TextPart {
  /** A later release can add kinds. Show the text of an unknown kind as it is. */
  readonly kind: (typeof partKinds)[number];
  /** A time is in UTC (RFC 3339), and a command has no quotation marks. */
  readonly text: string;
}

export interface Phrase {
  readonly text: string;
  /** The same text in typed parts. The field is absent if the text has only words. */
  readonly parts?: readonly TextPart[] | undefined;
}

/** `false`, `null` and `undefined` stand for no text, so that a condition can omit a piece. */
export type Wording = Phrase | string | number | false | null | undefined;

/** Works like a template literal, and keeps the typed parts of its values: phrase`It failed at ${timeOf(atMs)}.` */
export function phrase(words: TemplateStringsArray, ...values: readonly Wording[]): Phrase {
  return concatenate(words.flatMap((each, at) => [each, values[at]]));
}

/** Joins the pieces that are not empty. */
export function joinPhrases(pieces: readonly Wording[], separator = ' '): Phrase {
  const present = pieces.filter((piece) => partsOf(piece).length > 0);
  return concatenate(present.flatMap((piece, at) => [at > 0 && separator, piece]));
}

/** Works like `formatList`. */
export function listPhrases(items: readonly Wording[], options?: ListOptions): Phrase {
  return concatenate(punctuateList(items, options));
}

/** Completes a clause to a sentence. A name or another typed part at its start keeps its spelling. */
export function toSentence(clause: Wording): Phrase {
  const [first, ...rest] = partsOf(clause);
  const start =
    first?.kind === 'words' ? first.text.charAt(0).toUpperCase() + first.text.slice(1) : first && from([first]);
  return concatenate([start, from(rest), '.']);
}

export function typed(kind: TextPart['kind'], text: string): Phrase {
  return from([{ kind, text }]);
}

/** Returns a time in whole seconds, in a form that `--at` accepts. */
export function timeOf(epochMs: number): Phrase {
  return typed('time', `${new Date(epochMs).toISOString().slice(0, 19)}Z`);
}

/** Writes a phrase for a terminal, with its times in the local zone. A phrase without parts keeps its times in UTC. */
export function writeLocally(wording: Phrase, nowMs = Date.now()): string {
  return partsOf(wording)
    .map((part) => (part.kind === 'time' ? formatLocalTime(part.text, nowMs) : writePart(part)))
    .join('');
}

export function partsOf(wording: Wording): readonly TextPart[] {
  if (wording === false || wording === null || wording === undefined) return [];
  const { text, parts } = typeof wording === 'object' ? wording : { text: String(wording), parts: undefined };
  return parts ?? (text ? [{ kind: 'words', text }] : []);
}

function concatenate(pieces: readonly Wording[]): Phrase {
  const parts: TextPart[] = [];
  for (const part of pieces.flatMap(partsOf)) {
    const continuesWords = part.kind === 'words' && parts.at(-1)?.kind === 'words';
    parts.push(continuesWords ? { kind: 'words', text: parts.pop()?.text + part.text } : part);
  }
  return from(parts);
}

function from(parts: readonly TextPart[]): Phrase {
  const text = parts.map(writePart).join('');
  return parts.some(({ kind }) => kind !== 'words') ? { text, parts } : { text };
}

function writePart({ kind, text }: TextPart): string {
  return kind === 'command' ? `"${text}"` : text;
}
