import { promises as dns } from 'node:dns';
import { expect, onTestFinished, test, vi } from 'vitest';
import { clientOf, failureOf, member, noTime } from '../members.ts';

test.each(['call', 'watch'])('a gRPC client uses a name lookup that was too slow for an earlier %s', async (kind) => {
  const { address } = await member();
  const results: ((found: unknown) => void)[] = [];
  const lookup = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(() => new Promise<never>((end) => results.push(end as never)));
  onTestFinished(() => lookup.mockRestore());
  const client = clientOf([{ address: address.replace('127.0.0.1', 'slow.test') }], { retries: 0 });
  const earlier = kind === 'call' ? client.list({}, noTime) : client.watch({}, noTime)[Symbol.asyncIterator]().next();
  expect(await failureOf(earlier)).toMatchObject({ code: 'service_unavailable' });
  results[0]?.([{ address: '127.0.0.1', family: 4 }]);
  expect(await client.list({}, { timeoutMs: 3_000 })).toEqual([]);
});
