import { expect, test } from 'vitest';
import { fuzz } from './fuzz.ts';

// `scripts/fuzz-http2.ts` does the same for as long as you like.
test('valid, invalid and damaged frames cause no exception and take little memory', () => {
  for (let seed = 0; seed < 10; seed++) expect(() => fuzz(seed, 1_000), `seed ${seed}`).not.toThrow();
});
