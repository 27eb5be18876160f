import { RegistryError } from '../model/errors.ts';

/** Describes the fields that a filter can select in an object. `[Shape]` is an array whose elements have that shape. */
export type Shape =
  | 'text'
  | 'number'
  | 'flag'
  | 'texts'
  | 'map'
  | readonly [Shape]
  | { readonly [field: string]: Shape };

export type Filter = (object: unknown) => boolean;

/** This limits the work of a read, because each comparison of a filter runs for each instance. */
const maxCharacters = 2_000;
const maxDepth = 20;

const token = /\s*("(?:[^"\\]|\\.)*"|`[^`]*`|==|!=|[()[\]]|[\w./:-]+)\s*/y;

const syntax = 'Use ==, !=, in, contains and "is empty", with and, or, not and parentheses.';

/** Parses Consul's filter language, except for regular expressions and quantifiers. @throws RegistryError `invalid_parameter` */
export function parseFilter(text: string, shape: Shape): Filter {
  if (text.length > maxCharacters) throw invalid(`It must have at most ${maxCharacters} characters.`);
  const tokens: string[] = [];
  for (token.lastIndex = 0; token.lastIndex < text.length; ) {
    const at = token.lastIndex;
    const found = token.exec(text)?.[1];
    if (found === undefined) throw invalid(`Character ${at + 1} is not expected. ${syntax}`);
    tokens.push(found);
  }
  const parser = new Parser(tokens, shape);
  const filter = parser.alternatives(0);
  if (tokens.length > 0) throw parser.unexpected();
  return filter;
}

/** A recursive descent parser. It removes each token that it has read from the given list. */
class Parser {
  readonly #tokens: string[];
  readonly #shape: Shape;

  constructor(tokens: string[], shape: Shape) {
    this.#tokens = tokens;
    this.#shape = shape;
  }

  alternatives(depth: number): Filter {
    const alternatives: Filter[][] = [];
    do {
      const all: Filter[] = [];
      do all.push(this.#term(depth));
      while (this.#take('and'));
      alternatives.push(all);
    } while (this.#take('or'));
    return (object) => alternatives.some((all) => all.every((filter) => filter(object)));
  }

  #term(depth: number): Filter {
    if (depth > maxDepth) throw invalid(`It must have at most ${maxDepth} levels.`);
    if (this.#take('not')) {
      const filter = this.#term(depth + 1);
      return (object) => !filter(object);
    }
    if (!this.#take('(')) return this.#comparison();
    const filter = this.alternatives(depth + 1);
    if (!this.#take(')')) throw this.unexpected();
    return filter;
  }

  #comparison(): Filter {
    const left = this.#operand();
    const selected = (operator: Operator, isNegated: boolean, value = '', selector = left.path) =>
      comparing(this.#shape, selector, { selector, operator, isNegated, value });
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
    if (/^["`]/.test(this.#tokens[0] ?? '')) return { value: this.#quoted(), path: [] };
    if (!/^[\w-]/.test(this.#tokens[0] ?? '')) throw this.unexpected();
    const value = this.#tokens.shift() ?? '';
    const path = value.split('.');
    while (this.#take('[')) {
      path.push(this.#quoted());
      if (!this.#take(']')) throw this.unexpected();
    }
    return { value, path };
  }

  #quoted(): string {
    const [text = ''] = this.#tokens;
    try {
      const value: unknown = text.startsWith('`') ? text.slice(1, -1) : JSON.parse(text);
      if (typeof value === 'string' && this.#take(text)) return value;
    } catch {
      // A token that is not a valid string gets the error below.
    }
    throw this.unexpected();
  }

  #take(expected: string): boolean {
    return this.#tokens[0] === expected && this.#tokens.shift() !== undefined;
  }

  unexpected(): RegistryError {
    const [next] = this.#tokens;
    return invalid(
      `${next === undefined ? 'It ends too early' : `${JSON.stringify(next)} is not expected`}. ${syntax}`,
    );
  }
}

type Operator = '==' | 'contains' | 'is empty';

interface Comparison {
  readonly selector: readonly string[];
  readonly operator: Operator;
  readonly isNegated: boolean;
  readonly value: string;
}

type Fields = Readonly<Record<string, unknown>>;

/** An array of objects matches if any of its elements matches. @param path the part of the selector below `shape` */
function comparing(shape: Shape, path: readonly string[], comparison: Comparison): Filter {
  const [field, ...rest] = path;
  const { selector, operator, isNegated, value } = comparison;
  if (field === undefined) {
    const holds = testOf(shape, operator, value);
    if (holds && selector.length > 0) return (selected) => holds(selected) !== isNegated;
    throw invalid(`${JSON.stringify(selector.join('.'))} is not a field that ${operator} can compare with this value.`);
  }
  if (Array.isArray(shape)) {
    const filter = comparing(shape[0], path, comparison);
    return (list) => (list as readonly unknown[]).some(filter);
  }
  const fields = typeof shape === 'object' ? (shape as Readonly<Record<string, Shape>>) : {};
  const inner = shape === 'map' ? 'text' : Object.hasOwn(fields, field) ? fields[field] : undefined;
  if (inner === undefined) {
    const hint = typeof shape === 'object' ? ` Use ${Object.keys(fields).join(', ')}.` : '';
    throw invalid(`The selector ${JSON.stringify(selector.join('.'))} is not supported.${hint}`);
  }
  const filter = comparing(inner, rest, comparison);
  // Responses omit an empty `Kind`, so a missing field counts as an empty string.
  if (shape !== 'map') return (object) => filter((object as Fields)[field] ?? '');
  const ifAbsent = (operator === 'is empty') !== isNegated;
  return (object) => (Object.hasOwn(object as Fields, field) ? filter((object as Fields)[field]) : ifAbsent);
}

function testOf(shape: Shape, operator: Operator, value: string): Filter | null {
  const isCollection = shape === 'texts' || shape === 'map' || shape === 'text' || Array.isArray(shape);
  if (operator === 'is empty') return isCollection ? (selected) => Object.keys(selected as object).length === 0 : null;
  if (operator === 'contains') {
    if (shape === 'map') return (selected) => Object.hasOwn(selected as object, value);
    return shape === 'text' || shape === 'texts' ? (selected) => (selected as string).includes(value) : null;
  }
  const isOfType =
    shape === 'text' ||
    (shape === 'number' && /^-?\d+$/.test(value)) ||
    (shape === 'flag' && /^(true|false)$/.test(value));
  return isOfType ? (selected) => String(selected) === value : null;
}

function invalid(problem: string): RegistryError {
  return new RegistryError('invalid_parameter', `The filter is not valid. ${problem}`, { field: 'filter' });
}
