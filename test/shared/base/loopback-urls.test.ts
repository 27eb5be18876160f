import { expect, test } from 'vitest';
import { addressFrom, isLoopbackUrl } from '../../../src/shared/base/loopback.ts';

test('only a whole URL can be one on loopback', () => {
  expect(['http://[::1]:1', 'http://db', 'localhost'].map(isLoopbackUrl)).toEqual([true, false, false]);
});

test('accepts a host with an umlaut even after the JIT compiler has optimised the caller', () => {
  const origins = new Set<string>();
  for (let count = 0; count < 200_000; count++) origins.add(addressFrom('a', 'http://bücher.test'));
  expect([...origins]).toEqual(['http://xn--bcher-kva.test']);
});
