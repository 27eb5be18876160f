import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import {
  type AddressInfo,
  createServer as createTcpServer,
  getDefaultAutoSelectFamilyAttemptTimeout,
  type Server,
  type Socket,
} from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { Server as GrpcServer, ServerCredentials } from '@grpc/grpc-js';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { HealthImplementation } from 'grpc-health-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { Prober } from '../../../src/shared/probes/prober.ts';
import type { Check } from '../../../src/shared/replicated/checks/checks.ts';
import { freePorts } from '../../harness/cluster.ts';

const local = { address: '127.0.0.1', isLocal: true };

async function probe(
  type: Check['type'],
  target: string,
  more: Partial<Check> = {},
  prober = new Prober([]),
  registrant = local,
) {
  const result = await prober.probe({ id: type, type, target, interval: 30, timeout: 30, ...more }, registrant);
  return result && `${result.status}: ${result.output}`;
}

async function listen(server: Server): Promise<string> {
  const [port] = await freePorts(1);
  const sockets: Socket[] = [];
  await once(
    server.on('connection', (socket) => sockets.push(socket.on('error', () => {}))).listen(port, '127.0.0.1'),
    'listening',
  );
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const serve = async (listener: RequestListener) => `http://${await listen(createServer(listener))}`;

test('a TCP check passes on a connection, including one to localhost', async () => {
  const address = await listen(createTcpServer());
  expect(await probe('tcp', address)).toBe('passing: Connected');
  expect(await probe('tcp', address.replace('127.0.0.1', 'localhost'))).toBe('passing: Connected');
});

test.each(['tcp', 'grpc', 'http', 'mcp'] as const)('a %s check names a refused connection', async (type) => {
  const address = `localhost:${await freePorts(1)}`;
  expect(await probe(type, type === 'tcp' || type === 'grpc' ? address : `http://${address}/`)).toBe(
    'critical: Connection refused',
  );
});

describe('a probe whose process pauses while it connects to the first of two addresses', () => {
  async function probeWithPause(type: Check['type'], port: number | string, addresses: string[]) {
    const pause = () =>
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, getDefaultAutoSelectFamilyAttemptTimeout() + 50);
    let hasPaused = false;
    const pauseFirstSocket = (message: unknown) => {
      unsubscribe('net.client.socket', pauseFirstSocket);
      (message as { socket: Socket }).socket.once('connectionAttempt', () => process.nextTick(pause));
      hasPaused = true;
    };
    // The probe starts in an immediate, so that the timers run before the result of the connection is read.
    await setImmediate();
    subscribe('net.client.socket', pauseFirstSocket);
    const prober = new Prober([], { addressesOf: async () => addresses, localNames: async () => [] });
    const target = type === 'tcp' || type === 'grpc' ? `web.test:${port}` : `http://web.test:${port}/`;
    const result = await probe(type, target, {}, prober);
    expect(hasPaused).toBe(true);
    return result;
  }

  test.each([
    ['tcp', 'first', ['127.0.0.1', '127.0.0.2']],
    ['http', 'first', ['127.0.0.1', '127.0.0.2']],
    ['tcp', 'second', ['127.0.0.2', '127.0.0.1']],
    ['http', 'second', ['127.0.0.2', '127.0.0.1']],
  ] as const)('passes a %s check if only the %s address listens', async (type, _position, addresses) => {
    const { port } = new URL(await serve((_request, response) => response.end()));
    expect(await probeWithPause(type, port, [...addresses])).toMatch(/^passing/);
  });

  test.each(['tcp', 'grpc', 'http', 'mcp'] as const)('names the refusal of both in a %s check', async (type) => {
    const [port] = await freePorts(1);
    expect(await probeWithPause(type, `${port}`, ['127.0.0.1', '127.0.0.2'])).toBe('critical: Connection refused');
  });
});

test.each(['grpc', 'http', 'mcp'] as const)(
  'a %s check ends at its timeout, and closes its connection',
  async (type) => {
    const server = createTcpServer();
    const closed = once(server, 'connection').then(
      ([socket]) => new Promise((end) => socket.resume().on('close', end)),
    );
    const address = await listen(server);
    const result = await probe(type, type === 'grpc' ? address : `http://${address}/`, { timeout: 0.3 });
    // A test machine that is too busy has no result.
    expect(result ?? 'critical: No response within 0.3 s').toMatch(/^critical: No (response|connection) within 0.3 s$/);
    await closed;
  },
);

