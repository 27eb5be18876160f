import { expect, test } from 'vitest';
import { Access } from '../../../../src/server/api/access/access.ts';

test('the error for an expired token has the problem by which the web UI recognises it', () => {
  const access = new Access({ authToken: null });
  expect(access.endOf({ ...access.anonymous, expiresAtMs: 1 }, false)?.problem).toBe('token_expired');
});
