import type { RegistryError } from '../replicated/errors.ts';
import {
  type Comparison,
  type Condition,
  combine,
  compare,
  compile,
  countComparisons,
  type Filter,
  invalidFilter,
  negate,
  type Operator,
  quote,
  type Shape,
} from './filter-conditions.ts';

export type { Comparison, Filter, Shape };

/** This limits the work of a read, because each comparison of a filter runs for each instance. */
export const maxFilterComparisons = 500;
const maxDepth = 20;

const token = /\s*("(?:[^"\\]|\\.)*"|`[^`]*`|==|!=|[()[\]]|[\w./:-]+)\s*/y;

const syntax = 'Use ==, !=, in, contains and "is empty", with and, or, not and parentheses.';

/** Parses Consul's filter language, except for regular expressions and quantifiers. @throws RegistryError `invalid_parameter` */
export function parseFilter(text: string, shape: Shape): Filter {
  return compile(shape, parseCondition(text, shape));
}

/** Lists the comparisons of a filter. Each has `isNegated` set if the filter asks for its opposite. */
export function comparisonsIn(text: string, shape: Shape): Comparison[] {
  const listed = (condition: Condition, isNegated: boolean): Comparison[] => {
    if (condition.kind === 'comparison') return [{ ...condition, isNegated: condition.isNegated !== isNegated }];
    if (condition.kind === 'not') return listed(condition.operand, !isNegated);
    return condition.operands.flatMap((operand) => listed(operand, isNegated));
  };
  return listed(parseCondition(text, shape), false);
}

function parseCondition(text: string, shape: Shape): Condition {
  const tokens: string[] = [];
  for (token.lastIndex = 0; token.lastIndex < text.length;) {
    const at = token.lastIndex;
    const found = token.exec(text)?.[1];
    if (found === undefined) throw invalidFilter(`Character ${at + 1} is not expected. ${syntax}`);
    tokens.push(found);
  }
  const parser = new Parser(tokens.reverse(), shape);
  const condition = parser.alternatives(0);
  if (tokens.length > 0) throw parser.unexpected();
  const comparisons = countComparisons(condition);
  if (comparisons <= maxFilterComparisons) return condition;
  throw invalidFilter(
    `It has ${comparisons} comparisons, and the limit is ${maxFilterComparisons}. A list of values for one field counts as one comparison, so write such a list as (A == "x" or A == "y"), or split the filter.`,
  );
}

/** A recursive descent parser. The given list has the tokens in reverse order, and the parser removes each token that it has read. */
class Parser {
  readonly #tokens: string[];
  readonly #shape: Shape;

  constructor(tokens: string[], shape: Shape) {
    this.#tokens = tokens;
    this.#shape = shape;
  }

  get #next(): string | undefined {
    return this.#tokens.at(-1);
  }

  alternatives(depth: number): Condition {
    const alternatives: Condition[] = [];
    do {
      const all: Condition[] = [];
      do all.push(this.#term(depth));
      while (this.#take('and'));
      alternatives.push(combine('and', all));
    } while (this.#take('or'));
    return combine('or', alternatives);
  }

  #term(depth: number): Condition {
    if (depth > maxDepth) throw invalidFilter(`It must have at most ${maxDepth} levels.`);
    if (this.#take('not')) return negate(this.#term(depth + 1));
    if (!this.#take('(')) return this.#comparison();
    const condition = this.alternatives(depth + 1);
    if (!this.#take(')')) throw this.unexpected();
    return condition;
  }

  #comparison(): Condition {
    const left = this.#operand();
    const selected = (operator: Operator, isNegated: boolean, value = '', selector = left.path) =>
      compare(this.#shape, { selector, operator, isNegated, value });
    if (this.#take('==')) return selected('==', false, this.#operand().value);
    if (this.#take('!=')) return selected('==', true, this.#operand().value);
    const isState = this.#take('is');
    const isNegated = this.#take('not');
    if (isState && this.#take('empty')) return selected('is empty', isNegated);
    if (!isState && this.#take('in')) return selected('contains', isNegated, left.value, this.#operand().path);
    if (!isState && this.#take('contains')) return selected('contains', isNegated, this.#operand().value);
    throw this.unexpected();
  }

  /** Reads a word both as a value and as a selector, because only the operator after it decides which one it is. */
  #operand(): { readonly value: string; readonly path: readonly string[] } {
    if (/^["`]/.test(this.#next ?? '')) return { value: this.#quoted(), path: [] };
    if (!/^[\w-]/.test(this.#next ?? '')) throw this.unexpected();
    const value = this.#tokens.pop() ?? '';
    const path = value.split('.');
    while (this.#take('[')) {
      path.push(this.#quoted());
      if (!this.#take(']')) throw this.unexpected();
    }
    return { value, path };
  }

  #quoted(): string {
    const text = this.#next ?? '';
    try {
      const value: unknown = text.startsWith('`') ? text.slice(1, -1) : JSON.parse(text);
      if (typeof value === 'string' && this.#take(text)) return value;
    } catch {
      // A token that is not a valid string gets the error below.
    }
    throw this.unexpected();
  }

  #take(expected: string): boolean {
    return this.#next === expected && this.#tokens.pop() !== undefined;
  }

  unexpected(): RegistryError {
    const next = this.#next;
    return invalidFilter(`${next === undefined ? 'It ends too early' : `${quote(next)} is not expected`}. ${syntax}`);
  }
}
