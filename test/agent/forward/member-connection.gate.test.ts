import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { MemberConnection } from '../../../src/agent/forward/member-connection.ts';
import { drainsQuery } from '../../../src/agent/member-link.ts';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';

test('heartbeats and questions about drains keep a connection that carries nothing else, until the agent closes it', async () => {
  const carried = new Map<Socket, unknown[]>();
  const server = createServer({ keepAliveTimeout: 0 }, ({ socket, url }, response) => {
    carried.set(socket, [...(carried.get(socket) ?? []), url]);
    response.end();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const member = new MemberConnection(`http://127.0.0.1:${port}`, undefined, systemFacilities);
  const [hosted, heartbeats, drains] = ['/v1/agent/hosted', '/v1/heartbeats', `${drainsQuery}&node=web-4`];
  for (const target of [hosted, heartbeats, drains, hosted, heartbeats]) {
    await member.send({ method: 'POST', target, isOwn: true, bufferBytes: 1_024 }, new AbortController().signal);
  }
  member.close();
  await Promise.all([...carried.keys()].map((socket) => once(socket, 'close')));
  expect([...carried.values()]).toEqual([
    [hosted, hosted],
    [heartbeats, drains, heartbeats],
  ]);
});
