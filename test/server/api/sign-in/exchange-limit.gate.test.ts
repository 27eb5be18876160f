import { expect, it } from 'vitest';
import { ExchangeLimit } from '../../../../src/server/api/sign-in/exchange-limit.ts';

it('limits the exchanges of each address and of all addresses, until the window ends', () => {
  let nowMs = 0;
  const limit = new ExchangeLimit(() => nowMs);
  for (let address = 0; address < 10; address++) {
    for (let i = 0; i < 20; i++) limit.take(String(address));
    expect(() => limit.take(String(address))).toThrow('Sign in again in 10 s.');
  }
  nowMs = 9_500;
  expect(() => limit.take('new')).toThrow('Sign in again in 1 s.');
  nowMs = 10_000;
  limit.take('0');
});
