import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { borrowBuffer, returnBuffer } from '../../../src/shared/base/runtime/response-buffers.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call, registration } from '../../harness/rest.ts';

test('a buffer is lent again once, however often it is returned', () => {
  const first = borrowBuffer(900_000);
  returnBuffer(first);
  returnBuffer(first);
  expect([900_001, 900_002].map((length) => borrowBuffer(length).buffer === first.buffer)).toEqual([true, false]);
});

test('long responses in progress, and those that are kept, never get the bytes of another', async () => {
  const registry = await startTestRegistry();
  const client = new GrpcClient(registry.grpcAddress, { timeoutMs: 50_000 });
  onTestFinished(registry.close);
  onTestFinished(() => client.close());
  const names = ['x', 'y', 'z'];
  for (const name of names) {
    const metadata = { tags: Array.from({ length: 150 }, (_, i) => name.repeat(50) + i) };
    await Promise.all(
      Array.from({ length: 20 }, (_, i) => client.register(registration(name, name + i, { metadata }))),
    );
  }
  const reads = names.flatMap((name) => [
    async () => (await client.calls.getInstances(name)).value,
    async () => (await call(registry.url, 'GET', `/v1/services/${name}`)).body,
    async () => (await call(registry.url, 'GET', `/v1/health/service/${name}`)).body,
  ]);
  const expected: string[] = [];
  for (const read of reads) expected.push(JSON.stringify(await read()));
  expect(Math.min(...expected.map(({ length }) => length))).toBeGreaterThan(128 * 1024);
  const repeating = reads.map(async (read, at) => {
    for (let round = 0; round < 8; round++) expect(JSON.stringify(await read()) === expected[at]).toBe(true);
  });
  await Promise.all(repeating);
});
