import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { startInside } from '../servers.ts';

const start = `GET /v1/health/state/any?filter=${'x'.repeat(100_000)}`;
const end = ' HTTP/1.1\r\nHost: localhost\r\n\r\n';

async function startServer() {
  const budget = new Budget({ heldBytes: 500_000 });
  const server = await startInside({ budget });
  onTestFinished(() => server.close());
  const send = (text: string) => {
    const socket = connect(Number(new URL(server.url).port), '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.resume().write(text);
    return socket;
  };
  return { held: budget.held, send };
}

test('a long URL counts while it arrives, and no longer when its request is complete', async () => {
  const { held, send } = await startServer();
  const socket = send(start);
  await expect.poll(() => held.bytes).toBeGreaterThanOrEqual(100_000);
  socket.write(end);
  // A server without Consul's API, such as a gateway, reads the request and says that it has no such API.
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 501 .*Send the request to a member/s);
  await expect.poll(() => held.bytes).toBe(0);
  expect(socket.destroyed).toBe(false);
});

test('an idle connection holds nothing after a long body', async () => {
  const { held, send } = await startServer();
  const body = JSON.stringify({ name: 'x'.repeat(60_000) });
  const headers = `Host: localhost\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
  await once(send(`POST /v1/services HTTP/1.1\r\n${headers}\r\n\r\n${body}`), 'data');
  await expect.poll(() => held.bytes).toBe(0);
});

test('connections with incomplete long URLs are closed when they exceed the budget', async () => {
  const { held, send } = await startServer();
  const sockets = Array.from({ length: 20 }, () => send(start));
  await expect.poll(() => sockets.filter(({ destroyed }) => !destroyed).length).toBeLessThanOrEqual(5);
  expect(held.bytes).toBeGreaterThan(0);
  expect(held.bytes).toBeLessThanOrEqual(500_000);
});
