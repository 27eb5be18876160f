import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { hashOf, newToken } from '../../../../src/server/api/access/secrets.ts';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import type { ApiOptions } from '../../../../src/server/api/api-options.ts';
import { withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import { firstRequestMs, maxNames } from '../../../../src/server/api/xds/stream.ts';
import { parseTokenRequest } from '../../../../src/shared/replicated/validation/token-request.ts';
import { startMember } from '../dns/dns-member.ts';
import { grpcInstance, nodeWithToken, serveXds } from './xds-client.ts';

let running: Awaited<ReturnType<typeof startMember>>;
const add = (...instance: Parameters<typeof grpcInstance>) =>
  running.member.registry.register(grpcInstance(...instance));
const namesUpTo = (count: number) => Array.from({ length: count }, (_, at) => `service-${at}`);

async function serve(more?: Partial<ApiOptions>) {
  const xds = await serveXds(running.member, more);
  onTestFinished(async () => {
    await xds.close();
    await expect.poll(() => running.member.watchers).toBe(0);
  });
  return xds;
}

beforeAll(async () => {
  running = await startMember();
});

afterAll(() => running.stop());

test.each(['listener', 'cluster'] as const)('a %s response has all names, and an ACK gets none', async (type) => {
  const stream = (await serve()).open().ask(type, ['a']);
  const { nonce, resources } = await stream.next();
  expect(Object.keys(resources)).toEqual(['a']);
  stream.ask(type, ['a', 'b'], { response_nonce: nonce });
  expect(Object.keys((await stream.next()).resources)).toEqual(['a', 'b']);
  stream.ask(type, ['b', 'a', 'a']).stream.end();
  expect(await stream.end()).toMatchObject({ code: status.OK, responses: 0 });
});

test.each(['listener', 'cluster', 'assignment'] as const)(
  'a request for a %s with a stale nonce gets its response only after the newest nonce is answered',
  async (type) => {
    const stream = (await serve()).open().ask(type, ['a']);
    const stale = { response_nonce: (await stream.next()).nonce };
    const newest = { response_nonce: (await stream.ask(type, ['a', 'b'], stale).next()).nonce };
    // The client drops a name and asks for it again, so it no longer has that resource.
    stream.ask(type, ['b'], stale).ask(type, ['a', 'b'], stale);
    // Two round trips for another type show that the member has handled these requests, and has sent nothing.
    const other = type === 'cluster' ? 'listener' : 'cluster';
    for (const name of ['x', 'y']) expect((await stream.ask(other, [name]).next()).type).toBe(other);
    const response = await stream.ask(type, ['a', 'b'], newest).next();
    expect(response).toMatchObject({ type, resources: { a: [] } });
  },
);

test('a late acknowledgement delays no change, and a service that keeps changing delays no new name', async () => {
  const stream = (await serve()).open().ask('assignment', ['restless']);
  let previous = await stream.next();
  for (const port of [1, 2, 3]) {
    await add('restless', port);
    const next = await stream.next();
    stream.ask('assignment', ['restless'], { response_nonce: previous.nonce });
    if (port === 3) stream.ask('assignment', ['restless', 'new'], { response_nonce: previous.nonce });
    previous = next;
  }
  await stream.ask('cluster', ['x']).next();
  await add('restless', 4);
  stream.ask('assignment', ['restless', 'new'], { response_nonce: previous.nonce });
  expect(await stream.nextPorts()).toMatchObject({ new: [] });
});

test('an assignment is sent when its content changes, and when the client asks for it again', async () => {
  await add('one', 1);
  const stream = (await serve()).open().ask('assignment', ['one']);
  expect(await stream.nextPorts()).toEqual({ one: [[1]] });
  expect(await stream.ask('assignment', ['one', 'two']).nextPorts()).toEqual({ two: [] });
  await add('one', 1, { version: '1.0.1' });
  const { revision } = await add('two', 2);
  expect(await stream.next()).toMatchObject({ version: String(revision), resources: { two: [{ weight: 100 }] } });
  stream.ask('assignment', ['two']).ask('assignment', ['two', 'one']);
  expect(await stream.nextPorts()).toEqual({ one: [[1]] });
});

test('a change is encoded once for all streams', async () => {
  const xds = await serve();
  const streams = Array.from({ length: 200 }, () => xds.open().ask('assignment', ['popular']));
  await Promise.all(streams.map((stream) => stream.next()));
  await add('popular', 1);
  for (const stream of streams) expect(await stream.nextPorts()).toEqual({ popular: [[1]] });
  expect([await xds.metric('xds_encodings_total'), await xds.metric('xds_streams')]).toEqual([2, 200]);
  xds.session.destroy();
  await expect.poll(() => xds.metric('xds_streams')).toBe(0);
});

/** A client with a window of 0 bytes takes no response. */
const setWindow = ({ session }: Awaited<ReturnType<typeof serve>>, initialWindowSize: number) =>
  new Promise((resolve) => session.settings({ initialWindowSize }, resolve));

test('a client that stops reading gets only the newest state when it continues', async () => {
  const xds = await serve();
  await setWindow(xds, 0);
  const stream = xds.open().ask('assignment', ['busy']);
  await expect.poll(() => xds.metric('xds_responses_total{type="assignment"}')).toBe(1);
  const ports = [1, 2, 3, 4, 5, 6, 7, 8, 9];
  for (const port of ports) await add('busy', port);
  await setWindow(xds, 65_535);
  expect([await stream.nextPorts(), await stream.nextPorts()]).toEqual([{ busy: [] }, { busy: [ports] }]);
});

test('a response that stays unread counts against the budget', async () => {
  const budget = new Budget();
  const xds = await serve({ budget });
  await setWindow(xds, 0);
  const stream = xds.open().ask('listener', namesUpTo(100));
  await expect.poll(() => budget.held.bytes).toBeGreaterThan(20_000);
  await setWindow(xds, 65_535);
  await stream.next();
  await expect.poll(() => budget.held.bytes).toBe(0);
});

test('a stream can have 1,000 names, and ends when it asks for more', async () => {
  const xds = await serve();
  const stream = xds.open().ask('assignment', namesUpTo(maxNames));
  for (let received = 0; received < maxNames;) received += Object.keys((await stream.next()).resources).length;
  expect(await stream.ask('assignment', namesUpTo(maxNames + 1)).end()).toMatchObject({
    code: status.RESOURCE_EXHAUSTED,
    message: expect.stringContaining('1001 names, and the limit is 1000'),
  });
  expect(xds.logged).toMatchObject([{ names: 1_001 }]);
});

test('streams and their names count against the budget of watches', async () => {
  const xds = await serve({ budget: new Budget({ watch: { places: 8, bytes: 800_000 } }) });
  const open = (names: number) => xds.open().ask('assignment', namesUpTo(names));
  for (let count = 0; count < 3; count++) await open(1).next();
  expect(await open(500).end()).toMatchObject({ code: status.UNAVAILABLE, responses: 0 });
  await open(1).next();
  expect(await open(1).end()).toMatchObject({ code: status.RESOURCE_EXHAUSTED, responses: 0 });
});

test('a message that is no request ends the stream with the cause', async () => {
  const stream = (await serve()).open();
  stream.stream.write(withPrefix(Buffer.of(0x0a, 0x7f, 0x12)).fill(0xff, 5));
  expect(await stream.end()).toMatchObject({
    code: status.INVALID_ARGUMENT,
    message: expect.stringMatching(/not a valid protobuf/),
  });
});

test('a stream without a first request is ended', async () => {
  const xds = await serve();
  vi.useFakeTimers({ toFake: ['setTimeout'], shouldAdvanceTime: true, shouldClearNativeTimers: true });
  onTestFinished(() => void vi.useRealTimers());
  const silent = xds.open();
  await xds.open().ask('cluster', ['a']).next();
  vi.advanceTimersByTime(firstRequestMs);
  expect(await silent.end()).toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringMatching(/first request within 5 s/),
  });
});

