import { expect, test } from 'vitest';
import { recordBytes } from '../../../src/api/grpc/record-bytes.ts';
import { maxResponseBytes } from '../../../src/client/grpc/channel.ts';
import { maxLimit } from '../../../src/model/queries/query-parameters.ts';
import { FakeRegistry } from '../../api/fake-registry.ts';

test('the gRPC client accepts a page of the largest changes, each with its record before and after', async () => {
  const fake = new FakeRegistry();
  // Two bytes in JSON, and eleven in a Struct.
  const metadata = { shards: Array(5_000).fill(1) };
  await fake.register({ name: 'a', id: 'a', version: '1.0.0', interfaces: { CLI: 'a' }, metadata });
  const [recordSize = Infinity] = (await fake.list({})).value.instances.map((record) => recordBytes(record).length);
  expect(2 * recordSize * maxLimit).toBeLessThan(maxResponseBytes);
});
