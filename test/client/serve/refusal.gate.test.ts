import { once } from 'node:events';
import { createServer } from 'node:http';
import http2 from 'node:http2';
import net, { type AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import Fastify from 'fastify';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient, type ServiceDefinition } from '../../../src/client/index.ts';
import { refusalHeader, serviceHeader } from '../../../src/shared/model/served-as.ts';
import { servedAsKey } from '../../../src/shared/replicated/drains/served-mark.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { useIdleClock } from '../idle-clock.ts';

useIdleClock();

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());

/** Returns the mark that the registry lists. */
async function serve(fields: Partial<ServiceDefinition>): Promise<unknown> {
  const client = new ManifestClient(registry.url, { environment: 'production' });
  const service = await client.serve({ name: 'billing', version: '1.0.0', ...fields }, { graceMs: 300 });
  onTestFinished(() => service.stop().finally(() => client.close()));
  const reader = new ManifestClient(registry.url);
  onTestFinished(() => reader.close());
  return (await reader.getService(service.instance.name)).metadata[servedAsKey];
}

const portOf = (server: net.Server): number => (server.address() as AddressInfo).port;

async function call(server: net.Server, mark?: string): Promise<[number, string | null]> {
  const headers = mark ? { [serviceHeader]: mark } : {};
  const response = await fetch(`http://127.0.0.1:${portOf(server)}/`, { headers });
  await response.text();
  return [response.status, response.headers.get(refusalHeader)];
}

test('a shared server accepts its own marks and no mark, and the program never sees the header', async () => {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(JSON.stringify([request.headers, request.headersDistinct, request.rawHeaders]));
    response.end();
  }).listen(0);
  expect(await serve({ server, metadata: { [servedAsKey]: 'copied' } })).toBe('billing/production');
  expect(await serve({ server, name: 'stock', metadata: { environment: 'staging' } })).toBe('stock/staging');
  for (const mark of ['billing/production', 'stock/staging', undefined])
    expect(await call(server, mark)).toEqual([200, null]);
  for (const mark of ['billing/staging', 'billing', 'copied']) expect(await call(server, mark)).toEqual([421, mark]);
  expect(await call(server, '<No mark>')).toEqual([421, null]);
  expect(seen).toHaveLength(3);
  expect(seen.join()).not.toContain(serviceHeader);
});

test('an instance with an HTTP address at another server has no mark, which that server would refuse', async () => {
  const server = createServer().listen(0);
  const own = { REST: 'http://{address}/v1', gRPC: 'other:9000' };
  expect(await serve({ server, interfaces: own })).toBe('billing/production');
  expect(await serve({ server, name: 'stock', interfaces: { ...own, MCP: 'http://gateway/stock' } })).toBeUndefined();
});

test('a stop warns if the instance could not be deregistered', async () => {
  const away = await startTestRegistry();
  const client = new ManifestClient(away.url, { timeoutMs: 1_000 });
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => {
    warned.mockRestore();
    client.close();
  });
  const service = await client.serve(
    { name: 'mail', version: '1.0.0', server: createServer().listen(0) },
    { keepTrying: true },
  );
  await away.close();
  await service.stop();
  expect(warned).toHaveBeenCalledWith(expect.stringContaining('may still be listed'), 'ManifestRegistrationWarning');
});

test('the check applies before the registration, and during the stop', async () => {
  const client = new ManifestClient(registry.url);
  onTestFinished(() => client.close());
  const server = createServer((_, response) => response.end()).listen(0);
  const register = client.keepRegistered.bind(client);
  const results: unknown[] = [];
  const callBoth = async () => results.push(await Promise.all([call(server, 'billing'), call(server, 'stock')]));
  vi.spyOn(client, 'keepRegistered').mockImplementation((...given) => callBoth().then(() => register(...given)));
  const service = await client.serve({ name: 'billing', version: '1.0.0', server });
  const deregister = service.instance.stop.bind(service.instance);
  vi.spyOn(service.instance, 'stop').mockImplementationOnce(() => deregister().finally(callBoth));
  await service.stop();
  expect(results).toEqual(
    Array(2).fill([
      [200, null],
      [421, 'stock'],
    ]),
  );
});

test.each([
  ['request', 'Connection: close'],
  ['checkContinue', 'Expect: 100-continue'],
  ['checkExpectation', 'Expect: more'],
  ['upgrade', 'Connection: Upgrade\r\nUpgrade: websocket'],
])(
  'a caller that sends its whole body before it reads gets the refusal instead of the event %s',
  async (event, header) => {
    const listener = vi.fn();
    const server = createServer().on(event, listener).listen(0);
    await serve({ server });
    const body = Buffer.alloc(16 << 20);
    const socket = net.connect(portOf(server), '127.0.0.1');
    socket.write(
      `POST / HTTP/1.1\r\nHost: a\r\n${header}\r\nManifest-Service: stock\r\nContent-Length: ${body.length}\r\n\r\n`,
    );
    await once(socket.end(body), 'finish');
    expect(await text(socket)).toMatch(/^HTTP\/1.1 421 .*manifest-refused: stock\r\n/s);
    expect(listener).not.toHaveBeenCalled();
  },
);

test('Fastify and the compatibility API of HTTP/2 refuse, too', async () => {
  const app = Fastify().get('/', async () => 'ok');
  await app.listen({ port: 0, host: '127.0.0.1' });
  await serve({ server: app, name: 'shop' });
  expect([await call(app.server, 'shop/production'), await call(app.server, 'stock')]).toEqual([
    [200, null],
    [421, 'stock'],
  ]);

  const server = http2.createServer((request, response) => response.end(request.rawHeaders.join())).listen(0);
  await serve({ server });
  const session = http2.connect(`http://127.0.0.1:${portOf(server)}`);
  expect(await text(session.request({ [serviceHeader]: 'billing/production' }))).toMatch(/^(?!.*manifest).*:path/);
  const [headers] = await once(session.request({ ':method': 'POST', [serviceHeader]: 'stock' }).resume(), 'response');
  expect(headers).toMatchObject({ ':status': 421, [refusalHeader]: 'stock' });
  session.destroy();
});

test('a server whose requests serve cannot see has no mark, not even a copied one', async () => {
  const metadata = { [servedAsKey]: 'billing/production' };
  const server = net.createServer().listen(0);
  expect(await serve({ server, metadata })).toBeUndefined();
  expect(await serve({ name: 'by-port', port: portOf(server), metadata })).toBeUndefined();
  expect(await serve({ name: 'core', server: http2.createServer().listen(0), metadata })).toBeUndefined();
});
