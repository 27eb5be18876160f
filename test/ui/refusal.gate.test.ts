import { expect, test } from 'vitest';
import { Access } from '../../src/server/api/access/access.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import { refusalIn } from '../../src/ui/live/refusal.ts';

test('tells an expired token from a wrong one', () => {
  const access = new Access({ authToken: null });
  const expired = access.endOf({ ...access.anonymous, expiresAtMs: 1 }, false);
  const wrong = new RegistryError('unauthorized', 'The token is wrong.');
  expect(refusalIn(expired, true)).toMatchObject({ needs: 'token', hasExpired: true });
  expect(refusalIn(wrong, true)).toEqual({ needs: 'token', reason: 'The token is wrong.' });
});
