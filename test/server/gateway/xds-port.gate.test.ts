import { once } from 'node:events';
import { connect as connectHttp2, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net';
import { Client, credentials, Metadata, type StatusObject, status } from '@grpc/grpc-js';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { Budget } from '../../../src/server/api/admission/budget.ts';
import type { ApiOptions } from '../../../src/server/api/api-options.ts';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';
import { serveXdsPort } from '../../../src/server/gateway/xds/xds-port.ts';
import { run } from '../../cli/command-line.ts';
import { RawXdsStream } from '../api/xds/xds-client.ts';

const path = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';
const head = { ':status': 200, 'content-type': 'application/grpc' };

type Serve = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const echo: Serve = (stream) => {
  stream.respond(head);
  stream.pipe(stream);
};

/** Starts a scripted member behind a TCP relay, which can stop forwarding as a frozen process does. */
async function startMember(serve: Serve = echo) {
  const sockets: Socket[] = [];
  const member = {
    address: '',
    streams: 0,
    freeze: () => void sockets.map((socket) => socket.unpipe()),
    kill: () => void (relay.close() && sockets.map((socket) => socket.destroy())),
  };
  const server = createServer().on('stream', (stream, headers) => {
    member.streams++;
    serve(stream.on('error', () => {}) as ServerHttp2Stream, headers);
  });
  const relay = createTcpServer((outer) => {
    const inner = connect((server.address() as AddressInfo).port, '127.0.0.1');
    for (const socket of [outer, inner]) sockets.push(socket.on('error', () => {}));
    outer.pipe(inner).pipe(outer);
  });
  await Promise.all([server, relay].map((each) => once(each.listen(0, '127.0.0.1'), 'listening')));
  member.address = `127.0.0.1:${(relay.address() as AddressInfo).port}`;
  onTestFinished(() => {
    member.kill();
    server.close();
  });
  return member;
}

async function startGateway(
  members: readonly { address: string }[],
  { pingEveryMs = 1_000, budget = new Budget() } = {},
) {
  const api = { authToken: null, passTokenOn: true, logger: pino({ level: 'silent' }), budget } as ApiOptions;
  const endpoints = members.map(({ address }) => address);
  const gateway = await serveXdsPort({ endpoints, host: '127.0.0.1', port: 0, pingEveryMs }, api);
  const client = new Client(`127.0.0.1:${gateway.port}`, credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 });
  onTestFinished(async () => {
    client.close();
    await gateway.close();
  });
  const open = (metadata = new Metadata()) => {
    const call = client.makeBidiStreamRequest<string, string>(path, (text) => Buffer.from(text), String, metadata);
    const ended = new Promise<StatusObject>((resolve) => call.on('status', resolve).on('error', () => {}));
    onTestFinished(() => call.cancel());
    const ask = async (text: string): Promise<string> => {
      call.write(text);
      return (await once(call, 'data'))[0];
    };
    return { call, ended, ask };
  };
  return { open, ...gateway };
}

test('forwards long and short messages and the token, and cancels the stream of a client that leaves', async () => {
  const seen = { authorization: '', isClosed: false };
  const member = await startMember((stream, headers) => {
    seen.authorization = String(headers.authorization);
    echo(
      stream.on('close', () => Object.assign(seen, { isClosed: true })),
      headers,
    );
  });
  const metadata = new Metadata();
  metadata.set('authorization', 'Bearer reader');
  const { ask, call } = (await startGateway([member])).open(metadata);
  for (const text of ['a', 'b'.repeat(200_000), '']) expect(await ask(text)).toBe(text);
  call.cancel();
  await expect.poll(() => seen).toEqual({ authorization: 'Bearer reader', isClosed: true });
});

test.each(['x-manifest-environment', 'x-manifest-own-environment'])('forwards the metadata %s', async (name) => {
  const seen: unknown[] = [];
  const member = await startMember((stream, headers) => {
    seen.push(headers[name]);
    echo(stream, headers);
  });
  const metadata = new Metadata();
  metadata.set(name, 'staging');
  await (await startGateway([member])).open(metadata).ask('a');
  expect(seen).toEqual(['staging']);
});

