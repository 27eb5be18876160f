import { expect, test } from 'vitest';
import { isExpiredToken } from '../../src/client/older-errors.ts';
import { Access } from '../../src/server/api/access/access.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';

test('an expired token is recognised by its problem, and by the message of an older release', () => {
  const access = new Access({ authToken: null });
  const current = access.endOf({ ...access.anonymous, expiresAtMs: 1 }, false);
  const older = 'The token expired at 2026-01-01T00:00:00.000Z. Replace the token "web" with a new one.';
  const errors = [
    new RegistryError('unauthorized', 'Other words.', { details: current?.details }),
    new RegistryError('unauthorized', older),
    new RegistryError('unauthorized', 'The token is wrong.'),
  ];
  expect(errors.map(isExpiredToken)).toEqual([true, true, false]);
});
