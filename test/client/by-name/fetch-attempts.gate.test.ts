import dns from 'node:dns';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { fetchByName } from '../../../src/client/index.ts';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { refusalHeader, refusalStatus, serviceHeader } from '../../../src/shared/model/served-as.ts';
import { servedAsKey } from '../../../src/shared/replicated/drains/served-mark.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { addressOf, billing, type Handler, listening, post, replaceFirst, reportingClient, textOf } from './billing.ts';

const marked = { [servedAsKey]: 'billing/production' };
const refuse: Handler = (response, { headers }) =>
  response.writeHead(refusalStatus, { [refusalHeader]: String(headers[serviceHeader]) }).end();

function streamed(source: () => AsyncGenerator<Uint8Array | string>): RequestInit {
  return { method: 'POST', body: source(), duplex: 'half' } as RequestInit;
}

const letters = () =>
  streamed(async function* () {
    yield* 'abcdefgh';
  });

/** Holds back all connections to the returned address until `release`, as a host does that drops packets. */
function withHeldConnections(address: string) {
  let release = () => {};
  const isReleased = new Promise<void>((resolve) => {
    release = resolve;
  });
  const { lookup } = dns;
  const held = (_: string, ...rest: unknown[]) =>
    isReleased.then(() => Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]));
  const spy = vi
    .spyOn(dns, 'lookup')
    .mockImplementation(((host: string, ...rest: unknown[]) =>
      host === 'held.test' ? held(host, ...rest) : Reflect.apply(lookup, dns, [host, ...rest])) as never);
  onTestFinished(() => spy.mockRestore());
  return { address: address.replace('127.0.0.1', 'held.test'), release };
}

/** Returns a caller that begins with the instance `first`, and the kind of failure that it reports for that instance. */
function reporting(url: string, attemptTimeoutMs?: number) {
  const { client, reports } = reportingClient(url);
  const failure = async () => (await reports())[0]?.instances.find(({ id }) => id === 'first')?.failure;
  return { call: fetchByName(client, { zone: 'first', reportAs: 'shop', attemptTimeoutMs }), failure };
}

const stall = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test("only a marked instance gets the service header, and never the program's value", async () => {
  const echo: Handler = (response, { headers }) => response.end(`${headers[serviceHeader]} ${headers.other}`);
  const { client, call } = await billing(echo);
  const given = { 'Manifest-Service': 'shop', other: 'kept' };
  expect(await textOf(call('http://billing/', { headers: given }))).toBe('undefined kept');
  await replaceFirst(client, await listening(echo), marked);
  await vi.waitFor(async () => expect(await textOf(call('http://billing/'))).toContain('production'), patienceMs);
  for (const headers of [given, new Headers(given), { other: 'kept' }, Object.entries({ other: 'kept' })])
    expect(await textOf(call('http://billing/', { headers }))).toBe('billing/production kept');
});

test.each([
  ['text', () => post, '{}'],
  ['bytes', () => ({ ...post, body: Buffer.from('{}') }), '{}'],
  ['a short stream', letters, 'abcdefgh'],
])('a POST with %s continues after a refusal', async (_, init, body) => {
  const { client, call, seen } = await billing('closed');
  await replaceFirst(client, await listening(refuse), marked);
  expect(await textOf(call('http://billing/', init()))).toBe('second');
  expect(seen).toMatchObject([{ id: 'second', body }]);
});

test('a refusal that ends the call is thrown, and a refusal of another mark is returned', async () => {
  const { client, call, seen } = await billing('closed');
  const passOn: Handler = (response) => response.writeHead(refusalStatus, { [refusalHeader]: 'stock' }).end();
  const handler: Handler = (response, request) => (request.url === '/' ? refuse : passOn)(response, request);
  await replaceFirst(client, await listening(handler), marked);
  expect((await call('http://billing/passed-on')).status).toBe(refusalStatus);
  const long = streamed(async function* () {
    for (let count = 0; count < 8; count++) yield new Uint8Array(65_536);
  });
  await expect(call('http://billing/', long)).rejects.toMatchObject({
    name: 'TypeError',
    cause: { code: 'ECONNREFUSED' },
  });
  expect(seen).toEqual([]);
});

test('a stream arrives whole after a refused connection', async () => {
  const { call, seen } = await billing('closed');
  expect(await textOf(call('http://billing/', letters()))).toBe('second');
  expect(seen).toMatchObject([{ id: 'second', body: 'abcdefgh' }]);
});

