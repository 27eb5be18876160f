import { expect, test } from 'vitest';
import { rightsText } from '../../../src/shared/model/access/token-service.ts';
import { mayReadKey, mayWriteKey } from '../../../src/shared/model/keys/key-rights.ts';
import { parseTokenRequest } from '../../../src/shared/replicated/validation/token-request.ts';

test.each([
  [{ write: ['*'], backup: true }, 'app/a', false, false],
  [{ admin: true }, 'app/a', true, true],
  [{ read_keys: ['app/'] }, 'app/a', true, false],
  [{ read_keys: ['app/'] }, 'App/a', false, false],
  [{ write_keys: ['app'] }, 'apple', true, true],
  [{ write_keys: ['app/'] }, 'app', false, false],
  [{ write_keys: [''] }, '', true, true],
])('the rights %j on the key %j: read %s, write %s', (given, key, mayRead, mayWrite) => {
  const rights = parseTokenRequest({ name: 'a', ...given });
  expect([mayReadKey(rights, key), mayWriteKey(rights, key)]).toEqual([mayRead, mayWrite]);
});

test('a request loses its empty lists and its repeated prefixes', () => {
  const rights = parseTokenRequest({ name: 'a', read_keys: [], write_keys: ['a, b', 'c', 'c'] });
  expect(rights).not.toHaveProperty('read_keys');
  expect(rightsText(rights)).toBe('write keys "a, b", "c"');
  expect(rightsText({ ...rights, read_keys: [''] })).toBe('read all keys; write keys "a, b", "c"');
});

test.each([
  [['app/*'], 'omit the *'],
  [['/app'], 'Omit the leading slash'],
  [['a\nb'], 'without control characters'],
  [['\ud800'], 'valid Unicode'],
  [['a'.repeat(257)], 'at most 256 characters'],
  [Array.from({ length: 33 }, (_, index) => String(index)), 'at most 32 prefixes'],
])('invalid prefixes are refused with their fix (%#)', (prefixes, fix) => {
  for (const field of ['read_keys', 'write_keys']) {
    expect(() => parseTokenRequest({ name: 'a', [field]: prefixes })).toThrow(fix);
  }
});