test.each([
  [status.UNAUTHENTICATED, [0, 2]],
  [status.UNAVAILABLE, [1, 1]],
])('passes on the status %i, and changes the member only if the member is the cause', async (code, streams) => {
  const refuse: Serve = (stream) =>
    stream.respond({ ...head, 'grpc-status': code, 'grpc-message': '100%25%20no' }, { endStream: true });
  const members = [await startMember(refuse), await startMember(refuse)];
  const { open } = await startGateway(members);
  for (const _ of members) expect(await open().ended).toMatchObject({ code, details: '100% no' });
  expect(members.map((member) => member.streams).sort()).toEqual(streams);
});

test.each(['kill', 'freeze'] as const)(
  'after a %s of the member, the next stream goes to another member',
  async (fail) => {
    const members = [await startMember(), await startMember()];
    const { open } = await startGateway(members, { pingEveryMs: 50 });
    const first = open();
    await first.ask('a');
    members.find(({ streams }) => streams === 1)?.[fail]();
    expect(await first.ended).toMatchObject({ code: status.UNAVAILABLE, details: expect.stringContaining('has lost') });
    expect(await open().ask('b')).toBe('b');
    expect(members.map(({ streams }) => streams)).toEqual([1, 1]);
  },
);

test("advises ADS in the error for Envoy's own stream of endpoints", async () => {
  const session = connectHttp2(`http://127.0.0.1:${(await startGateway([await startMember()])).port}`);
  onTestFinished(() => session.destroy());
  const headers = { ':path': '/envoy.service.endpoint.v3.EndpointDiscoveryService/StreamEndpoints' };
  expect(await new RawXdsStream(session, {}, headers).end()).toMatchObject({
    code: status.UNIMPLEMENTED,
    message: expect.stringContaining('(ADS)'),
  });
});

test('skips members that are down, and reports it if all are down', async () => {
  const [down, up] = [await startMember(), await startMember()];
  down.kill();
  const { open } = await startGateway([...Array(20).fill(down), up]);
  const first = open();
  expect(await first.ask('a')).toBe('a');
  up.kill();
  await first.ended;
  expect((await open().ended).details).toContain('reaches no member');
});

test('stops reading from the member while its client does not read, and still serves other clients', async () => {
  const message = withPrefix(Buffer.alloc(100_000));
  let sent = 0;
  const member = await startMember((stream, headers) => {
    if (member.streams > 1) return echo(stream, headers);
    stream.respond(head);
    const send = () => void (sent++ < 500 && stream.write(message, send));
    send();
  });
  const { open, port } = await startGateway([member]);
  // The gRPC library would read ahead into its own buffer.
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  onTestFinished(() => session.destroy());
  const slow = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
  await expect.poll(() => sent).toBeGreaterThan(1);
  const other = open();
  for (let i = 0; i < 50; i++) await other.ask('a');
  expect(sent).toBeLessThan(10);
  slow.resume();
  await expect.poll(() => sent).toBeGreaterThan(30);
});

test('limits the number of streams and the size of a request', async () => {
  const budget = new Budget({ watch: { places: 2, bytes: 1_000_000 } });
  const { open } = await startGateway([await startMember()], { budget });
  const first = open();
  await first.ask('a');
  expect((await open().ended).code).toBe(status.RESOURCE_EXHAUSTED);
  first.call.write('a'.repeat(300_000));
  expect((await first.ended).details).toContain('The limit is');
});

test('ends its streams when it stops', async () => {
  const { open, close } = await startGateway([await startMember()]);
  const { ask, ended } = open();
  await ask('a');
  await close();
  expect((await ended).code).toBe(status.UNAVAILABLE);
});

test.each([
  ['x', '--xds-port "x"'],
  ['8500', '--xds-port: must differ from --port'],
])('rejects --xds-port %s', async (port, message) => {
  const { code, err } = await run(['gateway', '--endpoints', '127.0.0.1:1', '--xds-port', port]);
  expect([code, err]).toEqual([2, expect.stringContaining(message)]);
});