test('a target that is not allowed gets no connection', async () => {
  let connections = 0;
  const address = await listen(createTcpServer(() => connections++));
  const prober = new Prober([]);
  expect(await probe('tcp', address, {}, prober, { address: '10.0.0.5', isLocal: false })).toMatch(
    /^unknown: The target is not allowed/,
  );
  prober.avoid([{ host: '', port: Number(address.split(':')[1]) }]);
  expect(await probe('tcp', address, {}, prober)).toMatch(/port of a member/);
  await probe('tcp', address);
  await expect.poll(() => connections).toBe(1);
});

describe('a failed lookup', () => {
  /** A name resolves to loopback unless it has an error code. The lookups of the code `hangs` never end. */
  async function withNames() {
    const codes = new Map<string, string>();
    const prober = new Prober([], {
      async addressesOf(name) {
        const code = codes.get(name);
        if (code === 'hangs') await new Promise(() => {});
        if (code) throw Object.assign(new Error(code), { code });
        return ['127.0.0.1'];
      },
      localNames: async () => ['in-hosts-file'],
    });
    const port = (await listen(createTcpServer())).split(':')[1];
    return {
      codes,
      prober,
      probeName: (name: string, timeout = 30) => probe('tcp', `${name}:${port}`, { timeout }, prober),
    };
  }

  const noResult = 'unknown: The lookup of gone failed with EAI_AGAIN';

  test('is critical at once if the name does not exist', async () => {
    const { codes, probeName } = await withNames();
    codes.set('gone', 'ENOTFOUND');
    expect(await probeName('gone')).toBe('critical: The name gone has no address');
  });

  test('has no result while no name resolves that needs a name server', async () => {
    const { codes, probeName } = await withNames();
    for (const name of ['gone', 'other', 'in-hosts-file']) await probeName(name);
    codes.set('gone', 'EAI_AGAIN').set('other', 'EAI_AGAIN');
    for (let i = 0; i < 3; i++) expect(await probeName('gone')).toBe(noResult);
    codes.set('slow', 'hangs');
    // A test machine that is too busy has no result, and gives no reason.
    expect([null, 'unknown: The lookup of slow takes more than 0.05 s']).toContain(await probeName('slow', 0.05));
  });

  test.each(['target', 'member'])(
    'is critical the second time, while the name of another %s resolves',
    async (kind) => {
      const { codes, prober, probeName } = await withNames();
      if (kind === 'target') await probeName('other');
      else prober.avoid([{ host: 'other', port: 1 }]);
      codes.set('gone', 'EAI_AGAIN');
      expect(await probeName('gone')).toBe(noResult);
      expect(await probeName('gone')).toBe(
        'critical: The lookup of gone failed with EAI_AGAIN, although other names resolve',
      );
      codes.set('other', 'EAI_AGAIN');
      expect(await probeName('gone')).toBe(noResult);
      codes.clear();
      expect(await probeName('gone')).toBe('passing: Connected');
    },
  );
});

