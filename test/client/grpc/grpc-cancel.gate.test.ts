import { Client } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { grpcTransport } from '../../../src/client/grpc/grpc-member.ts';
import { startGrpc } from '../../server/api/servers.ts';

async function watchingMember() {
  const server = await startGrpc();
  const member = grpcTransport.connect(server.address);
  const requests = vi.spyOn(Client.prototype, 'makeUnaryRequest');
  const close = vi.spyOn(Client.prototype, 'close');
  onTestFinished(async () => {
    vi.restoreAllMocks();
    member.close();
    await server.close();
  });
  const watch = member.watch({})[Symbol.asyncIterator]();
  await watch.next();
  return { member, watch, requests, close };
}

test.each([
  ['many calls at once gets a new connection, before the member closes the old one', 0, 2],
  ['calls slowly keeps its connection', 10, 1],
])('a gRPC client that cancels %s', async (_title, pauseMs, connections) => {
  const { member, watch, requests, close } = await watchingMember();
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const calls = Array.from({ length: 600 }, () => {
    nowMs += pauseMs;
    return member.health({ signal: AbortSignal.abort() });
  });
  clock.mockRestore();
  await Promise.allSettled(calls);
  await member.health();
  expect(new Set(requests.mock.contexts).size).toBe(connections);
  // The old connection stays as long as its watch.
  expect(close).not.toHaveBeenCalled();
  await watch.return?.();
  await expect.poll(() => close.mock.calls.length).toBe(connections - 1);
});

test('after a call without a response, a gRPC client gets a new connection and keeps its watch on the old one', async () => {
  const { member, watch, requests, close } = await watchingMember();
  await expect(member.health({ timeoutMs: 0 })).rejects.toThrow();
  await member.health();
  expect(new Set(requests.mock.contexts).size).toBe(2);
  expect(close).not.toHaveBeenCalled();
  await watch.return?.();
  await expect.poll(() => close.mock.calls.length).toBe(1);
});
