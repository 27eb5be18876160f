import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import https from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../src/consensus/transport/tls/client-certificates.ts';
import { issuePeerCertificates } from '../../../src/consensus/transport/tls/peer-certificates.ts';
import { KubernetesApi } from '../../../src/sync/kubernetes/kubernetes-api.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';
import { run } from '../command-line.ts';
import { ScriptedConsul } from './scripted-consul.ts';

async function world(consul: ScriptedConsul) {
  const registry = await startTestRegistry();
  onTestFinished(() => registry[Symbol.asyncDispose]());
  const read = async (path: string) => (await call(registry.url, 'GET', `/v1/${path}`)).body;
  const states = async () => {
    const instances = await read('services?source=old');
    const lineOf = ({ name, interfaces, status }: { name: string; interfaces: { TCP: string }; status: string }) =>
      `${name} ${interfaces.TCP.split(':')[1]} ${status}`;
    return instances.map(lineOf).sort();
  };
  const startSync = () => {
    const signals = new EventEmitter();
    const line = `sync consul ${consul.url} --source old --url ${registry.url} --log-level silent`;
    const ended = run(line.split(' '), { signals });
    const stop = async () => void (signals.emit('SIGTERM') && (await ended));
    onTestFinished(stop);
    return stop;
  };
  return { registry, read, startSync, until: () => expect.poll(states) };
}

describe('sync consul with a token that does not see everything', () => {
  const [web, db] = [{ name: 'web' }, { name: 'db', port: 5432 }];
  const [second, secret] = [
    { name: 'web', node: 'n2', port: 81 },
    { name: 'web', node: 'secret', port: 82 },
  ];

  test('removes a deregistered instance and a deregistered service', async () => {
    const consul = await ScriptedConsul.start();
    consul.instances = [web, second, secret, db];
    consul.hidden.add('secret');
    const { startSync, until } = await world(consul);
    startSync();
    await until().toEqual(['db 5432 up', 'web 80 up', 'web 81 up']);
    consul.instances = [web, secret];
    await until().toEqual(['web 80 up']);
  });

  test('makes the instances of a hidden service or node unknown, also through a restart', async () => {
    const consul = await ScriptedConsul.start();
    const failing = { name: 'db', node: 'n3', port: 5433, status: 'critical' };
    consul.instances = [web, second, db, failing];
    const { startSync, until, read } = await world(consul);
    const stop = startSync();
    await until().toEqual(['db 5432 up', 'db 5433 unhealthy', 'web 80 up', 'web 81 up']);
    consul.hidden.add('db').add('n2');
    await until().toEqual(['db 5432 unknown', 'db 5433 unhealthy', 'web 80 up', 'web 81 unknown']);
    await stop();
    consul.instances = [{ ...web, port: 88 }, second, db, failing];
    startSync();
    await until().toEqual(['db 5432 unknown', 'db 5433 unhealthy', 'web 81 unknown', 'web 88 up']);
    expect(await read('health/service/db')).toMatchObject(Array(2).fill({ Service: { ID: 'db', Tags: ['blue'] } }));
    consul.instances = [web, db];
    consul.hidden.clear();
    await until().toEqual(['db 5432 up', 'web 80 up']);
  });
});

describe('services of Consul whose names have no Latin letters', () => {
  const [orders, stock] = [{ name: '注文' }, { name: '在庫', port: 81, status: 'critical' }];
  const hashed = (rest: string) => expect.stringMatching(`^---[0-9a-f]{12} ${rest}$`);

  test('stay apart in a sync, keep their names through its restart, and are not imported beside it', async () => {
    const consul = await ScriptedConsul.start();
    consul.instances = [orders];
    const { startSync, until, registry } = await world(consul);
    const stop = startSync();
    await until().toEqual(['-- 80 up']);
    consul.instances = [orders, stock];
    await until().toEqual(['-- 80 up', hashed('81 unhealthy')]);
    const imported = await run(['import', 'consul', consul.url, '--url', registry.url, '--timeout', '30s']);
    expect(imported.err).toContain('the source old already has (2)');
    await stop();
    consul.instances = [orders, { ...stock, port: 82 }];
    consul.hidden.add(orders.name);
    startSync();
    await until().toEqual(['-- 80 unknown', hashed('82 unhealthy')]);
  });

  test.each(['list', 'services'])('have their names in the table of "%s"', async (command) => {
    const consul = await ScriptedConsul.start();
    consul.instances = [orders, { name: stock.name }, { name: 'pay_api', port: 82 }];
    const flags = ['--url', (await world(consul)).registry.url, '--timeout', '30s'];
    await run(['import', 'consul', consul.url, ...flags]);
    const { out } = await run([command, ...flags]);
    expect(out.match(/CONSUL NAME|注文|在庫|pay_api/g)?.sort()).toEqual(['CONSUL NAME', '在庫', '注文']);
  });
});

test('the sync and the import repeat only the refused read after a 429, and wait less than a minute', async () => {
  const consul = await ScriptedConsul.start();
  consul.instances = [{ name: 'a' }, { name: 'b' }];
  const [reads, waits] = [[] as string[], new Set<string | null>()];
  consul.intercept = ({ pathname, searchParams }, response) => {
    if (searchParams.has('index')) waits.add(searchParams.get('wait'));
    if (!pathname.includes('health/service')) return false;
    reads.push(pathname.slice(-1));
    // Each read of `b` succeeds only at its third attempt.
    const isRefused = pathname.endsWith('b') && reads.filter((name) => name === 'b').length % 3 > 0;
    return isRefused && Boolean(response.writeHead(429).end());
  };
  const { registry, startSync, until } = await world(consul);
  expect(await run(['import', 'consul', consul.url, '--url', registry.url, '--dry-run'])).toMatchObject({ code: 0 });
  expect(reads.sort()).toEqual(['a', 'b', 'b', 'b']);
  startSync();
  await until().toEqual(['a 80 up', 'b 80 up']);
  await expect.poll(() => [...waits]).toEqual(['50s']);
});

