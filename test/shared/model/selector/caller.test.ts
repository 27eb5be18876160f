import { expect, test } from 'vitest';
import { effectiveCaller } from '../../../../src/shared/model/selector/caller.ts';

test.each([
  ['plain', undefined, 'plain'],
  ['plain', 'staging', 'staging'],
  ['plain', 'default:production', 'default:production'],
  ['plain', 'a-later-kind:staging', 'plain'],
  ['development', 'staging', 'development'],
] as const)('a client that knows itself as %s, and is told %s, is %s', (own, told, caller) => {
  expect(effectiveCaller(own, told)).toBe(caller);
});

test('a token for staging holds a client in staging at a member of 0.9.0', () => {
  expect(effectiveCaller('plain', 'prefers:staging')).toBe('staging');
});
