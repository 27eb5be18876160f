import { expect, test, vi } from 'vitest';
import { parseFields } from '../../../../src/server/api/http/fields.ts';
import { fieldsSchema } from '../../../../src/server/api/rest/contract/record-fields.ts';
import { shownFields } from '../../../../src/shared/replicated/stored/fields.ts';

test('thousands of unknown fields are rejected without a check of each', () => {
  const check = vi.spyOn(fieldsSchema, 'safeParse');
  const fields = Array.from({ length: 5_000 }, (_, i) => `x${i}`).join();
  expect(() => parseFields({ fields })).toThrow('must be a field of a record');
  expect(check.mock.calls[0]?.[0]).toHaveLength(shownFields.length + 1);
});

test('a field can be repeated', () => {
  expect(parseFields({ fields: 'status,'.repeat(100).slice(0, -1) })).toEqual(['name', 'id', 'status']);
});
