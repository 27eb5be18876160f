import { expect, test } from 'vitest';
import { addressFrom, isLoopbackUrl } from '../../../src/shared/base/loopback.ts';
import { parseUrl } from '../../../src/shared/base/parse-url.ts';

test('parses a URL, also against a base, and returns null for other text', () => {
  expect(parseUrl('/a', 'http://db:1/b')?.href).toBe('http://db:1/a');
  expect(['', '/a', 'http://', 'http://db:port'].map((text) => parseUrl(text))).toEqual([null, null, null, null]);
  expect(['http://[::1]:1', 'http://db', 'localhost'].map(isLoopbackUrl)).toEqual([true, false, false]);
});

test('accepts a host with an umlaut even after the JIT compiler has optimised the caller', () => {
  const origins = new Set<string>();
  for (let count = 0; count < 200_000; count++) origins.add(addressFrom('a', 'http://bücher.test'));
  expect([...origins]).toEqual(['http://xn--bcher-kva.test']);
});
