import { Client, credentials, status as grpcStatus } from '@grpc/grpc-js';
import { service as health } from 'grpc-health-check';
import { expect, onTestFinished, test } from 'vitest';
import { startGrpc } from '../servers.ts';

const { Check, List, Watch } = health as Record<'Check' | 'List' | 'Watch', (typeof health)[string]>;

async function start() {
  const testServer = await startGrpc();
  const client = new Client(testServer.address, credentials.createInsecure());
  onTestFinished(() => {
    client.close();
    return testServer.close();
  });
  const call = ({ path, requestSerialize, responseDeserialize }: typeof Check, request: object) =>
    new Promise((resolve) => {
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, response) =>
        resolve(error?.code ?? response),
      );
    });
  /** @returns what it has received so far */
  const watch = (service: string) => {
    const received: unknown[] = [];
    client
      .makeServerStreamRequest(Watch.path, Watch.requestSerialize, Watch.responseDeserialize, { service })
      .on('data', ({ status }) => received.push(status))
      .on('error', (error) => received.push((error as Error & { code: number }).code));
    return received;
  };
  return { testServer, call, watch };
}

test('grpc.health.v1 knows the server and two services, whatever was watched', async () => {
  const { call, watch } = await start();
  const unknown = watch('other');
  await expect.poll(() => unknown).toEqual(['SERVICE_UNKNOWN']);
  expect(await call(Check, { service: 'other' })).toBe(grpcStatus.NOT_FOUND);
  const serving = { status: 'SERVING' };
  expect(await call(Check, { service: '' })).toEqual(serving);
  expect(await call(List, {})).toEqual({
    statuses: { '': serving, 'manifest.v1.Registry': serving, 'manifest.v1.Cluster': serving },
  });
});

test('grpc.health.v1 notifies watchers of each change, and of the shutdown of the server', async () => {
  const { testServer, call, watch } = await start();
  const [server, cluster] = [watch(''), watch('manifest.v1.Cluster')];
  const received = (count: number) => expect.poll(() => server).toHaveLength(count);
  await received(1);
  testServer.fake.healthReason = 'no leader';
  await received(2);
  expect(await call(Check, { service: 'manifest.v1.Registry' })).toEqual({ status: 'NOT_SERVING' });
  testServer.fake.healthReason = null;
  await received(3);
  await testServer.close(10_000);
  await received(5);
  expect(server).toEqual(['SERVING', 'NOT_SERVING', 'SERVING', 'NOT_SERVING', grpcStatus.UNAVAILABLE]);
  await expect.poll(() => cluster).toEqual(['SERVING', grpcStatus.UNAVAILABLE]);
});
