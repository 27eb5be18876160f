import { expect, onTestFinished, test, vi } from 'vitest';
import { startInFront } from '../api/faces.ts';
import { send } from '../api/http.ts';
import { GrpcServer } from './adapter.ts';

// If a replaced file is renamed, all other tests would pass without comparing anything.
test('a request passes through Fastify and the server of grpc-js', async () => {
  const accepted = vi.spyOn(GrpcServer.prototype, 'accept');
  onTestFinished(() => accepted.mockRestore());
  const { server, url, close } = await startInFront();
  onTestFinished(close);
  const parsed = vi.fn();
  server.on('request', parsed);
  await send(url, { path: '/v1/services/billing' });
  expect({ grpcJs: accepted.mock.calls.length, fastify: parsed.mock.calls.length }).toEqual({ grpcJs: 1, fastify: 1 });
});