describe('an HTTP check', () => {
  test.each([
    [204, 'passing'],
    [429, 'warning'],
    [404, 'critical'],
    [503, 'critical'],
  ])('takes %i for %s, and never shows the body', async (status, expected) => {
    const url = await serve((_, response) => response.writeHead(status, 'secret').end('secret'));
    expect(await probe('http', url)).toBe(`${expected}: HTTP ${status}`);
  });

  test('sends its method, headers and body', async () => {
    let seen: unknown;
    const url = await serve(async (request, response) => {
      seen = [request.method, request.url, request.headers.host, request.headers['x-key'], await text(request)];
      response.end();
    });
    await probe('http', `${url}/a?b=c`, { method: 'POST', headers: { Host: 'web', 'X-Key': 'k' }, body: '{}' });
    expect(seen).toEqual(['POST', '/a?b=c', 'web', 'k', '{}']);
  });

  test.each(['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE', 'PUT'])(
    'sends a body with its length for %s',
    async (method) => {
      const seen: unknown[] = [];
      const url = await serve(async (request, response) => {
        seen.push([request.headers['content-length'], await text(request)]);
        response.writeHead(request.url === '/moved' ? 307 : 200, { location: '/' }).end();
      });
      await probe('http', `${url}/moved`, { method, body: '"ä"' });
      await probe('http', url, { method, body: '"ä"', headers: { 'Content-Length': '1' } });
      await probe('http', url, { method, body: '"ä"', headers: { 'Transfer-Encoding': 'chunked' } });
      expect(seen).toEqual([...Array(3).fill(['4', '"ä"']), [undefined, '"ä"']]);
    },
  );

  const redirectTo = (location: string, status = 302) =>
    serve((_, response) => response.writeHead(status, { location }).end());

  test('follows ten redirects, unless they are disabled', async () => {
    const url = await serve(({ url: path = '' }, response) => {
      const left = Number(path.slice(1));
      response.writeHead(left === 0 ? 200 : 302, { location: `/${left - 1}` }).end();
    });
    expect(await probe('http', `${url}/10`)).toBe('passing: HTTP 200');
    expect(await probe('http', `${url}/11`)).toBe('critical: HTTP 302. The target redirects more than 10 times');
    expect(await probe('http', `${url}/1`, { disable_redirects: true })).toBe('critical: HTTP 302');
  });

  test('follows a redirect to HTTPS, and sends tls_server_name only to the host of the target', async () => {
    const certificate = issueClientPortCertificate('a-secret-of-a-cluster-that-only-tests-know', ['localhost']);
    const names: unknown[] = [];
    const server = createSecureServer(certificate, (_, response) => response.end());
    const address = await listen(server.on('secureConnection', ({ servername }) => names.push(servername)));
    for (const host of ['127.0.0.1', 'localhost']) {
      const url = await redirectTo(`https://${address.replace('127.0.0.1', host)}/`);
      expect(await probe('http', url, { tls_skip_verify: true, tls_server_name: 'web' })).toBe('passing: HTTP 200');
    }
    const withAddress = { tls_skip_verify: true, tls_server_name: '10.0.0.7' };
    expect(await probe('http', `https://${address}/`, withAddress)).toBe('passing: HTTP 200');
    expect(names).toEqual(['web', 'localhost', false]);
  });

  test('sends its headers and body only to the origin of its target', async () => {
    const seen: unknown[] = [];
    const origins: string[] = [];
    const listener: RequestListener = async (request, response) => {
      const { authorization, cookie, 'x-key': key, accept, host } = request.headers;
      seen.push([authorization, cookie, key, accept, host === 'web', await text(request)]);
      const location = { '/': '/same', '/same': `${origins[1]}/other`, '/other': `${origins[0]}/back` }[
        request.url ?? ''
      ];
      response.writeHead(location ? 307 : 200, location ? { location } : {}).end();
    };
    origins.push(await serve(listener), await serve(listener));
    const headers = { Authorization: 'a', cookie: 'c', 'X-Key': 'k', Accept: 'text/plain', Host: 'web' };
    expect(await probe('http', `${origins[0]}/`, { method: 'POST', headers, body: 'b' })).toBe('passing: HTTP 200');
    const withSecrets = ['a', 'c', 'k', 'text/plain', true, 'b'];
    const without = [undefined, undefined, undefined, 'text/plain', false, ''];
    expect(seen).toEqual([withSecrets, withSecrets, without, without]);
  });

  test('does not follow a redirect that the target rule refuses, or to another protocol', async () => {
    let connections = 0;
    const address = await listen(createTcpServer(() => connections++));
    const prober = new Prober([]);
    prober.avoid([{ host: '', port: Number(address.split(':')[1]) }]);
    expect(await probe('http', await redirectTo(`http://${address}/`), {}, prober)).toMatch(
      /^critical: HTTP 302. The redirect is not allowed. .*port of a member/,
    );
    for (const location of [`ftp://${address}/`, 'http://[']) {
      expect(await probe('http', await redirectTo(location))).toMatch(/^critical: .*does not lead to an HTTP URL/);
    }
    expect(connections).toBe(0);
  });

  test.each([
    ['bare line feeds', 'HTTP/1.1 200 OK\nContent-Length: 2\n\nok', 'passing: HTTP 200'],
    ['only a status line', 'HTTP/1.0 200\n\n', 'passing: HTTP 200'],
    ['mixed line ends', 'HTTP/1.1 503 Busy\r\nA: b\n\r\n', 'critical: HTTP 503'],
    ['a folded header', 'HTTP/1.1 200 OK\r\nA: b\r\n c\r\n\r\n', 'passing: HTTP 200'],
    ['a wrong length', 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok\n', 'passing: HTTP 200'],
    [
      'a length and chunks',
      'HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
      'passing: HTTP 200',
    ],
    ['large headers', `HTTP/1.1 200 OK\r\nA: ${'a'.repeat(200_000)}\r\n\r\n`, 'passing: HTTP 200'],
    [
      'endless headers',
      `HTTP/1.1 200 OK\r\nA: ${'a'.repeat(300_000)}`,
      'critical: The headers of the response are larger than 256 KiB',
    ],
  ])('reads a response with %s', async (_, response, expected) => {
    const address = await listen(createTcpServer((socket) => socket.once('data', () => socket.end(response))));
    expect(await probe('http', `http://${address}/`)).toBe(expected);
  });

  test.each([3, 100_000])('passes although a body of %i bytes never ends', async (bytes) => {
    const url = await serve((_, response) => response.write(Buffer.alloc(bytes)));
    expect(await probe('http', url)).toBe('passing: HTTP 200');
  });

  test('verifies the certificate unless verification is disabled', async () => {
    const certificate = issueClientPortCertificate('a-secret-of-a-cluster-that-only-tests-know', ['localhost']);
    const url = `https://${await listen(createSecureServer(certificate, (_, response) => response.end()))}`;
    expect(await probe('http', url)).toMatch(/^critical: The certificate is not accepted/);
    expect(await probe('http', url, { tls_skip_verify: true })).toBe('passing: HTTP 200');
  });

  test.each([
    'HTTP/1.1 200 OK\r\nCache-Control : no-store\r\n\r\n',
    'HTTP/1.1 200 OK\r\nServed By: a\r\n\tb\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok',
    'HTTP/1.1 103 Early Hints\r\nA : b\r\n\r\nHTTP/1.0  200 OK\nA : b\n\n',
  ])('takes only the status from %j', async (response) => {
    const address = await listen(createTcpServer((socket) => socket.once('data', () => socket.end(response))));
    expect(await probe('http', `http://${address}`)).toBe('passing: HTTP 200');
  });

  test.each(['TLSv1.2', 'TLSv1.3'] as const)('names a missing client certificate with %s', async (maxVersion) => {
    const certificate = issueClientPortCertificate('a-secret-of-a-cluster-that-only-tests-know', ['localhost']);
    const server = createSecureServer({ ...certificate, requestCert: true, maxVersion }, (_, response) =>
      response.end(),
    );
    expect(await probe('http', `https://${await listen(server)}`, { tls_skip_verify: true })).toMatch(
      /^critical: The target .*demands? a client certificate/,
    );
  });

  test('names a target that speaks another protocol', async () => {
    const address = await listen(createTcpServer((socket) => socket.write('+OK secret\r\n')));
    expect(await probe('http', `http://${address}`)).toBe('critical: The response is not HTTP/1.1');
    expect(await probe('http', `https://${address}`)).toBe('critical: The target does not speak TLS');
  });
});

test('a gRPC check asks the health service', async () => {
  const server = new GrpcServer();
  new HealthImplementation({ '': 'SERVING', billing: 'NOT_SERVING' }).addToServer(server);
  const address = `127.0.0.1:${await freePorts(1)}`;
  await new Promise((bound) => server.bindAsync(address, ServerCredentials.createInsecure(), bound));
  onTestFinished(() => server.forceShutdown());
  expect(await probe('grpc', address)).toBe('passing: SERVING');
  expect(await probe('grpc', `${address}/billing`)).toBe('critical: NOT_SERVING');
  expect(await probe('grpc', `${address}/other`)).toMatch(/^critical: NOT_FOUND/);
  expect(await probe('grpc', (await serve((_, response) => response.end())).slice('http://'.length))).toMatch(
    /^critical/,
  );
});

describe('an MCP check', () => {
  test('passes for a server of the SDK', async () => {
    const handler = createMcpHandler(() => new McpServer({ name: 'test', version: '1.0.0' }));
    const url = await serve(async (request, response) => {
      const { method, headers } = request;
      const init = { method, headers, body: await text(request) } as RequestInit;
      const result = await handler.fetch(new Request('http://localhost/mcp', init));
      response.writeHead(result.status, Object.fromEntries(result.headers)).end(await result.text());
    });
    expect(await probe('mcp', url)).toBe('passing: Responded to server/discover');
  });

  test('pings a server with sessions, reads streams that stay open, and ends its session', async () => {
    const seen: string[] = [];
    const url = await serve(async (request, response) => {
      const { id, method = request.method } = JSON.parse((await text(request)) || '{}');
      seen.push(`${method} ${request.headers['mcp-session-id']}`);
      if (method === 'server/discover' || id === undefined) return void response.writeHead(id ? 400 : 202).end();
      response.writeHead(200, { 'content-type': 'text/event-stream', 'mcp-session-id': 's' });
      response.write(`data:\n\ndata: ${JSON.stringify({ id, result: { protocolVersion: '2025-03-26' } })}\n\n`);
    });
    expect(await probe('mcp', url)).toBe('passing: Responded to ping');
    expect(seen).toEqual([
      'server/discover undefined',
      'initialize undefined',
      'notifications/initialized s',
      'ping s',
      'DELETE s',
    ]);
  });

  test.each([
    [
      'arrives',
      [
        { name: 'a', description: '' },
        { name: 'b', description: 'Two lines' },
      ],
    ],
    ['fails', undefined],
    ['breaks', undefined],
    ['hangs', undefined],
  ])('passes and ends its session if the second page of tools %s', async (kind, tools) => {
    let last = '';
    const url = await serve(async (request, response) => {
      const { id, method = request.method, params } = JSON.parse((await text(request)) || '{}');
      const reply = (result?: object) =>
        void response.setHeader('mcp-session-id', 's').end(JSON.stringify({ id, result }));
      last = method;
      if (method !== 'initialize' && !request.headers['mcp-session-id']) reply();
      else if (method !== 'tools/list') reply({ capabilities: { tools: {} } });
      else if (!params.cursor) reply({ tools: [{ name: 'b', description: 'Two\n lines' }], nextCursor: 'next' });
      else if (kind === 'arrives') reply({ tools: [null, { name: 1 }, { name: 'a' }], nextCursor: 'endless' });
      else if (kind === 'fails') reply();
      else if (kind === 'breaks') response.destroy();
    });
    const check = { id: 'mcp', type: 'mcp', target: url, interval: 30, timeout: kind === 'hangs' ? 4 : 30 } as const;
    expect(await new Prober([]).probe(check, local)).toMatchObject({
      status: 'passing',
      output: expect.stringMatching(tools ? /^Responded to ping$/ : /^Responded to ping\. tools\/list failed: /),
      mcp: { toolList: tools && { tools, count: 2 } },
    });
    expect(last).toBe('DELETE');
  });

  test('fails for any other web server', async () => {
    expect(await probe('mcp', await serve((_, response) => response.end('<html>')))).toBe(
      'critical: No result for initialize: HTTP 200',
    );
  });
});

test('check-only applies to the addresses of a name at the time of the registration', async () => {
  const resolver = { addressesOf: async () => ['10.0.0.6'], localNames: async () => [] };
  const check = { id: 'tcp', type: 'tcp', target: 'db:5432', interval: 30, timeout: 30 } as const;
  // `vet` only calls the rule, and opens no connection.
  const vet = (only: string) => new Prober([], resolver, [only]).vet(check, { ...local, hosts: ['db'] });
  expect(await vet('10.0.0.0/24')).toBe('allowed');
  expect(await vet('10.0.1.0/24')).toEqual({ refusal: expect.stringContaining('check-only') });
});
