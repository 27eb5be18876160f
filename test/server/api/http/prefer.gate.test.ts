import { expect, test } from 'vitest';
import { wantsRepresentation } from '../../../../src/server/api/http/requests.ts';

test('a long header "Prefer" with many spaces does not block the member', () => {
  const before = process.cpuUsage();
  expect(wantsRepresentation({ headers: { prefer: `return=${' '.repeat(15_000)}!` } })).toBe(false);
  // It took more than 4 s.
  expect(process.cpuUsage(before).user).toBeLessThan(1_000_000);
});