describe('over TLS', () => {
  const secret = 'a'.repeat(64);
  const ca = clientAuthorities([secret]);
  const certificate = issueClientPortCertificate(secret, ['origin.test']);
  const ofClient = issuePeerCertificates([secret], 'consul', 'client');

  function fileWith(content: unknown): string {
    const folder = mkdtempSync(join(tmpdir(), 'manifest-consul-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'file.pem'), String(content));
    return join(folder, 'file.pem');
  }

  async function securedConsul(requestCert = false) {
    const consul = await ScriptedConsul.start(
      https.createServer({ ...certificate, ca: [...ofClient.authorities], requestCert }),
      'https',
    );
    consul.instances = [{ name: 'web' }];
    const { registry } = await world(consul);
    const dryRun = (variables: Readonly<Record<string, string>>, url = consul.url, ...flags: string[]) => {
      for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
      return run(['import', 'consul', url, '--url', registry.url, '--dry-run', ...flags]);
    };
    return { consul, dryRun };
  }

  /** Starts a proxy with a password that connects each tunnel to the origin, whose name does not exist. */
  async function proxyTo(origin: string) {
    const proxy = createServer().on('connect', ({ headers, url }, socket) => {
      const isRight = headers['proxy-authorization'] === `Basic ${btoa('user:p@ss')}` && url === 'origin.test:443';
      if (url === 'silent.test:443') return socket.on('error', () => {}).resume();
      if (!isRight) return socket.end('HTTP/1.1 407 No\r\n\r\n');
      const onward = connect(Number(new URL(origin).port), '127.0.0.1');
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      for (const each of [socket, onward]) each.on('error', () => {});
      return socket.pipe(onward).pipe(socket);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    const { port } = proxy.address() as AddressInfo;
    return (password: string) => ({
      HTTPS_PROXY: `http://user:${password}@127.0.0.1:${port}`,
      https_proxy: '',
      NO_PROXY: '',
      no_proxy: '',
    });
  }

  test('each error names the variable of Consul that fixes it', async () => {
    const { dryRun } = await securedConsul(true);
    const steps = {
      CONSUL_CACERT: fileWith(ca),
      CONSUL_TLS_SERVER_NAME: 'origin.test',
      CONSUL_CLIENT_CERT: fileWith(ofClient.certificate),
      CONSUL_CLIENT_KEY: fileWith(ofClient.privateKey),
    };
    const variables: Record<string, string> = {};
    for (const [name, value] of Object.entries(steps)) {
      expect((await dryRun(variables)).err).toContain(name);
      variables[name] = value;
    }
    expect(await dryRun(variables)).toMatchObject({ code: 0, out: expect.stringContaining('web') });
  });

  test('accepts a folder of CAs or no verification, and names a file that is missing', async () => {
    const { dryRun } = await securedConsul();
    const folder = { CONSUL_CAPATH: join(fileWith(ca), '..'), CONSUL_TLS_SERVER_NAME: 'origin.test' };
    expect([(await dryRun(folder)).code, (await dryRun({ CONSUL_HTTP_SSL_VERIFY: 'false' })).code]).toEqual([0, 0]);
    expect(await dryRun({ CONSUL_CACERT: '/no/file' })).toMatchObject({
      code: 2,
      err: expect.stringContaining('CONSUL_CACERT cannot'),
    });
  });

  test('reads Consul through HTTPS_PROXY, and checks its certificate in the tunnel', async () => {
    const { consul, dryRun } = await securedConsul();
    const through = await proxyTo(consul.url);
    const [url, CONSUL_CACERT] = ['https://origin.test', fileWith(ca)];
    expect(await dryRun({ ...through('p%40ss'), CONSUL_CACERT }, url)).toMatchObject({
      code: 0,
      out: expect.stringContaining('web'),
    });
    expect((await dryRun(through('p%40ss'), url)).err).toContain('set CONSUL_CACERT');
    expect((await dryRun(through('hidden'), url)).err).toMatch(/^(?!.*hidden).*HTTPS_PROXY.*407.*NO_PROXY/s);
  });

  test('names NO_PROXY if the proxy does not respond', async () => {
    const { consul, dryRun } = await securedConsul();
    const { err } = await dryRun((await proxyTo(consul.url))('p%40ss'), 'https://silent.test', '--timeout', '100ms');
    expect(err).toMatch(/did not respond.*NO_PROXY/s);
  });

  test('reads Kubernetes through HTTPS_PROXY', async () => {
    const { consul: server } = await securedConsul();
    const list = JSON.stringify({ kind: 'ServiceList', metadata: { resourceVersion: '7' } });
    server.intercept = (_url, response) => Boolean(response.end(list));
    for (const [name, value] of Object.entries((await proxyTo(server.url))('p%40ss'))) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    using api = new KubernetesApi({
      server: 'https://origin.test',
      ca,
      description: 'a test',
      credentials: () => ({}),
    });
    const selection = { resource: 'services', namespace: null, labelSelector: '' } as const;
    expect(await api.list(selection, new AbortController().signal)).toEqual({ items: [], version: '7' });
  });
});