test.each([
  ['text', () => post, '{}'],
  ['a stream', letters, 'abcdefgh'],
])(
  'a POST with %s continues if it gets no connection in time, and a late connection does not send it',
  async (_, init, body) => {
    const { registry, client, seen } = await billing('closed');
    const { address, release } = withHeldConnections(await listening((response) => response.end(), seen, 'first'));
    await replaceFirst(client, address);
    const { call, failure } = reporting(registry.url, 1_000);
    expect(await textOf(call('http://billing/', init()))).toBe('second');
    release();
    await textOf(fetch(`${address}/later`));
    expect(seen).toMatchObject([{ id: 'second', body }, { url: '/later' }]);
    expect(await failure()).toBe('connection');
  },
);

test('a POST is not repeated after a timeout if the global fetch does not show whether it was sent', async () => {
  const { call, seen } = await billing(() => {});
  const real = fetch;
  vi.stubGlobal('fetch', (url: string, init: RequestInit) => real(url, { ...init, dispatcher: undefined as never }));
  onTestFinished(() => void vi.unstubAllGlobals());
  await expect(call('http://billing/', { ...post, attemptTimeoutMs: 100 })).rejects.toMatchObject({
    name: 'TimeoutError',
  });
  expect(seen).not.toContainEqual(expect.objectContaining({ id: 'second' }));
});

test.each([
  ['an unknown certificate', () => createSecureServer(issueClientPortCertificate('s'.repeat(32), ['billing']))],
  ['no TLS', () => createServer()],
  ['a connection that closes in the handshake', () => createServer().on('connection', (socket) => socket.destroy())],
])('a POST continues at a server with %s', async (_, server) => {
  const { registry, client } = await billing('closed');
  await replaceFirst(client, await addressOf(server(), 'https'));
  const { call, failure } = reporting(registry.url);
  expect(await textOf(call('http://billing/', post))).toBe('second');
  expect(await failure()).toBe('certificate');
});

test('a body that fails and a request that fetch refuses blame no instance', async () => {
  const { registry, client } = await billing('closed');
  await replaceFirst(client, await addressOf(createServer()));
  const { call, failure } = reporting(registry.url, patienceMs);
  const broken = streamed(async function* () {
    yield 'a';
    throw new Error('The disk has failed.');
  });
  for (const init of [broken, { ...letters(), duplex: undefined as never }, { headers: { expect: '100-continue' } }])
    await expect(call('http://billing/', init)).rejects.toThrow();
  expect(await failure()).toBeUndefined();
});

test("a wait for the source of a stream does not count towards the attempt's limit", async () => {
  const { client } = await billing((response) => response.end('stored'));
  const call = fetchByName(client, { zone: 'first', attemptTimeoutMs: 1_000 });
  const slow = streamed(async function* () {
    yield 'a';
    yield await sleep(1_500, 'b');
  });
  expect(await textOf(call('http://billing/', slow))).toBe('stored');
});

test('a large body is cut off only if the instance stops reading it', async () => {
  const { client, call } = await billing('closed');
  const server = createServer(async (request, response) => {
    if (request.url === '/hang') return;
    let bytes = 0;
    for await (const { length } of request) {
      // The pauses end before the rest fits into the buffers of the sockets, where no progress can be seen.
      if (bytes < 2 ** 25 && bytes >> 22 !== (bytes + length) >> 22) await sleep(200);
      bytes += length;
    }
    response.end(String(bytes));
  });
  await replaceFirst(client, await addressOf(server));
  const init = { method: 'PUT', body: new Uint8Array(2 ** 26), attemptTimeoutMs: 1_000 };
  expect(await textOf(call('http://billing/', init))).toBe(String(2 ** 26));
  await expect(call('http://billing/hang', { ...init, attemptTimeoutMs: 200 })).rejects.toMatchObject({
    name: 'TimeoutError',
  });
});

test('a single call can have a longer limit than its caller', async () => {
  const { client } = await billing((response) => setTimeout(() => response.end('first'), 200));
  const call = fetchByName(client, { zone: 'first', attemptTimeoutMs: 1 });
  for (const input of ['http://billing/', new Request('http://billing/')])
    expect(await textOf(call(input, { attemptTimeoutMs: Number.POSITIVE_INFINITY }))).toBe('first');
  await expect(call('http://billing/', { attemptTimeoutMs: 0 })).rejects.toThrow('attemptTimeoutMs must be');
});

test("a stall of the caller's event loop fails no call and blames nobody", async () => {
  let onArrival = () => {};
  const { registry } = await billing((response) => {
    onArrival();
    setTimeout(() => response.end('first'), 150);
  });
  const { call, failure } = reporting(registry.url, 1_000);
  onArrival = () => stall(1_100);
  expect(await textOf(call('http://billing/', post))).toBe('first');
  const deadline = new AbortController();
  onArrival = () => {
    stall(1_100);
    deadline.abort(new DOMException('Ended.', 'TimeoutError'));
  };
  await expect(call('http://billing/', { signal: deadline.signal })).rejects.toThrow('Ended.');
  expect(await failure()).toBeUndefined();
});
