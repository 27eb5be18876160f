/** Failures that arise at the caller: its shortages, and the proxy of its environment. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import os from 'node:os';
import {
  Agent,
  type Dispatcher,
  EnvHttpProxyAgent,
  getGlobalDispatcher,
  ProxyAgent,
  setGlobalDispatcher,
} from 'undici';
import { expect, onTestFinished, test, vi } from 'vitest';
import { shortageOf } from '../../../src/client/by-name/shortages.ts';
import { fetchByName } from '../../../src/client/index.ts';
import { addressOf, billing, post, replaceFirst, reportingClient, textOf } from './billing.ts';

const connectError = (code: string, address = '127.0.0.1') =>
  Object.assign(new Error(`connect ${code} ${address}`), { code, address, syscall: 'connect' });

test.each([
  ['EMFILE', 'descriptors'],
  ['EADDRNOTAVAIL', 'ports'],
  ['ENOBUFS', 'memory'],
])('%s names the cause, pauses no instance, and is reported as a lack of %s', async (code, shortage) => {
  const { client, reports } = reportingClient((await billing((response) => response.end('first'))).registry.url);
  const call = fetchByName(client, { zone: 'first', reportAs: 'shop' });
  const dispatcher = new Agent({ connect: (_, done) => done(connectError(code), null) });
  await expect(call('http://billing/', { ...post, dispatcher } as object)).rejects.toMatchObject({
    message: 'fetch failed',
    cause: { code, message: expect.stringMatching(`billing was not sent, because this process .*${shortage}`) },
  });
  const lacking = { calls: 0, failures: 0, unsent: 1, shortage };
  expect(await reports()).toMatchObject([{ caller: { name: 'shop' }, instances: [lacking, lacking] }]);
  expect(await textOf(call('http://billing/'))).toBe('first');
});

test('a dead instance is no shortage on a host without IPv6, and neither is an unknown name', () => {
  const interfaces = vi.spyOn(os, 'networkInterfaces').mockReturnValue({});
  onTestFinished(() => interfaces.mockRestore());
  const both = new AggregateError([connectError('EADDRNOTAVAIL', '::1'), connectError('ECONNREFUSED')]);
  expect(shortageOf(both)).toBeUndefined();
  expect(shortageOf({ code: 'ENOTFOUND', syscall: 'getaddrinfo' })).toBeUndefined();
  interfaces.mockReturnValue({ lo: [{ family: 'IPv6' } as os.NetworkInterfaceInfo] });
  expect(shortageOf(both)).toBe('ports');
});

test('a call ignores the proxy variables, but not a proxy of the program', async () => {
  const { call } = await billing((response) => response.end('direct'));
  expect(await textOf(call('http://billing/'))).toBe('direct');
  const server = createServer((_, response) => response.end('proxied')).on('connect', async (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    await once(socket, 'data');
    socket.end('HTTP/1.1 200 OK\r\nContent-Length: 7\r\nConnection: close\r\n\r\nproxied');
  });
  const proxy = await addressOf(server);
  const earlier = getGlobalDispatcher();
  onTestFinished(() => {
    setGlobalDispatcher(earlier);
    vi.unstubAllEnvs();
  });
  for (const [name, value] of Object.entries({ http_proxy: proxy, no_proxy: 'billing' })) vi.stubEnv(name, value);
  const through = async (global: Dispatcher, init: object) => {
    setGlobalDispatcher(global);
    const text = await textOf(call('http://billing/', init));
    setGlobalDispatcher(earlier);
    return text;
  };
  expect(await through(new EnvHttpProxyAgent(), {})).toBe('direct');
  expect(await through(new EnvHttpProxyAgent(), { attemptTimeoutMs: 60_000 })).toBe('direct');
  expect(await through(new EnvHttpProxyAgent(), { dispatcher: new ProxyAgent(proxy) })).toBe('proxied');
  expect(await through(new ProxyAgent(proxy), {})).toBe('proxied');
});

test('a POST continues after a port that fetch blocks, and the last error names that port', async () => {
  const { client } = await billing('closed');
  await replaceFirst(client, 'http://127.0.0.1:10080');
  expect((await fetchByName(client, { zone: 'first' })('http://billing/', post)).status).toBe(200);
  await client.register({ name: 'alone', version: '1.0.0', interfaces: { REST: 'http://127.0.0.1:10080' } });
  await expect(fetchByName(client)('http://alone/')).rejects.toMatchObject({
    message: 'fetch failed',
    cause: { message: expect.stringContaining('blocks the port 10080') },
  });
});
