import type { ServerResponse } from 'node:http';
import { expect, test } from 'vitest';
import { SocketEngine } from '../../../src/agent/containers/socket-engine.ts';
import { running, serveEngine } from './served-engine.ts';

const { signal } = new AbortController();

test('the client sends only GET, in the version that the engine has at each subscription', async () => {
  const { address, requests, routes } = await serveEngine();
  const engine = new SocketEngine(`unix://${address}`);
  await engine.list(signal);
  expect(await engine.inspect('a/kill?', signal)).toBeNull();
  routes.set('/_ping', (response) => response.setHeader('Api-Version', '1.52').end());
  await engine.events(signal);
  expect(requests).toEqual([
    'GET /_ping',
    'GET /v1.41/containers/json?all=1',
    'GET /v1.41/containers/a%2Fkill%3F/json',
    'GET /_ping',
    'GET /v1.52/events?filters=%7B%22type%22%3A%5B%22container%22%2C%22network%22%5D%7D',
  ]);
});

test('the client recognises Podman 5 by its header', async () => {
  const { address, routes } = await serveEngine();
  const engine = new SocketEngine(address);
  await engine.list(signal);
  expect(engine.isPodman).toBe(false);
  routes.set('/containers/json', (response) => response.setHeader('Libpod-Api-Version', '5.8.2').end('[]'));
  await engine.list(signal);
  expect(engine.isPodman).toBe(true);
});

test('a proxy on a port need not allow the ping', async () => {
  const { address, routes } = await serveEngine([running('web', {})], true);
  routes.set('/_ping', (response) => response.writeHead(403).end());
  expect(await new SocketEngine(address).list(signal)).toMatchObject([{ Id: 'id-web' }]);
});

test.each([
  [false, []],
  [true, ['SERVICE_80_NAME=web', 'SERVICE_PASSWORD=(unread)', 'SERVICE_NAME_KEY=(unread)']],
])('with readsVariables %s, the client keeps the variables %j, and no secret', async (readsVariables, kept) => {
  const secrets = ['SERVICE_PASSWORD=hunter2', 'SERVICE_NAME_KEY=hunter2', 'A=\nSERVICE_NAME=hunter2'];
  const config = { Env: ['SERVICE_80_NAME=web', ...secrets], CreateCommand: secrets, Cmd: secrets };
  const engine = new SocketEngine((await serveEngine([running('web', {}, {}, config)])).address, { readsVariables });
  const container = await engine.inspect('id-web', signal);
  expect(container?.Config?.Env).toEqual(kept);
  expect(JSON.stringify([container, await engine.list(signal)])).not.toContain('hunter2');
});

test.each<[string, (response: ServerResponse) => void, string]>([
  ['a refusal', (response) => response.writeHead(403).end('[]'), 'A proxy must allow GET for /_ping'],
  ['a redirect', (response) => response.writeHead(302, { location: '/_ping' }).end(), 'status 302'],
  ['broken JSON', (response) => response.end('hunter2'), 'not that of Docker or Podman'],
  ['other JSON', (response) => response.end('[null]'), 'not that of Docker or Podman'],
  ['a huge response', (response) => response.end(Buffer.alloc(17 * 2 ** 20)), 'larger than 16 MiB'],
])('%s is an error, and no empty list', async (_name, route, text) => {
  const { address, routes } = await serveEngine();
  routes.set('/containers/json', route);
  await expect(new SocketEngine(address).list(signal)).rejects.toThrow(text);
});

test('a response that stalls has a time limit', async () => {
  const { address, routes } = await serveEngine();
  routes.set('/containers/json', (response) => response.write('['));
  await expect(new SocketEngine(address, { timeoutMs: 100 }).list(signal)).rejects.toThrow('within 0.1 s');
});

test('events can be split inside a character, and end with their signal', async () => {
  const { address, routes } = await serveEngine();
  const bytes = Buffer.from('{"Action":"exec_start: login"}\n{"Action":"start"}\n{"Action":"é"}\n');
  let sendRest = () => {};
  routes.set('/events', (response) => {
    response.write(bytes.subarray(0, -4));
    sendRest = () => response.write(bytes.subarray(-4));
  });
  const stop = new AbortController();
  const events = (await new SocketEngine(address).events(stop.signal))[Symbol.asyncIterator]();
  expect((await events.next()).value).toEqual({ Action: 'start' });
  sendRest();
  expect((await events.next()).value).toEqual({ Action: 'é' });
  stop.abort();
  await expect(events.next()).rejects.toThrow('Cannot read the container engine');
});

test('an event has a size limit', async () => {
  const { address, routes } = await serveEngine();
  routes.set('/events', (response) => response.write('x'.repeat(2 ** 21)));
  const events = await new SocketEngine(address).events(signal);
  await expect(events[Symbol.asyncIterator]().next()).rejects.toThrow('larger than 1 MiB');
});
