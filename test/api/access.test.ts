import { expect, test } from 'vitest';
import { writeGuard } from '../../src/api/access.ts';
import { startGrpc, startInside } from './faces.ts';
import { RawClient } from './grpc/grpc-calls.ts';
import { send } from './http.ts';

test('accepts the old and the new token while the token is being replaced', () => {
  const guard = writeGuard(['old', 'new']);
  for (const token of ['old', 'new']) expect(() => guard(`Bearer ${token}`)).not.toThrow();
  for (const token of ['other', 'old,new', 'oldnew']) expect(() => guard(`Bearer ${token}`)).toThrow('wrong');
});

test('reports the client of each heartbeat without a valid token, over REST and gRPC', async () => {
  const clients: string[] = [];
  const settings = { authToken: 'new', heartbeatRejected: (client: string) => void clients.push(client) };
  const rest = await startInside(settings);
  const grpc = await startGrpc(settings);
  const caller = new RawClient(grpc.address);
  try {
    const headers = { authorization: 'Bearer old' };
    await send(rest.url, { method: 'PUT', path: '/v1/services/billing/one/heartbeat', headers });
    await send(rest.url, { method: 'POST', path: '/v1/heartbeats', json: { instances: [] } });
    await caller.call('manifest.v1.Registry/Heartbeats', { instances: [] }, headers);
    expect(clients).toEqual(Array(3).fill('127.0.0.1'));
    await send(rest.url, { method: 'DELETE', path: '/v1/services/billing/one', headers });
    await caller.call('manifest.v1.Registry/Deregister', { name: 'billing', id: 'one' }, headers);
    await send(rest.url, { method: 'POST', path: '/v1/heartbeats', headers: { authorization: 'Bearer new' } });
    expect(clients).toHaveLength(3);
  } finally {
    caller.client.close();
    await rest.close();
    await grpc.close();
  }
});
