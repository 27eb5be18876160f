import { once } from 'node:events';
import { createServer as createHttp1Server } from 'node:http';
import { createSecureServer, createServer } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { Prober } from '../../../src/shared/probes/prober.ts';
import type { Check } from '../../../src/shared/replicated/checks/checks.ts';

const certificate = issueClientPortCertificate('a-secret-of-a-cluster-that-only-tests-know', ['localhost']);

async function ping(server: Server, more: Partial<Check> = {}): Promise<string> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const check: Check = { id: 'ping', type: 'h2ping', target, interval: 30, timeout: 30, ...more };
  const result = await new Prober([]).probe(check, { address: '127.0.0.1', isLocal: true });
  return `${result?.status}: ${result?.output}`;
}

test('a server that handles no request passes, and gets no request', async () => {
  let requests = 0;
  expect(await ping(createServer(() => requests++))).toBe('passing: HTTP2 ping was successful');
  expect(requests).toBe(0);
});

test('a target that accepts the connection and stays silent fails', async () => {
  expect(await ping(createTcpServer(), { timeout: 0.5 })).toBe('critical: No response within 0.5 s');
});

test('a ping with TLS verifies the certificate unless verification is disabled', async () => {
  expect(await ping(createSecureServer(certificate), { tls: true })).toMatch(/^critical: The certificate is not/);
  expect(await ping(createSecureServer(certificate), { tls: true, tls_skip_verify: true })).toMatch(/^passing/);
});

test.each([
  ['speaks HTTP/1.1', () => createHttp1Server()],
  ['closes the connection', () => createTcpServer((socket) => socket.resume().end())],
  ['expects TLS', () => createSecureServer(certificate)],
])('a target that %s fails before the timeout', async (_, create) => {
  expect(await ping(create())).toMatch(/^critical: (?!No response)/);
});

test('a ping with TLS names the setting for a target without TLS', async () => {
  expect(await ping(createServer(), { tls: true })).toMatch(/^critical: .*not speak TLS. Set h2ping_use_tls = false/);
});
