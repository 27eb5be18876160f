import { promises as dns } from 'node:dns';
import { expect, onTestFinished, test, vi } from 'vitest';
import { clientOf, failureOf, member, noTime } from '../members.ts';

test('a gRPC client uses the result of a name lookup that was too slow for an earlier call', async () => {
  const { address } = await member();
  const results: ((found: unknown) => void)[] = [];
  const lookup = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(() => new Promise<never>((end) => results.push(end as never)));
  onTestFinished(() => lookup.mockRestore());
  const client = clientOf([{ address: address.replace('127.0.0.1', 'slow.test') }], { retries: 0 });
  expect(await failureOf(client.list({}, noTime))).toMatchObject({ code: 'service_unavailable' });
  results[0]?.([{ address: '127.0.0.1', family: 4 }]);
  expect(await client.list({}, { timeoutMs: 3_000 })).toEqual([]);
});
