import { createServer } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { afterEach, expect, it, vi } from 'vitest';
import { fetchFromIssuer } from '../../../src/server/sign-in/issuer-fetch.ts';
import { proxyFor } from '../../../src/shared/base/https-proxy.ts';
import { freePorts } from '../../harness/cluster.ts';
import { ca } from '../security/secured.ts';
import { fileWith, listen, startMemberFor } from './provider.ts';
import { startScriptedProvider, whoAmI } from './scripted-provider.ts';

afterEach(() => void vi.unstubAllEnvs());

/** Starts a provider whose name does not exist, and a proxy with a password that connects every tunnel to it. */
async function setUp(password = 'p%40ss') {
  const provider = await startScriptedProvider('login.test');
  const [port = 0] = await freePorts(1);
  const proxy = createServer().on('connect', ({ headers }, socket) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('user:p@ss')}`) return socket.end('HTTP/1.1 407 No\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    return pipeline(socket, connect(provider.port, '127.0.0.1'), socket, () => {});
  });
  await listen(proxy, port);
  for (const name of ['https_proxy', 'no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');
  vi.stubEnv('HTTPS_PROXY', `http://user:${password}@127.0.0.1:${port}`);
  return provider;
}

const get = (url: string, trusted?: string) =>
  fetchFromIssuer(url, { method: 'GET', headers: {}, signal: AbortSignal.timeout(5_000) }, trusted);

it('requests the configuration, the keys, the token and UserInfo through the proxy, with ca-file', async () => {
  const { issuer, paths, signIn } = await setUp();
  const { url } = await startMemberFor({ issuer, 'ca-file': fileWith(ca) });
  const { token } = await signIn(url, { userInfo: { groups: ['team-billing'] } });
  expect(await whoAmI(url, token)).toMatchObject({ write: ['billing'] });
  expect(new Set(paths)).toEqual(new Set(['/.well-known/openid-configuration', '/keys', '/token', '/userinfo']));
});

it("checks the CA and the name of the issuer's certificate in the tunnel", async () => {
  const { issuer, paths } = await setUp();
  await expect(get(issuer)).rejects.toThrow(/HTTPS_PROXY: unable to verify/);
  await expect(get('https://other.test', ca)).rejects.toThrow(/HTTPS_PROXY: .*altnames/);
  expect(paths).toEqual([]);
});

it('names the proxy in an error, but not its password', async () => {
  const { issuer } = await setUp('hidden');
  await expect(get(issuer, ca)).rejects.toThrow(/^(?!.*hidden).*HTTPS_PROXY.*407.*NO_PROXY/);
  for (const proxy of ['http://user:hidden@', 'http://user:hidden%@127.0.0.1:1']) {
    vi.stubEnv('HTTPS_PROXY', proxy);
    await expect(get(issuer, ca)).rejects.toThrow(/^(?!.*hidden)HTTPS_PROXY is not a URL/);
  }
});

it('tries only once if the proxy closes the connection', async () => {
  await setUp();
  const [port = 0] = await freePorts(1);
  const close = vi.fn((_request, socket) => socket.destroy());
  await listen(createServer().on('connect', close), port);
  vi.stubEnv('HTTPS_PROXY', `127.0.0.1:${port}`);
  await expect(get('https://login.test')).rejects.toThrow(/HTTPS_PROXY: .* ended unexpectedly/);
  expect(close).toHaveBeenCalledOnce();
});

it.each([
  ['https://login.example.com', '', true],
  ['https://login.example.com', '*', false],
  ['https://login.example.com', 'other.test, Example.com', false],
  ['https://login.example.com', 'ample.com,10.0.0.0/8,', true],
  ['https://login.example.com', '*.example.com:443', false],
  ['https://login.example.com:8443', 'login.example.com:443', true],
  ['https://kubernetes.default.svc', '.svc', false],
  ['https://10.96.0.1:6443', '10.0.0.0/8', false],
  ['https://10.96.0.1', '0.1,10.96.0.2', true],
  ['https://[fd00::1]', 'fd00::/8', false],
  ['https://[fd00::1]:6443', '[fd00::1]:6443', false],
  ['https://localhost', '', false],
  ['http://127.0.0.1', '', false],
])('for %s with NO_PROXY "%s", the use of the proxy is %s', (url, NO_PROXY, isProxied) => {
  expect(proxyFor(new URL(url), { HTTPS_PROXY: 'proxy:3128', NO_PROXY })).toBe(isProxied ? 'http://proxy:3128' : null);
});
