/** This file defines the `claims` of a JWT rule, and finds the mistakes in them (docs/workloads.md). */

import { isObject } from '../../../shared/base/is-object.ts';

type Scalar = string | number | boolean;

/** A list names alternatives. A map describes the fields of a nested claim. */
export type ClaimPattern = Scalar | readonly Scalar[] | ClaimPatterns;

export interface ClaimPatterns {
  readonly [claim: string]: ClaimPattern;
}

/** A placeholder such as `{name}` captures a part of a claim, and inserts that part into the rights of the rule. */
export const placeholder = /\{([a-z]+)\}/g;

/** Longer claims match no rule, because matching them could take too long. */
export const maxClaimCharacters = 500;

export const placeholdersIn = (text: string): string[] => text.match(placeholder) ?? [];

/** A placeholder takes only the characters of a service name, so no claim can bring a `*` into a right. */
export function expressionOf(pattern: string): RegExp {
  const source = pattern.replace(/\{([a-z]+)\}|\W/g, (text, name?: string) =>
    name ? `(?<${name}>[a-z0-9-]+)` : text === '*' ? '.*' : `\\${text}`,
  );
  return new RegExp(`^${source}$`);
}

/** One claim that a rule demands. */
export interface ClaimCondition {
  readonly path: readonly string[];
  /** One of these values must match. They are not validated yet. */
  readonly alternatives: readonly unknown[];
}

/** Flattens nested patterns. An empty map stays as a value, so that `problemOf` reports it. */
export function conditionsOf(
  claims: Readonly<Record<string, unknown>>,
  parent: readonly string[] = [],
): ClaimCondition[] {
  return Object.entries(claims).flatMap(([claim, value]) => {
    const path = [...parent, claim];
    if (isObject(value) && Object.keys(value).length > 0) return conditionsOf(value, path);
    return { path, alternatives: Array.isArray(value) ? value : [value] };
  });
}

/** Returns the text of a pattern that a claim must contain literally. */
export const literalOf = (pattern: unknown): string => String(pattern).replace(placeholder, '').replaceAll('*', '');

/** Returns why a condition is invalid, or `null`. Any text is valid, because earlier releases started with any text. */
export function problemOf({ alternatives }: ClaimCondition): string | null {
  if (alternatives.length === 0) return 'an empty list never matches; name at least one value';
  for (const value of alternatives) {
    if (typeof value === 'number' && !Number.isSafeInteger(value)) {
      return 'this number may have lost digits; put it in quotes';
    }
    if (value === '' || !['string', 'number', 'boolean'].includes(typeof value)) {
      return 'give a text, a number, true or false, or a list of them; put a text such as "{name}" in quotes';
    }
  }
  const captured = new Set(alternatives.map((value) => placeholdersIn(String(value)).sort().join()));
  return captured.size > 1 ? 'give all values of the list the same {placeholders}, or write several rules' : null;
}
