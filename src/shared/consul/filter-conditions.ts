/**
 * This file builds the conditions of a Consul filter, and turns them into a function. The values that a filter lists for one
 * field become one comparison with a set, so a list of 1,000 services costs as little as one name.
 */

import { RegistryError } from '../replicated/errors.ts';

/** Describes the fields that a filter can select in an object. `[Shape]` is an array whose elements have that shape. */
export type Shape =
  'text' | 'number' | 'flag' | 'texts' | 'map' | readonly [Shape] | { readonly [field: string]: Shape };

export type Filter = (object: unknown) => boolean;

export type Operator = '==' | 'contains' | 'is empty';

export interface Comparison {
  readonly kind: 'comparison';
  readonly selector: readonly string[];
  readonly operator: Operator;
  /** The shape of the selected field. */
  readonly shape: Shape;
  /** The comparison holds if it holds for one of these values. */
  readonly values: string[];
  /** Only a comparison inside an array is negated here: it holds if any element differs, which `not` cannot express. */
  readonly isNegated: boolean;
}

export type Condition =
  | Comparison
  | { readonly kind: 'not'; readonly operand: Condition }
  | { readonly kind: 'and' | 'or'; readonly operands: readonly Condition[] };

export interface WrittenComparison extends Pick<Comparison, 'selector' | 'operator' | 'isNegated'> {
  readonly value: string;
}

/** @throws RegistryError `invalid_parameter` if the objects have no such field, or if its type does not fit */
export function compare(root: Shape, { selector, operator, isNegated, value }: WrittenComparison): Condition {
  const { shape, isInArray } = findField(root, selector);
  if (selector.length === 0 || !canCompare(shape, operator, value)) {
    throw invalidFilter(`${quote(selector.join('.'))} is not a field that ${operator} can compare with this value.`);
  }
  const plain = { kind: 'comparison', selector, operator, shape, isNegated: isNegated && isInArray } as const;
  const comparison = { ...plain, values: [value] };
  return isNegated && !isInArray ? negate(comparison) : comparison;
}

function findField(root: Shape, selector: readonly string[]): { readonly shape: Shape; readonly isInArray: boolean } {
  let [shape, isInArray] = [root, false];
  for (const field of selector) {
    for (; Array.isArray(shape); shape = shape[0]) isInArray = true;
    const fields = typeof shape === 'object' ? (shape as Readonly<Record<string, Shape>>) : {};
    const inner = shape === 'map' ? 'text' : Object.hasOwn(fields, field) ? fields[field] : undefined;
    if (inner === undefined) {
      const hint = typeof shape === 'object' ? ` Use ${Object.keys(fields).join(', ')}.` : '';
      throw invalidFilter(`The selector ${quote(selector.join('.'))} is not supported.${hint}`);
    }
    shape = inner;
  }
  return { shape, isInArray };
}

function canCompare(shape: Shape, operator: Operator, value: string): boolean {
  const canContain = shape === 'text' || shape === 'texts' || shape === 'map';
  if (operator === 'is empty') return canContain || Array.isArray(shape);
  if (operator === 'contains') return canContain;
  if (shape === 'number') return /^-?\d+$/.test(value);
  return shape === 'flag' ? /^(true|false)$/.test(value) : shape === 'text';
}

export function negate(operand: Condition): Condition {
  return operand.kind === 'not' ? operand.operand : { kind: 'not', operand };
}

/** Joins conditions, and merges `A == 1 or A == 2`, and also `A != 1 and A != 2`. It takes over the given conditions. */
export function combine(kind: 'and' | 'or', given: readonly Condition[]): Condition {
  if (given.length === 1) return given[0] as Condition;
  const firstOfField = new Map<string, Comparison>();
  const operands: Condition[] = [];
  for (const operand of given.flatMap((each) => (each.kind === kind ? each.operands : each))) {
    const listed = kind === 'or' ? operand : negate(operand);
    if (isListable(listed)) {
      const field = JSON.stringify([listed.operator, listed.selector]);
      const first = firstOfField.get(field);
      if (first) {
        for (const value of listed.values) first.values.push(value);
        continue;
      }
      firstOfField.set(field, listed);
    }
    operands.push(operand);
  }
  return operands.length === 1 ? (operands[0] as Condition) : { kind, operands };
}

/** A set cannot search a text for substrings, so each `contains` on a text stays a comparison of its own. */
function isListable(condition: Condition): condition is Comparison {
  if (condition.kind !== 'comparison' || condition.isNegated) return false;
  return condition.operator === '==' || (condition.operator === 'contains' && condition.shape !== 'text');
}

/** Returns the most comparisons that the condition makes for one object. */
export function countComparisons(condition: Condition): number {
  if (condition.kind === 'comparison') return 1;
  if (condition.kind === 'not') return countComparisons(condition.operand);
  return condition.operands.reduce((sum, operand) => sum + countComparisons(operand), 0);
}

/** @param root the shape for which `compare` has built the comparisons */
export function compile(root: Shape, condition: Condition): Filter {
  if (condition.kind === 'comparison') return compileSelection(root, condition.selector, condition);
  if (condition.kind === 'not') {
    const filter = compile(root, condition.operand);
    return (object) => !filter(object);
  }
  const filters = condition.operands.map((operand) => compile(root, operand));
  if (condition.kind === 'or') return (object) => filters.some((filter) => filter(object));
  return (object) => filters.every((filter) => filter(object));
}

type Fields = Readonly<Record<string, unknown>>;

/** An array of objects matches if any of its elements matches. @param path the part of the selector below `shape` */
function compileSelection(shape: Shape, path: readonly string[], comparison: Comparison): Filter {
  const [field, ...rest] = path;
  const { operator, isNegated } = comparison;
  if (field === undefined) {
    const holds = compileTest(comparison);
    return (selected) => holds(selected) !== isNegated;
  }
  if (Array.isArray(shape)) {
    const filter = compileSelection(shape[0], path, comparison);
    return (list) => (list as readonly unknown[]).some(filter);
  }
  const inner = shape === 'map' ? 'text' : ((shape as Fields)[field] as Shape);
  const filter = compileSelection(inner, rest, comparison);
  // Responses omit an empty `Kind`, so a missing field counts as an empty string.
  if (shape !== 'map') return (object) => filter((object as Fields)[field] ?? '');
  const ifAbsent = (operator === 'is empty') !== isNegated;
  return (object) => (Object.hasOwn(object as Fields, field) ? filter((object as Fields)[field]) : ifAbsent);
}

function compileTest({ operator, shape, values }: Comparison): Filter {
  const [value = ''] = values;
  const listed = new Set(values);
  if (operator === '==') return (selected) => listed.has(String(selected));
  if (operator === 'is empty') {
    if (shape === 'map') return (selected) => Object.keys(selected as object).length === 0;
    return (selected) => (selected as ArrayLike<unknown>).length === 0;
  }
  if (values.length === 1) {
    if (shape === 'map') return (selected) => Object.hasOwn(selected as object, value);
    return (selected) => (selected as string).includes(value);
  }
  const entriesOf = shape === 'map' ? Object.keys : Object.values;
  return (selected) => entriesOf(selected as object).some((entry) => listed.has(entry));
}

/** Quotes a part of a filter for an error message. */
export function quote(text: string): string {
  return JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}…` : text);
}

export function invalidFilter(problem: string): RegistryError {
  return new RegistryError('invalid_parameter', `The filter is not valid. ${problem}`, { field: 'filter' });
}
