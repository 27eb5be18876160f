import type { z } from 'zod';

const fixesByType: Readonly<Record<string, string>> = {
  array: 'give a list, such as ["billing"], even for one entry',
  string: 'give a text, in quotes if it looks like a number or has special characters',
  boolean: 'give true or false, without quotes',
  number: 'give a whole number, without quotes',
  int: 'give a whole number, without quotes',
  record: 'give names with values, such as {"sub": "billing"}',
  object: 'give the fields of a rule, such as "issuer", "audience" and "claims"',
};

/**
 * Returns the message for a mistake in a JWT rule whose schema has no message of its own.
 * @param fields the names of all fields of a rule
 */
export function describeMistake(issue: z.core.$ZodRawIssue, fields: readonly string[]): string | undefined {
  switch (issue.code) {
    case 'invalid_type': {
      const fix = fixesByType[issue.expected];
      return issue.input === undefined ? `this field is required; ${fix}` : fix;
    }
    case 'unrecognized_keys':
      return `a rule has no field ${JSON.stringify(issue.keys[0])}; use ${fields.join(', ')}`;
    case 'too_small':
      return issue.origin === 'string' ? 'give a text that is not empty' : `give at least ${issue.minimum}`;
    case 'too_big':
      return `give at most ${issue.maximum}${issue.origin === 'array' ? ' entries' : ''}`;
    default:
      return undefined;
  }
}
