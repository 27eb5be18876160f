import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent, get, type RequestOptions } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { freePorts } from '../harness/cluster.ts';
import { configOf } from './config/directories.ts';
import { send, temporaryDirectory } from './forward/bench.ts';
import { startAgent } from './whole-agent.ts';

/** Creates a certificate that is its own CA. */
function identity() {
  const directory = temporaryDirectory();
  const files = { cert_file: join(directory, 'cert.pem'), key_file: join(directory, 'key.pem') };
  const request =
    'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=host -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-out', files.cert_file, '-keyout', files.key_file], {
    stdio: 'pipe',
  });
  return { directory, files, cert: readFileSync(files.cert_file, 'utf8'), key: readFileSync(files.key_file, 'utf8') };
}

function statusAt(port: number, options: RequestOptions): Promise<number | 'refused' | undefined> {
  return new Promise((resolve) => {
    get(`https://127.0.0.1:${port}/v1/catalog/services`, { agent: false, ...options }, (response) =>
      response.resume().on('end', () => resolve(response.statusCode)),
    ).on('error', () => resolve('refused'));
  });
}

test('an agent with only HTTPS runs its watches, and reloads its certificate and verify_incoming', async () => {
  const [first, second, caller] = [identity(), identity(), identity()];
  const [https = 0] = await freePorts(1);
  const seen = join(temporaryDirectory(), 'seen');
  const watches = [{ type: 'key', key: 'colour', args: ['tee', seen] }];
  const { agent, memberPort, reloadWith } = await startAgent({ ports: { http: -1, https }, ...first.files, watches });
  expect(await statusAt(https, { ca: first.cert, headers: { origin: `https://127.0.0.1:${https}` } })).toBe(200);
  await vi.waitFor(() => expect(existsSync(seen)).toBe(true), 10_000);

  writeFileSync(first.files.cert_file, second.cert);
  await expect(agent.reload()).rejects.toThrow('key that belongs to cert_file');
  expect(await statusAt(https, { ca: first.cert })).toBe(200);
  writeFileSync(first.files.key_file, second.key);
  await agent.reload();
  const [ca, keptOpen] = [second.cert, new Agent({ keepAlive: true })];
  expect(await statusAt(https, { ca, agent: keptOpen })).toBe(200);

  await reloadWith({ tls: { https: { verify_incoming: true, ca_path: caller.directory } } });
  expect(await statusAt(https, { ca, agent: keptOpen })).toBe('refused');
  expect(await statusAt(https, { ca })).toBe('refused');
  expect(await statusAt(https, { ca, ...second })).toBe('refused');
  expect(await statusAt(https, { ca, ...caller })).toBe(200);

  await send(memberPort, '/v1/kv/colour', { method: 'PUT', body: 'red' });
  await vi.waitFor(() => expect(readFileSync(seen, 'utf8')).toContain(btoa('red')), 10_000);
});

test('verify_incoming applies from the start, and an unfinished handshake does not hold up the stop', async () => {
  const [own, [https = 0]] = [identity(), await freePorts(1)];
  const defaults = { ...own.files, ca_file: own.files.cert_file, verify_incoming: true, tls_min_version: 'TLSv1_3' };
  const { agent } = await startAgent({ ports: { https }, tls: { defaults } });
  const closed = once(connect(https, '127.0.0.1'), 'close');
  expect(await statusAt(https, { ca: own.cert })).toBe('refused');
  expect(await statusAt(https, { ca: own.cert, ...own, maxVersion: 'TLSv1.2' })).toBe('refused');
  expect(await statusAt(https, { ca: own.cert, ...own })).toBe(200);
  await Promise.all([agent.stop(), closed]);
});

test.each([
  [{ verify_incoming: true }, true],
  [{ verify_incoming: false, verify_incoming_https: true }, true],
  [{ verify_incoming_rpc: true, tls: { internal_rpc: { verify_incoming: true } } }, false],
  [{ tls: { defaults: { verify_incoming: true }, https: { verify_incoming: false } } }, false],
])('with %j, callers need a certificate: %s', async (settings, isNeeded) => {
  const { files, cert } = identity();
  const config = await configOf({
    'a.json': { ports: { https: 8501 }, ...files, ca_file: files.cert_file, ...settings },
  });
  expect(config).toMatchObject({ notSupported: [], tls: { ca: isNeeded ? cert : undefined } });
  expect(config.warnings.some(({ text }) => text.includes('ports.http need no certificate'))).toBe(isNeeded);
});

test.each([
  [{ verify_incoming: true }, 'Set ca_file or ca_path'],
  [{ tls: { https: { verify_incomming: true } } }, 'Did you mean "tls.https.verify_incoming"'],
  [{ key_file: '/no/such/key' }, 'key_file must name PEM data'],
])('an agent with only HTTPS is refused with %j', async (settings, text) => {
  await expect(
    configOf({ 'a.json': { ports: { http: -1, https: 8501 }, ...identity().files, ...settings } }),
  ).rejects.toThrow(text);
});

test('while HTTP is on, an unusable certificate turns only HTTPS off', async () => {
  const config = await configOf({ 'a.json': { ports: { https: 8501 }, cert_file: '/no/cert', key_file: '/no/key' } });
  const notSupported = [{ text: expect.stringMatching(/^ports.https stays closed.*cert_file must name PEM data/) }];
  expect(config).toMatchObject({ httpPort: 8500, httpsPort: null, tls: null, notSupported });
});

test('a reload that an open HTTPS port cannot follow fails, even while HTTP is on', async () => {
  const [http, https] = await freePorts(2);
  const { reloadWith } = await startAgent({ ports: { http, https }, ...identity().files });
  await expect(reloadWith({ verify_incoming: true })).rejects.toThrow('Set ca_file or ca_path');
});
