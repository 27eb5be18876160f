import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../src/testing/index.ts';
import { run } from './command-line.ts';

const directory = mkdtempSync(join(tmpdir(), 'manifest-input-'));
const file = join(directory, 'saved');
const token = 'abcdefghijklmnopqrst';
const web = { name: 'web', id: 'a', version: '1.0.0', interfaces: { CLI: 'web' } };

let registry: TestRegistry;
beforeAll(async () => {
  registry = await startTestRegistry({ authToken: token });
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});
afterAll(async () => {
  await registry.close();
  rmSync(directory, { recursive: true, force: true });
});

const cli = (...args: string[]) =>
  run([...args, '--url', registry.url], { environment: { MANIFEST_AUTH_TOKEN: token } });

function register(content: string | Buffer) {
  writeFileSync(file, content);
  return cli('register', '--file', file);
}

test('register reads UTF-8 with a byte order mark, and refuses Latin-1', async () => {
  const text = JSON.stringify({ ...web, metadata: { owner: 'Büro' } });
  expect(await register(Buffer.from(text, 'latin1'))).toMatchObject({
    code: 2,
    err: expect.stringContaining('save it as UTF-8'),
  });
  expect((await register(Buffer.from(`\uFEFF${text}`))).code).toBe(0);
  expect(JSON.parse((await cli('get', 'web/a', '-o', 'json')).out).metadata).toEqual({ owner: 'Büro' });
});

test('errors contain no control characters', async () => {
  const { err } = await register(JSON.stringify({ ...web, '\u001b[2J\nx': 1 }));
  expect(err).toContain('error: \uFFFD[2J\uFFFDx is not a known field');
  expect((await cli('list', '--\u001b[2J')).err).toContain("unknown option '--\uFFFD[2J'");
});

test.each([
  [{ version: 'v1.2.3' }, '1.2.3'],
  [{ version: '1.2-rc.1' }, '1.2.0-rc.1'],
  [{ name: 'My_Service' }, 'my-service'],
  [{ id: 'web.example.com:80' }, 'web-example-com-80'],
  [{ metadata: { tags: ['Core API'] } }, 'core-api'],
  [{ interfaces: { REST: 'http://fd00::7:9000/v1' } }, 'http://[fd00::7]:9000/v1'],
  [{ interfaces: { REST: 'http://fd00::7' } }, 'http://[fd00::7]'],
  [{ interfaces: { REST: '10.0.0.7:9000' } }, 'http://10.0.0.7:9000'],
  [{ interfaces: { gRPC: 'fd00::7:9001' } }, '[fd00::7]:9001'],
])('the error for %j suggests %s', async (change, meant) => {
  expect((await register(JSON.stringify({ ...web, ...change }))).err).toContain(`Did you mean "${meant}"?`);
});

test('wait and list report why a registered service does not match', async () => {
  await register(JSON.stringify({ ...web, name: 'early', version: '1.2.0-SNAPSHOT' }));
  const hint = "a range omits pre-releases; to include this one, use --version '^1 || 1.2.0-SNAPSHOT'";
  const { code, err } = await cli('wait', 'early', '--version', '^1', '--timeout', '1ms');
  expect([code, err]).toEqual([
    6,
    expect.stringContaining(`early 1.2.0-SNAPSHOT (up) does not match --version\nhint: ${hint}`),
  ]);
  expect(await cli('list', 'early', '--version', '^1')).toEqual({ code: 0, out: '', err: `hint: ${hint}\n` });
  expect((await cli('wait', 'early', '--version', '^1 || 1.2.0-SNAPSHOT')).code).toBe(0);
  expect((await cli('wait', 'early', '--tag', 'core', '--region', 'eu', '--timeout', '1ms')).err).toMatch(
    /does not match --tag, region=eu\n$/,
  );
});

test.each([
  [401, 'unauthorized', 5],
  [403, 'forbidden', 5],
  [413, 'payload_too_large', 2],
])('status %i of a proxy is %s, and another address is tried', async (status, name, code) => {
  const proxy = createServer((_, response) => response.writeHead(status).end('no')).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close());
  await once(proxy, 'listening');
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const err = expect.stringMatching(`A proxy refused the request.*\\[${name}\\]`);
  for (const command of [['list'], ['status'], ['watch'], ['wait', 'web']]) {
    expect(await run([...command, '--url', url]), command[0]).toMatchObject({ code, err });
  }
  expect((await run(['list', '--url', `${url},${registry.url}`])).code).toBe(0);
});

const clients = [
  ['REST', () => new RestClient(registry.url)],
  ['gRPC', () => new GrpcClient(registry.grpcAddress)],
] as const;

test.each(clients)('the %s client reports the warnings of an update', async (name, connect) => {
  vi.stubEnv('MANIFEST_AUTH_TOKEN', token);
  const client = connect();
  onTestFinished(() => client.close());
  await client.register(web);
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const interfaces = { CLI: null, [`${name}\u001b`]: 'http://10.0.0.7:0' };
  expect(await client.update({ name: 'web', id: 'a', interfaces })).not.toHaveProperty('warnings');
  const text = expect.stringContaining(`interfaces.${name}\uFFFD of service "web": Nobody can connect to this port.`);
  expect(warn).toHaveBeenCalledExactlyOnceWith(text, 'ManifestRegistrationWarning');
});

test.each(clients)('the %s client reads MANIFEST_AUTH_TOKEN_FILE for each request', async (_, connect) => {
  vi.stubEnv('MANIFEST_AUTH_TOKEN_FILE', file);
  const client = connect();
  onTestFinished(() => client.close());
  writeFileSync(file, 'wrong');
  await expect(client.register(web)).rejects.toMatchObject({ code: 'unauthorized' });
  writeFileSync(file, Buffer.from(`\uFEFF# from the vault\r\n${token}\r\nnext\r\n`));
  expect((await client.register(web)).id).toBe('a');
  rmSync(file);
  expect((await client.register(web)).id).toBe('a');
});

test('a token in quotes causes a warning', async () => {
  const { err } = await run(['list', '--url', registry.url], { environment: { MANIFEST_AUTH_TOKEN: `"${token}"` } });
  expect(err).toBe('warning: MANIFEST_AUTH_TOKEN: the quotes are part of the value; remove them\n');
});