test('each rejected response is counted once, and the log is limited and has no token', async () => {
  const xds = await serve();
  const stream = xds.open({ id: 'orders-1', ...nodeWithToken('a-secret') });
  const error_detail = { message: 'bad\nfor a-secret' };
  for (let nonce = 1; nonce <= 15; nonce++) {
    for (const _ of [1, 2]) stream.ask('cluster', ['a'], { response_nonce: String(nonce), error_detail });
  }
  await stream.next();
  // Node's client repeats the error in a request that adds a name.
  stream.ask('cluster', ['a', 'b'], { response_nonce: '15', error_detail });
  expect(Object.keys((await stream.next()).resources)).toEqual(['a', 'b']);
  expect(await xds.metric('xds_rejections_total{type="cluster"}')).toBe(15);
  expect(xds.logged).toHaveLength(10);
  expect(xds.logged[0]).toMatchObject({ agent: 'orders-1', type: 'cluster', reason: 'bad for …' });
});

test('the watchers of a service include its xDS clients, for as long as they want it', async () => {
  const xds = await serve();
  const { cluster } = running.member;
  const node = { id: 'orders-1', user_agent_name: 'gRPC Go', user_agent_version: '1.61.0' };
  const stream = xds.open(node).ask('assignment', ['v2.watched', 'watched']);
  await stream.next();
  await xds
    .open({ id: '\u001b'.repeat(9_000) })
    .ask('assignment', ['watched'])
    .next();
  expect(await cluster.watchers('watched')).toMatchObject([
    { client: '127.0.0.1', kind: 'xds', agent: 'orders-1 (gRPC Go 1.61.0)' },
    { kind: 'xds', agent: ' '.repeat(200) },
  ]);
  expect(running.member.watchers).toBe(2);
  await stream.ask('assignment', ['other']).next();
  expect(await cluster.watchers('watched')).toHaveLength(1);
});

