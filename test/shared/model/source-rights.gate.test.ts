import { expect, test } from 'vitest';
import { mayHoldSource, rightsText } from '../../../src/shared/model/access/token-service.ts';
import { parseTokenRequest } from '../../../src/shared/replicated/validation/token-request.ts';

test.each([
  [{ sources: ['prod-a'] }, 'prod-a', true],
  [{ sources: ['prod-a'] }, 'prod-ab', false],
  [{ sources: ['lab', 'prod-*'] }, 'prod-b', true],
  [{ write: ['*'] }, 'prod-a', false],
  [{ admin: true }, 'prod-a', true],
])('a token with %j may hold the source %s: %s', (rights, name, may) => {
  expect(mayHoldSource(parseTokenRequest({ name: 'a', ...rights }), name)).toBe(may);
});

test('a token has each pattern for sources once, and no empty list', () => {
  expect(parseTokenRequest({ name: 'a', sources: [] })).not.toHaveProperty('sources');
  const rights = parseTokenRequest({ name: 'a', write: ['*'], sources: ['a', 'b-*', 'a'] });
  expect(rightsText(rights)).toBe('write *; hold sources a, b-*');
});

test.each(['', 'Prod', '*a*', 'a'.repeat(34)])('refuses the pattern %j for sources', (pattern) => {
  expect(() => parseTokenRequest({ name: 'a', sources: [pattern] })).toThrow('Use the name of a source');
});
