import { HclError } from './hcl-error.ts';
import { Scanner, type Token } from './scanner.ts';

/**
 * Reads version 1 of HCL, the language of Consul's configuration files, into the values that Consul gets from it:
 *
 *     a { b = 1 }      {"a": [{"b": 1}]}             A block is a list of one object. So is `a = { b = 1 }`.
 *     a "x" { b = 1 }  {"a": [{"x": [{"b": 1}]}]}    A label is a block around the block.
 *     a {} a {}        {"a": [{}, {}]}               The blocks and lists of a repeated key are joined.
 *     a = 1 a = 2      {"a": 2}                      Any other value replaces the earlier value.
 */

export type HclValue = string | number | boolean | readonly HclValue[] | HclObject;

export interface HclObject {
  readonly [key: string]: HclValue;
}

/** How an object is written in the text. */
export interface HclBlock {
  /** The offset of its key, or of its brace if it is an element of a list. */
  readonly position: number;
  readonly hasLabel: boolean;
}

export interface HclDocument {
  readonly root: HclObject;
  /** The text to which positions refer. It has no byte order mark and no CRLF. */
  readonly text: string;
  /** Has every object below `root`. */
  readonly blocks: ReadonlyMap<unknown, HclBlock>;
  /** The offset of each key, for `root` and for every object in braces. A repeated key has its last offset. */
  readonly keys: ReadonlyMap<unknown, ReadonlyMap<string, number>>;
}

/** Each block, label and list counts as one level of nesting. */
export const hclLimits = { characters: 1_000_000, nesting: 32 } as const;

/** @param text the result of `decodeSavedText` @throws HclError */
export function parseHcl(text: string): HclDocument {
  if (text.length > hclLimits.characters) {
    const limit = hclLimits.characters.toLocaleString('en-US');
    throw new HclError(text, hclLimits.characters, `a file can have at most ${limit} characters; split the file`);
  }
  const parser = new Parser(text);
  return { root: parser.entries(0), text, blocks: parser.blocks, keys: parser.keys };
}

class Parser {
  readonly blocks = new Map<HclObject, HclBlock>();
  readonly keys = new Map<HclObject, ReadonlyMap<string, number>>();
  readonly #scanner: Scanner;
  /** The first token that is not consumed yet. */
  #token: Token;

  constructor(text: string) {
    this.#scanner = new Scanner(text);
    this.#token = this.#scanner.next();
  }

  /** Reads up to the brace that closes `opening`, or the whole text if there is no `opening`. */
  entries(depth: number, opening?: Token): HclObject {
    // In a map, a key such as `__proto__` is only data. `Object.fromEntries` keeps it so.
    const entries = new Map<string, HclValue>();
    const positions = new Map<string, number>();
    while (!this.#skip(opening ? '}' : 'end')) {
      const key = this.#advance();
      if (opening && key.kind === 'end') throw this.#error(opening, 'this { is never closed; add a }');
      if (key.kind === '}') throw this.#error(key, 'this } closes nothing; remove it');
      if (key.kind !== 'word' && key.kind !== 'string') {
        throw this.#error(key, 'a key must come here; put a key in double quotes if it does not begin with a letter');
      }
      const isAttribute = this.#skip('=');
      const value = isAttribute && this.#token.kind !== '{' ? this.#value(depth) : [this.#block(key, depth + 1)];
      entries.set(key.value, this.#joined(entries.get(key.value), value, key));
      positions.set(key.value, key.position);
      this.#skip(',');
    }
    const object = Object.fromEntries(entries);
    this.keys.set(object, positions);
    return object;
  }

  /** Reads the labels and the body that follow `key`. */
  #block(key: Token, depth: number, first: Token = key): HclObject {
    const next = this.#advance();
    this.#limitNesting(depth, next);
    const hasLabel = next.kind === 'word' || next.kind === 'string';
    if (!hasLabel && next.kind !== '{') {
      throw this.#error(first, 'this key needs = and a value, or a block in { }');
    }
    const block = hasLabel ? { [next.value]: [this.#block(next, depth + 1, first)] } : this.entries(depth, next);
    this.blocks.set(block, { position: key.position, hasLabel });
    return block;
  }

  #value(depth: number): HclValue {
    if (this.#token.kind === '{') return this.#block(this.#token, depth + 1);
    const token = this.#advance();
    if (token.kind === 'string' || token.kind === 'literal') return token.value;
    if (token.kind === '[') return this.#list(token, depth + 1);
    const advice = token.kind === 'word' ? 'put text in double quotes' : 'write a string, a number or a list';
    throw this.#error(token, `a value must come here; ${advice}`);
  }

  #list(opening: Token, depth: number): HclValue[] {
    this.#limitNesting(depth, opening);
    const values: HclValue[] = [];
    for (let isSeparated = true; ; isSeparated = false) {
      while (this.#skip(',')) isSeparated = true;
      if (this.#skip(']')) return values;
      if (this.#token.kind === 'end') throw this.#error(opening, 'this [ is never closed; add a ]');
      if (!isSeparated) throw this.#error(this.#token, 'add a comma before this place, or close the list with ]');
      values.push(this.#value(depth));
    }
  }

  #joined(earlier: HclValue | undefined, later: HclValue, key: Token): HclValue {
    if (earlier !== undefined && typeof earlier !== typeof later) {
      throw this.#error(key, 'this key already has a value of another type; remove one of the two');
    }
    if (!Array.isArray(earlier) || !Array.isArray(later)) return later;
    // A copy for each repetition would take quadratic time.
    for (const value of later) earlier.push(value);
    return earlier;
  }

  #limitNesting(depth: number, token: Token): void {
    if (depth <= hclLimits.nesting) return;
    throw this.#error(token, `blocks and lists can nest at most ${hclLimits.nesting} levels deep; close some of them`);
  }

  #advance(): Token {
    const token = this.#token;
    this.#token = this.#scanner.next();
    return token;
  }

  #skip(kind: Token['kind']): boolean {
    const matches = this.#token.kind === kind;
    if (matches) this.#advance();
    return matches;
  }

  #error({ position }: Token, problem: string): HclError {
    return this.#scanner.error(position, problem);
  }
}
