import { expect, test } from 'vitest';
import { reachFieldsFor } from '../../../src/member/service/reach-fields.ts';
import { testContext } from '../test-context.ts';

const context = testContext();
const record = { name: 'web', metadata: {}, status: 'up' };

test('equal facts give the same record object, and other facts never share it', () => {
  const both = ['production', 'staging'];
  const first = reachFieldsFor(context, both, undefined)(record);
  expect(first).toEqual({ ...record, claims: both });

  for (const claims of [['staging'], [...both, 'development'], ['production', 'development']])
    expect(reachFieldsFor(context, claims, undefined)(record)).toEqual({ ...record, claims });
  const ofHost = reachFieldsFor(context, both, { named: [], ofAgent: 'staging' });
  expect(ofHost(record)).toEqual({ ...record, claims: both, caller: 'staging' });
  const sharing = testContext({ settings: { defaultEnvironment: 'staging' } });
  expect(reachFieldsFor(sharing, both, undefined)(record)).toEqual({ ...record, claims: both, shared_with: 'all' });

  expect(reachFieldsFor(context, [...both], undefined)(record)).toBe(first);
});

test('the cache forgets its records after the claims of very many previews', () => {
  const first = reachFieldsFor(context, ['staging'], undefined)(record);
  for (let number = 0; number < 10_000; number++) reachFieldsFor(context, [`pr-${number}-on-staging`], undefined);

  const again = reachFieldsFor(context, ['staging'], undefined)(record);
  expect(again).toEqual(first);
  expect(again).not.toBe(first);
});
