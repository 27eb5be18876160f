import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { request } from '../../src/client/rest/requests.ts';
import { ConsulClient } from '../../src/sync/consul/consul-client.ts';
import { type Issued, issue } from '../agent/issued-certificates.ts';
import { freePorts } from '../harness/cluster.ts';

/** Serves both versions of HTTP, and responds with the version of the request. */
async function serve({ cert, key }: Issued): Promise<string> {
  const server = createSecureServer({ cert, key, allowHTTP1: true }, ({ httpVersion }, response) =>
    response.end(JSON.stringify(httpVersion)),
  );
  const [port] = await freePorts(1);
  const sockets: { destroy(): void }[] = [];
  server.on('secureConnection', (socket) => sockets.push(socket));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return `https://127.0.0.1:${port}`;
}

test('requests to members and calls by name use HTTP/1.1, unless a call has its own dispatcher', async () => {
  const ca = issue('root-ca');
  const program = `
    const { request } = await import(${JSON.stringify(resolve('src/client/rest/requests.ts'))});
    const { FetchAttempt } = await import(${JSON.stringify(resolve('src/client/by-name/fetch-attempt.ts'))});
    const url = process.argv[1];
    const byName = async (init) => (await new FetchAttempt(url, init).send(fetch, Infinity)).json();
    const versions = [(await request(url, { method: 'GET', path: '/' }, {})).body, await byName({})];
    versions.push(await byName({ dispatcher: new (await import('undici')).Agent() }));
    process.stdout.write(versions.join(), () => process.exit());`;
  const words = ['--input-type=module', '--eval', program, await serve(issue('member', ca))];
  const { stdout } = await promisify(execFile)(process.execPath, words, { env: { NODE_EXTRA_CA_CERTS: ca.file } });
  expect(stdout).toBe('1.1,1.1,2.0');
});

test('requests to members keep the settings of a global dispatcher, and still use HTTP/1.1', async () => {
  const ca = issue('root-ca');
  const url = await serve(issue('member', ca));
  const earlier = getGlobalDispatcher();
  onTestFinished(() => setGlobalDispatcher(earlier));
  setGlobalDispatcher(new Agent({ connect: { ca: ca.cert } }));
  expect((await request(url, { method: 'GET', path: '/' }, {})).body).toBe('1.1');
});

test('a TLS server name can be a host name or an IP address, and the certificate must have it', async () => {
  const ca = issue('root-ca');
  const url = await serve(issue('consul', ca, 1, 'IP:10.0.0.7,IP:fd00::7,DNS:consul.test'));
  const isAccepted = (servername: string) =>
    new ConsulClient(url, { timeoutMs: 60_000, authToken: undefined, tls: { ca: ca.cert, servername } })
      .send({ method: 'GET', path: '/' })
      .then(
        () => true,
        () => false,
      );
  const names = ['10.0.0.7', 'fd00::7', 'consul.test', '10.0.0.8', '127.0.0.1', 'fd00::8', 'other.test'];
  const results = await Promise.all(names.map(isAccepted));
  expect(names.filter((_, at) => results[at])).toEqual(['10.0.0.7', 'fd00::7', 'consul.test']);
});
