import { expect, test } from 'vitest';
import { type Channel, maxResponseBytes } from '../../../src/client/grpc/channel.ts';
import { grpcMember } from '../../../src/client/grpc/grpc-member.ts';
import { recordBytes } from '../../../src/server/api/grpc/record-bytes.ts';
import type { ListServicesRequest } from '../../../src/shared/grpc-messages/query-messages.ts';
import { maxLimit } from '../../../src/shared/model/queries/query-parameters.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { FakeRegistry } from '../../server/api/fake-registry.ts';

test('the gRPC client accepts a page of the largest changes, each with its record before and after', async () => {
  const fake = new FakeRegistry();
  // Two bytes in JSON, and eleven in a Struct.
  const metadata = { shards: Array(5_000).fill(1) };
  await fake.register({ name: 'a', id: 'a', version: '1.0.0', interfaces: { CLI: 'a' }, metadata });
  const [recordSize = Infinity] = (await fake.list({})).value.instances.map((record) => recordBytes(record).length);
  expect(2 * recordSize * maxLimit).toBeLessThan(maxResponseBytes);
});

test('a lookup with nearest that needs pages stays in the region of its first page', async () => {
  const asked: unknown[] = [];
  const call = async (method: string, { filter, cursor }: ListServicesRequest) => {
    if (method === 'GetService') throw new RegistryError('payload_too_large', 'The service has too many instances.');
    asked.push(filter?.datacenter);
    return { instances: [{ status: 'up', datacenter: 'us' }], next_cursor: cursor ? '' : 'second' };
  };
  await grpcMember({ call } as unknown as Channel).getInstances('billing', { datacenter: 'nearest' });
  expect(asked).toEqual(['nearest', 'us']);
});
