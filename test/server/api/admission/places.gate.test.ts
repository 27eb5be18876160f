import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { status } from '@grpc/grpc-js';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import type { ServedOptions } from '../../../../src/shared/model/service.ts';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { expectWithin } from '../../../harness/wait-for.ts';
import { definitionOf, requestBeside } from '../grpc/grpc-calls.ts';
import { startGrpc, startInside, type TestServerSettings } from '../servers.ts';
import { holdLane } from '../slow-iterations.ts';
import { fillLane, inUse, maxPerClient, smallBudget, takePlaces } from './places.ts';

const target = { name: 'web', id: 'a' };
const registration = { ...target, version: '1.0.0', interfaces: { CLI: 'web' } };

/** Each call over REST and over gRPC. */
const calls = {
  lookup: ['GET /v1/services/web/instances', 'Registry/GetService', { name: 'web' }],
  list: ['GET /v1/services', 'Registry/ListServices', {}],
  'long poll': ['GET /v1/services?index=1', 'Registry/ListServices', { after_revision: 1 }],
  watch: ['GET /v1/watch', 'Registry/Watch', {}],
  registration: ['POST /v1/services', 'Registry/Register', registration],
  heartbeat: ['PUT /v1/services/web/a/heartbeat', 'Registry/Heartbeat', target],
  'request for figures': ['GET /v1/cluster/figures', 'Cluster/Figures', {}],
  readiness: ['GET /readyz', 'Cluster/Health', {}],
} as const;

type Name = keyof typeof calls;

interface Sent {
  /** The status is given as an HTTP status code. */
  readonly status: Promise<number>;
  leave(): void;
}

const httpStatus: Readonly<Record<number, number>> = {
  [status.OK]: 200,
  [status.UNAUTHENTICATED]: 401,
  [status.RESOURCE_EXHAUSTED]: 429,
  [status.INTERNAL]: 500,
  [status.UNAVAILABLE]: 503,
  [status.DEADLINE_EXCEEDED]: 504,
};

