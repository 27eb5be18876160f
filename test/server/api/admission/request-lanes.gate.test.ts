import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { ServerCall } from '../../../../src/server/api/grpc/protocol/server-call.ts';
import type { ServedOptions } from '../../../../src/shared/model/service.ts';
import { RawClient, requestBeside } from '../grpc/grpc-calls.ts';
import { type GrpcTestServer, type RestTestServer, startGrpc, startInside } from '../servers.ts';
import { holdLane, slowIterations } from '../slow-iterations.ts';

let budget: Budget;
let rest: RestTestServer;
let grpc: GrpcTestServer;
let client: RawClient;

beforeEach(async () => {
  budget = new Budget({ heldBytes: 100_000 });
  rest = await startInside({ budget });
  grpc = await startGrpc({ budget }, rest.fake);
  client = new RawClient(grpc.address);
});

afterEach(async () => {
  client.close();
  await rest.close();
  await grpc.close();
});

const target = { name: 'web', id: 'a' };
const registration = { ...target, version: '1.0.0', interfaces: { CLI: 'web' } };
const batch = { instances: Array(1_000).fill(target) };

const call = (method: string, request = {}) => client.call(`manifest.v1.${method}`, request);
const get = (path: string) => fetch(rest.url + path).then(({ body }) => body?.cancel());
const post = (path: string, body: object) =>
  fetch(rest.url + path, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });

function watch() {
  const session = http2.connect(`http://${grpc.address}`).on('error', () => {});
  const stream = requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  return once(stream, 'response').finally(() => session.destroy());
}

test.each([
  ['a query', 'request', () => call('Registry/ListServices')],
  ['a lookup', 'request', () => call('Registry/GetService', { name: 'web' })],
  ['a long poll', 'request', () => call('Registry/ListServices', { after_revision: 0 })],
  ['a registration', 'request', () => call('Registry/Register', registration)],
  ['a watch', 'watch', watch],
  ['a large batch of heartbeats', 'heartbeat', () => call('Registry/Heartbeats', batch)],
  ['a request for monitoring', 'monitoring', () => call('Cluster/Health')],
  ['a REST query', 'request', () => get('/v1/services')],
  ['a REST lookup', 'request', () => get('/v1/services/web/instances')],
  ['a REST long poll', 'watch', () => get('/v1/services?index=0')],
  ['a REST registration', 'request', () => post('/v1/services', registration)],
  ['a REST watch', 'watch', () => get('/v1/watch')],
  ['a large REST batch of heartbeats', 'heartbeat', () => post('/v1/heartbeats', batch)],
  ['a REST request for monitoring', 'monitoring', () => get('/v1/health')],
] as const)('%s waits for a turn in the lane %s, and keeps the time of its arrival', async (_what, lane, send) => {
  const turns = holdLane(lane);
  const response = send();
  await turns.waiting(1);
  const served = () => rest.fake.seen.filter((options: ServedOptions) => options.client) as ServedOptions[];
  expect(served()).toEqual([]);
  const turnMs = performance.now();
  turns.end();
  await response;
  expect(served()[0]?.arrivedMs).toBeLessThan(turnMs);
});

test('single heartbeats do not wait', async () => {
  await rest.fake.register(registration);
  holdLane('heartbeat');
  expect(await call('Registry/Heartbeat', target)).toHaveProperty('response');
  expect((await fetch(`${rest.url}/v1/services/web/a/heartbeat`, { method: 'PUT' })).status).toBe(204);
});

test('bodies that wait to be parsed take memory, and are not parsed after their connection was closed', async () => {
  const turns = holdLane('heartbeat');
  const body = '{"instances": []}'.padEnd(60_000);
  const head = `POST /v1/heartbeats HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
  const send = () => {
    const socket = net.connect(Number(new URL(rest.url).port), '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.resume().write(`${head}\r\n\r\n${body}`);
    return socket;
  };
  const first = send();
  await turns.waiting(1);
  expect(budget.held.bytes).toBe(body.length);
  const second = send();
  await turns.waiting(2);
  await expect.poll(() => first.destroyed && rest.metrics.render()).toContain('status="499"');
  turns.end();
  await once(second, 'data');
  expect(rest.fake.heartbeatBatches).toBe(1);
});

test('calls with the same deadline end in different turns', async () => {
  let ended = 0;
  let most = 0;
  const { sendStatus } = ServerCall.prototype;
  const statuses = vi.spyOn(ServerCall.prototype, 'sendStatus').mockImplementation(function (this: ServerCall, status) {
    most = Math.max(most, ++ended);
    sendStatus.call(this, status);
  });
  onTestFinished(() => statuses.mockRestore());
  const session = http2.connect(`http://${grpc.address}`);
  onTestFinished(() => session.destroy());
  const endSlowIterations = slowIterations(() => {
    ended = 0;
  });
  const calls = Array.from({ length: 5 }, () =>
    requestBeside(session, 'manifest.v1.Registry/GetService', { 'grpc-timeout': '300m' }).resume(),
  );
  await Promise.all(calls.map((each) => once(each, 'close')));
  endSlowIterations();
  expect(statuses).toHaveBeenCalledTimes(5);
  expect(most).toBe(1);
});