test('a token comes from the header or the node, and its deletion ends the stream', async () => {
  const xds = await serve({ anonymous: 'none' });
  const { tokens } = running.member.registry;
  const token = newToken();
  await tokens.create(parseTokenRequest({ name: 'reader' }), hashOf(token), 'test');
  for (const node of [{}, nodeWithToken('a-wrong-token')]) {
    const refused = xds.open(node).ask('listener', ['a']);
    const message = expect.stringContaining('--client-token-file');
    expect(await refused.end()).toMatchObject({ code: status.UNAUTHENTICATED, responses: 0, message });
  }
  const streams = [xds.open(nodeWithToken(`${token}\n`)), xds.open({}, { authorization: `Bearer ${token}` })];
  for (const stream of streams) await stream.ask('listener', ['a']).next();
  await tokens.delete('reader', 'test');
  for (const stream of streams) expect(await stream.end()).toMatchObject({ code: status.UNAUTHENTICATED });
  expect(JSON.stringify(xds.logged)).not.toMatch(new RegExp(`${token}|a-wrong-token`));
});

test('a client that is refused or loses its token is reported with a harmless form of its node id', async () => {
  const rejected: string[] = [];
  const xds = await serve({ anonymous: 'none', xdsClientRejected: (client) => rejected.push(client) });
  const { tokens } = running.member.registry;
  const token = newToken();
  await tokens.create(parseTokenRequest({ name: 'orders' }), hashOf(token), 'test');
  const stream = xds.open({ id: 'orders-1', ...nodeWithToken(token) }).ask('listener', ['a']);
  await stream.next();
  expect(rejected).toEqual([]);
  await tokens.delete('orders', 'test');
  await stream.end();
  for (const id of ['', `\u001b\u202e" run ${'x'.repeat(9_000)}`, `web-${token}`]) {
    await xds
      .open({ id, ...nodeWithToken(token) })
      .ask('listener', ['a'])
      .end();
  }
  expect(rejected).toEqual([
    'orders-1 at 127.0.0.1',
    '127.0.0.1',
    `????run?${'x'.repeat(56)} at 127.0.0.1`,
    'web-? at 127.0.0.1',
  ]);
});

test('a member that stops ends its streams at once', async () => {
  const xds = await serve();
  const stream = xds.open().ask('assignment', ['a']);
  await stream.next();
  const closed = xds.server.close(60_000);
  expect(await stream.end()).toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringMatching(/This member is stopping/),
  });
  xds.session.destroy();
  await closed;
});