/** @param missingBytes at the end of the request, which are never sent */
function overRest(port: number, name: Name, missingBytes: number): Sent {
  const [line, , message] = calls[name];
  const body = line.startsWith('POST') ? JSON.stringify(message) : '';
  const headers = body ? `Content-Type: application/json\r\nContent-Length: ${body.length + missingBytes}\r\n` : '';
  const socket = net.connect(port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write(`${line} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n${body}`);
  const code = new Promise<number>((resolve) =>
    socket.on('data', (text) => resolve(Number(String(text).slice(9, 12)))),
  );
  return { status: code.then((each) => (each < 300 ? 200 : each)), leave: () => socket.resetAndDestroy() };
}

function overGrpc(session: http2.ClientHttp2Session, name: Name, missingBytes: number, headers = {}): Sent {
  const [, method, message] = calls[name];
  const bytes = withPrefix(definitionOf(`manifest.v1.${method}`).requestSerialize(message));
  const cancel = new AbortController();
  const head = { ':method': 'POST', ':path': `/manifest.v1.${method}`, 'content-type': 'application/grpc', ...headers };
  const stream = session.request(head, { signal: cancel.signal }).on('error', () => {});
  if (missingBytes > 0) stream.write(bytes.subarray(0, -missingBytes));
  else stream.end(bytes);
  const code = new Promise<number>((resolve) => {
    const take = (fields: http2.IncomingHttpHeaders) => {
      if (fields['grpc-status'] !== undefined) resolve(httpStatus[Number(fields['grpc-status'])] ?? 0);
      else if (name === 'watch') resolve(200);
    };
    stream.on('response', take).on('trailers', take).resume();
  });
  return { status: code, leave: () => cancel.abort() };
}

async function start(protocol: string, settings: TestServerSettings = {}) {
  const budget = smallBudget();
  const all = { budget, hasFastPath: protocol === 'the fast path', ...settings };
  const server = await (protocol === 'gRPC' ? startGrpc(all) : startInside(all));
  onTestFinished(() => server.close());
  const { fake } = server;
  await fake.register(registration);
  fake.listBytes = 100_000;
  const session = 'address' in server ? http2.connect(`http://${server.address}`).on('error', () => {}) : null;
  onTestFinished(() => session?.destroy());
  const send = (name: Name, missingBytes = 0, headers = {}) =>
    session
      ? overGrpc(session, name, missingBytes, headers)
      : overRest(Number(new URL('url' in server ? server.url : '').port), name, missingBytes);
  // The server itself checks its connections after 10 s.
  const expectInUse = (...parts: string[]) => expectWithin(9_000, () => expect(inUse(budget)).toEqual(parts));
  /** Waits until the metrics have a call whose client left. */
  const untilGone = () => expect.poll(() => server.metrics.render()).toMatch(/status="499"|code="1"/);
  return { budget, fake, session, send, expectInUse, untilGone };
}

describe.each(['REST', 'the fast path', 'gRPC'])('over %s', (protocol) => {
  test('all places are free after responses, errors and refusals', async () => {
    const { fake, send, expectInUse } = await start(protocol);
    const failures = [null, new RegistryError('service_unavailable', 'No leader.'), new Error('unexpected')];
    for (const [i, failure] of failures.entries()) {
      fake.failure = failure;
      for (const name of ['lookup', 'list', 'long poll', 'registration', 'heartbeat'] as const) {
        expect(await send(name).status, name).toBe([200, 503, 500][i]);
        await expectInUse();
      }
    }
    const guarded = await start(protocol, { authToken: 'a-long-secret' });
    for (const name of ['registration', 'heartbeat'] as const) expect(await guarded.send(name).status).toBe(401);
    await guarded.expectInUse();
  });

  test.each([
    ['lookup', ['request']],
    ['list', ['request', 'responses']],
    ['long poll', ['watch', 'responses']],
    ['watch', ['watch']],
    ['registration', ['request']],
    ['heartbeat', ['heartbeat']],
    ['request for figures', ['monitoring']],
  ] as const)('a %s whose client is gone keeps its place until its work ends', async (name, parts) => {
    const { fake, send, expectInUse, untilGone } = await start(protocol);
    const letGo = fake.hold();
    const figures = fake.figures.bind(fake);
    vi.spyOn(fake, 'figures').mockImplementation(() => fake.overview().then(() => figures()));
    const { leave } = send(name);
    await fake.held(1);
    leave();
    await untilGone();
    await expectInUse(...parts);
    letGo();
    await expectInUse();
  });

  test('all places are free after a request that was never complete', async () => {
    const { send, expectInUse } = await start(protocol);
    const { leave } = send('registration', 1);
    await expectInUse('request', 'held');
    leave();
    await expectInUse();
  });

  test('all places are free after watches that the client or the registry has ended', async () => {
    const { fake, send, expectInUse } = await start(protocol);
    const watch = send('watch');
    expect(await watch.status).toBe(200);
    await expectInUse('watch');
    watch.leave();
    await expectInUse();
    fake.watchFailure = new RegistryError('service_unavailable', 'The leader is gone.');
    expect(await send('watch').status).toBe(200);
    await expectInUse();
  });

  test.each([
    ['lookup', 0],
    ['registration', 1],
  ] as const)('a %s whose client left before its turn is carried out %i times', async (name, count) => {
    const { fake, send, expectInUse, untilGone } = await start(protocol);
    const turns = holdLane('request');
    const { leave } = send(name);
    await turns.waiting(1);
    leave();
    await untilGone();
    await expectInUse('request');
    turns.end();
    await expectInUse();
    expect(fake.seen.filter((options: ServedOptions) => options.client)).toHaveLength(count);
  });

  test('a response whose client went away while it waited takes no memory', async () => {
    const { budget, fake, send, expectInUse, untilGone } = await start(protocol);
    const end = await budget.responses.begin('other', 1_000_000);
    const list = vi.spyOn(fake, 'list');
    const { leave } = send('list');
    await expect.poll(() => list).toHaveBeenCalled();
    leave();
    await untilGone();
    end();
    await expectInUse();
  });

  test.each([
    ['watch', { watch: 429, 'long poll': 429, lookup: 200, heartbeat: 200 }],
    ['request', { lookup: 503, registration: 503, watch: 200, heartbeat: 200, 'request for figures': 200 }],
    ['heartbeat', { heartbeat: 503, lookup: 200 }],
    // Each client has one call for monitoring under any load.
    ['monitoring', { readiness: 200, 'request for figures': 200, lookup: 200 }],
  ] as const)('a full lane %s refuses only its own calls', async (lane, expected) => {
    const { budget, send, expectInUse } = await start(protocol);
    const tickets = fillLane(budget, lane);
    for (const [name, code] of Object.entries(expected)) {
      const sent = send(name as Name);
      expect(await sent.status, name).toBe(code);
      sent.leave();
      await expectInUse(lane);
    }
    for (const ticket of tickets) ticket.close();
    await expectInUse();
  });

  test.each([
    ['lookup', 'request', 503],
    ['watch', 'watch', 429],
    ['long poll', 'watch', 429],
  ] as const)('one client gets only its share of the places for a %s', async (name, lane, refusal) => {
    const { budget, fake, send } = await start(protocol);
    fake.listBytes = 0;
    const letGo = fake.hold();
    const accepted = Array.from({ length: maxPerClient }, () => send(name).status);
    await fake.held(maxPerClient);
    expect(await send(name).status).toBe(refusal);
    expect(takePlaces(budget, lane, 'other')).toHaveLength(2);
    letGo();
    expect(new Set(await Promise.all(accepted))).toEqual(new Set([200]));
  });

  test('a watch gets 503 when there is no room for what the registry keeps for it', async () => {
    const { budget, fake, send, expectInUse } = await start(protocol);
    const watch = fake.watch.bind(fake);
    vi.spyOn(fake, 'watch').mockImplementation(async function* (query, options: ServedOptions = {}) {
      options.keep?.(1_000_000);
      yield* watch(query, options);
    });
    const accepted = send('watch');
    expect(await accepted.status).toBe(200);
    // What is left for this client is enough for a place, but not for more.
    const ticket = budget.enter('watch', '127.0.0.1', 0);
    expect(await send('watch').status).toBe(503);
    ticket.close();
    accepted.leave();
    await expectInUse();
  });
});

test('a part of a response that waited longer than its call takes no memory', async () => {
  const { budget, fake, send, expectInUse } = await start('REST');
  const end = await budget.responses.begin('other', 1_000_000);
  const page = await fake.list({});
  vi.spyOn(fake, 'list').mockImplementation(async (_query, options) => {
    void options?.reserve?.(100_000);
    return page;
  });
  expect(await send('list').status).toBe(200);
  await expectInUse('responses');
  end();
  await expectInUse();
});

test('a gRPC call whose deadline has passed keeps its place until its work ends', async () => {
  const { fake, send, expectInUse } = await start('gRPC');
  const letGo = fake.hold();
  const { status: code } = send('registration', 0, { 'grpc-timeout': '1S' });
  expect(await code).toBe(504);
  await expectInUse('request');
  letGo();
  await expectInUse();
});

test.each(['manifest.v1.Registry/HeartbeatStream', 'grpc.health.v1.Health/Watch'])(
  'all places are free after the connection of %s was closed',
  async (method) => {
    const { session, expectInUse } = await start('gRPC');
    const stream = requestBeside(session as http2.ClientHttp2Session, method, {}).resume();
    stream[method.endsWith('Watch') ? 'end' : 'write'](Buffer.alloc(5));
    await once(stream, 'response');
    await expectInUse(method.endsWith('Watch') ? 'monitoring' : 'heartbeat');
    session?.destroy();
    await expectInUse();
  },
);

test('all places are free after a connection with requests behind a watch was closed', async () => {
  const budget = smallBudget();
  const server = await startInside({ budget });
  onTestFinished(() => server.close());
  const socket = net.connect(Number(new URL(server.url).port), '127.0.0.1').resume();
  socket.write(
    ['watch', 'services', 'watch'].map((to) => `GET /v1/${to} HTTP/1.1\r\nHost: localhost\r\n\r\n`).join(''),
  );
  await expect.poll(() => inUse(budget)).toEqual(['request', 'watch', 'held']);
  socket.destroy();
  await expectWithin(9_000, () => expect(inUse(budget)).toEqual([]));
});
