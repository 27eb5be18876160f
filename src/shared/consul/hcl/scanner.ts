import { HclError } from './hcl-error.ts';

type Punctuation = '{' | '}' | '[' | ']' | '=' | ',';

/** A `word` has no quotes, and can only be a key. A `string` can be a key or a value. A `literal` can only be a value. */
type Content =
  | { readonly kind: Punctuation | 'end' }
  | { readonly kind: 'word' | 'string'; readonly value: string }
  | { readonly kind: 'literal'; readonly value: string | number | boolean };

export type Token = Content & { readonly position: number };

const spaceOrComment = /[ \t\r\n]+|(?:#|\/\/)[^\n]*|\/\*.*?\*\//sy;
const punctuation = /[{}[\]=,]/y;
const word = /[\p{L}_][\p{L}\p{Nd}_.-]*/uy;

/** This also takes what clings to a number, so that `10s` and `10.0.0.1` are reported as a whole. */
const numberLike = /(?:-?\d|\.\d)[\w.+-]*/y;
const wholeNumber = /^(-?)(?:0x([\da-f]+)|0([0-7]*)|([1-9]\d*))$/i;
const fraction = /^-?(?:\d+\.\d*|\.\d+|\d+(?=e))(?:e[+-]?\d+)?$/i;

const plainCharacters = /[^"\\$\n]+|\$(?!\{)/y;
const byteEscape = /\\(?:x[\da-fA-F]{2}|[0-3][0-7]{2})/y;
const unicodeEscape = /\\(?:u[\da-fA-F]{4}|U[\da-fA-F]{8})/y;
const letterEscapes = new Map([...'abfnrtv\\"'].map((letter, at) => [letter, '\x07\b\f\n\r\t\v\\"'.charAt(at)]));
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const heredocStart = /<<-?[\p{L}\p{Nd}_]+\n/uy;

const adviceByCharacter: readonly (readonly [RegExp, string])[] = [
  [/^\/\*/, 'this comment does not end; close it with */'],
  [/^</, 'a heredoc begins with <<NAME or <<-NAME, and nothing else may follow on that line'],
  [/^['‘’“”]/, 'put text in straight double quotes (")'],
  [/^:/, 'write = between a key and its value, and not a colon'],
  [/^`/, 'remove the backticks, such as the fence of a Markdown code block'],
  [/^\u00A0/, 'this is a no-break space (U+00A0); replace it with a normal space'],
];

/** Splits HCL into tokens, and skips white space and comments. All lines of the text must end with a line feed alone. */
export class Scanner {
  readonly #text: string;
  #position = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** @throws HclError */
  next(): Token {
    while (this.#take(spaceOrComment));
    const position = this.#position;
    return { position, ...this.#content(position) };
  }

  error(position: number, problem: string): HclError {
    return new HclError(this.#text, position, problem);
  }

  #content(start: number): Content {
    if (start === this.#text.length) return { kind: 'end' };
    if (this.#text[start] === '"') return { kind: 'string', value: this.#string(start) };
    const mark = this.#take(punctuation);
    if (mark) return { kind: mark as Punctuation };
    const name = this.#take(word);
    if (name === 'true' || name === 'false') return { kind: 'literal', value: name === 'true' };
    if (name) return { kind: 'word', value: name };
    const digits = this.#take(numberLike);
    if (digits) return { kind: 'literal', value: this.#number(digits, start) };
    const opening = this.#take(heredocStart);
    if (opening) return { kind: 'literal', value: this.#heredoc(opening, start) };
    const advice = adviceByCharacter.find(([pattern]) => pattern.test(this.#text.slice(start, start + 2)))?.[1];
    throw this.error(start, advice ?? 'this character is allowed only in double quotes; remove it, or add the quotes');
  }

  /** Moves past a match of the sticky pattern. @returns the match, or an empty string */
  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#position;
    const match = pattern.exec(this.#text)?.[0] ?? '';
    this.#position += match.length;
    return match;
  }

  /** A whole number with a leading zero is octal. Whole numbers have 64 bits in HCL. */
  #number(written: string, start: number): number {
    const [isWhole, sign, hex, octal, decimal] = wholeNumber.exec(written) ?? [];
    if (!isWhole && !fraction.test(written)) {
      const problem = /^-?\d+$/.test(written)
        ? 'a number that begins with 0 is octal, and has no 8 or 9; remove the leading zero'
        : 'this is not a number; put times, addresses and other text in double quotes';
      throw this.error(start, problem);
    }
    const value = isWhole ? Number(decimal ?? (hex ? `0x${hex}` : `0o0${octal}`)) * (sign ? -1 : 1) : Number(written);
    if (Math.abs(value) <= (isWhole ? 2 ** 63 : Number.MAX_VALUE)) return value;
    throw this.error(start, 'this number is too large; put it in double quotes if it is text');
  }

  #string(start: number): string {
    let value = '';
    for (this.#position++; ;) {
      const next = this.#text[this.#position];
      if (next === '"') break;
      if (next === undefined || next === '\n') {
        throw this.error(start, 'this string does not end on its line; close it with ", or use a heredoc');
      }
      value += next === '\\' ? this.#escape() : this.#take(plainCharacters) || this.#interpolation();
    }
    this.#position++;
    return value;
  }

  /** Nothing is evaluated. The text up to the matching brace stays as it is, with its quotes, backslashes and line breaks. */
  #interpolation(): string {
    const start = this.#position;
    for (let at = start + 1, open = 0; at < this.#text.length; at++) {
      if (this.#text[at] === '{') open++;
      if (this.#text[at] === '}' && --open === 0) {
        this.#position = at + 1;
        return this.#text.slice(start, this.#position);
      }
    }
    throw this.error(start, 'the brace after this $ is never closed; close it, or write the $ as \\x24');
  }

  #escape(): string {
    const start = this.#position;
    const simple = letterEscapes.get(this.#text.charAt(start + 1));
    if (simple) {
      this.#position += 2;
      return simple;
    }
    const unicode = this.#take(unicodeEscape);
    if (unicode) {
      const code = Number.parseInt(unicode.slice(2), 16);
      if (code <= 0x10ffff && (code < 0xd800 || code > 0xdfff)) return String.fromCodePoint(code);
      throw this.error(start, 'this escape is no Unicode character; write the character itself');
    }
    return this.#escapedBytes(start);
  }

  /** Hexadecimal and octal escapes stand for bytes, so several of them can form one character. */
  #escapedBytes(start: number): string {
    const bytes: number[] = [];
    for (let each = this.#take(byteEscape); each; each = this.#take(byteEscape)) {
      bytes.push(each[1] === 'x' ? Number.parseInt(each.slice(2), 16) : Number.parseInt(each.slice(1), 8));
    }
    if (bytes.length === 0) throw this.error(start, 'HCL has no such escape; write a backslash as \\\\');
    try {
      return utf8.decode(Uint8Array.from(bytes));
    } catch {
      throw this.error(start, 'these escaped bytes are not UTF-8; write the character itself');
    }
  }

  /** `<<-` removes the indentation of the closing line from all lines, but only if every line has that indentation. */
  #heredoc(opening: string, start: number): string {
    const name = opening.replace(/^<<-?/, '').trimEnd();
    const lines: string[] = [];
    while (this.#position < this.#text.length) {
      const line = this.#take(/[^\n]*\n?/y);
      const indentation = /^[ \t]*/.exec(line)?.[0] ?? '';
      if (line.slice(indentation.length).replace('\n', '') !== name) lines.push(line);
      else if (!opening.startsWith('<<-')) return lines.join('') + indentation;
      else {
        const removed = lines.every((each) => each.startsWith(indentation)) ? indentation.length : 0;
        return lines.map((each) => each.slice(removed)).join('');
      }
    }
    throw this.error(start, 'this heredoc does not end; close it with a line that has only its name');
  }
}
