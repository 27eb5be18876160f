import { expect, test } from 'vitest';
import type { Call } from '../../../../src/server/api/call.ts';
import { encodedPage } from '../../../../src/server/api/grpc/record-bytes.ts';
import { messageOf } from '../../../../src/shared/grpc-messages/protocol.ts';

const page = messageOf<object>('manifest.v1.ListServicesResponse');

const earlier = { revision: 7, leader: 'a' };

test.each([
  { revision: 8 },
  { leader: 'b' },
  { staleness: 0.5 },
  { copy_age: 2 },
  { filtered: true },
  { visibility: '0123456789abcdef' },
  { total: 3 },
  { next_cursor: 'web' },
])('a page that differs from the previous one only in %o has its own facts', async (difference) => {
  const decoded = async (facts: object) => page.deserialize(await encodedPage(facts, [], {} as Call));
  const before = await decoded(earlier);

  expect(await decoded({ ...earlier, ...difference })).toMatchObject({ ...earlier, ...difference });
  expect(await decoded(earlier)).toEqual(before);
});
