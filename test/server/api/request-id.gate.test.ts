import { expect, test } from 'vitest';
import { requestIdFrom } from '../../../src/server/api/request-id.ts';

test('generated request ids are distinct random UUIDs', () => {
  const ids = Array.from({ length: 1_000 }, () => requestIdFrom(undefined));
  const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;
  expect(ids.filter((id) => !uuid.test(id))).toEqual([]);
  expect(new Set(ids).size).toBe(ids.length);
});
