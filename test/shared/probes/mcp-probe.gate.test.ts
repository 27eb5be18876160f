import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Prober } from '../../../src/shared/probes/prober.ts';
import type { Check } from '../../../src/shared/replicated/checks/checks.ts';
import { freePorts } from '../../harness/cluster.ts';

type Listener = (request: IncomingMessage, response: ServerResponse, body: string) => unknown;

/** Returns the `result` or the `error` of a reply. */
type Methods = Readonly<Record<string, (params: { readonly cursor?: string }) => object>>;

const errorOf = (code: number) => ({ error: { code, message: 'secret' } });
const pageOf = (names: readonly string[], nextCursor?: string) => ({
  result: { tools: names.map((name) => ({ name, description: 'Does something that takes many words.' })), nextCursor },
});

const usual: Methods = {
  initialize: () => ({ result: { protocolVersion: '2025-11-25', capabilities: { tools: {} } } }),
  ping: () => ({ result: {} }),
  'tools/list': () => pageOf(['act']),
};

function replyTo(body: string, methods: Methods = {}): string | null {
  const { id, method, params } = JSON.parse(body || '{}');
  const reply = { ...usual, ...methods }[method]?.(params) ?? errorOf(-32601);
  return id === undefined ? null : JSON.stringify({ jsonrpc: '2.0', id, ...reply });
}

async function serve(listener: Listener): Promise<string> {
  const [port] = await freePorts(1);
  const server = createServer(async (request, response) => listener(request, response, await text(request)));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${port}`;
}

async function redirectTo(listener: Listener, status: number): Promise<Listener> {
  const origin = await serve(listener);
  return ({ url }, response) => response.writeHead(status, { location: origin + url }).end();
}

async function probe(listener: Listener, more: Partial<Check> = {}) {
  const check: Check = {
    id: 'mcp',
    type: 'mcp',
    target: `${await serve(listener)}/mcp`,
    interval: 30,
    timeout: 30,
    ...more,
  };
  return new Prober([]).probe(check, { address: '127.0.0.1', isLocal: true });
}

const probeWith = (methods: Methods) => probe((_, response, body) => response.end(replyTo(body, methods)));

describe('a server that needs a login', () => {
  const challenge: Listener = (_, response) =>
    response.writeHead(401, { 'www-authenticate': 'Bearer resource_metadata="http://127.0.0.1:9/"' }).end();
  const loginNeeded = { status: 'passing', output: expect.stringContaining('needs a login') };

  test('passes without findings, so that its stored tools stay', async () => {
    expect(await probe(challenge)).toEqual(loginNeeded);
    expect(await probe(challenge, { headers: { Host: 'a' } })).toEqual(loginNeeded);
  });

  test.each([
    ['oauth-protected-resource/mcp', { resource: 'a' }],
    ['oauth-protected-resource', { resource: 'a' }],
    ['oauth-authorization-server', { issuer: 'a' }],
  ])('passes if it has only the document %s', async (path, document) => {
    const listener: Listener = ({ url }, response) =>
      url === `/.well-known/${path}` ? response.end(JSON.stringify(document)) : response.writeHead(401).end();
    expect(await probe(listener)).toEqual(loginNeeded);
  });

  test('passes if only its SSE stream asks for the login', async () => {
    const listener: Listener = (request, response) =>
      request.method === 'GET' ? challenge(request, response, '') : response.writeHead(405).end();
    expect(await probe(listener)).toEqual(loginNeeded);
  });

  test('fails if it refuses a key in a header of any name', async () => {
    expect((await probe(challenge, { headers: { 'X-GitHub-PAT': 'old' } }))?.output).toMatch(/were refused/);
  });

  test('fails if it refuses the credentials of the check, or offers no login', async () => {
    expect(await probe(challenge, { headers: { Authorization: 'Bearer old' } })).toEqual({
      status: 'critical',
      output: 'No result for initialize: HTTP 401. The credentials of the check were refused',
    });
    expect(await probe((_, response) => response.writeHead(401).end())).toEqual({
      status: 'critical',
      output: 'No result for initialize: HTTP 401. Add credentials to the headers of the check',
    });
  });
});

describe('a server with the transport HTTP+SSE', () => {
  /** @param postStatus for a POST to the URL of the stream. With 200, that POST opens a stream, too */
  function sseServer(postStatus: number, endpoint = '/messages?session=1'): Listener {
    let stream: ServerResponse;
    return ({ method, url }, response, body) => {
      if (url === endpoint) {
        response.writeHead(202).end('Accepted');
        const reply = replyTo(body);
        // The server's own request has the same id as the first request of the probe.
        if (reply) stream.write(`data: {"id":1,"method":"ping"}\n\nevent: message\ndata: ${reply}\n\n`);
      } else if (method === 'GET' || postStatus === 200) {
        stream = response.writeHead(200, { 'content-type': 'text/event-stream' });
        stream.write(`: hello\n\nevent: endpoint\ndata: ${endpoint}\n\n`);
      } else response.writeHead(postStatus).end();
    };
  }

  test.each([200, 400, 404, 405, 501])('passes if a POST gets %i', async (status) => {
    expect(await probe(sseServer(status))).toMatchObject({
      status: 'passing',
      mcp: { usesSse: true, toolList: { tools: [{ name: 'act' }] } },
    });
  });

  test.each([301, 308])('passes behind a %i to another origin, which gets no credentials', async (status) => {
    const [server, keys] = [sseServer(405), new Set<unknown>()];
    const listener: Listener = (request, response, body) => {
      keys.add(request.headers['x-key']);
      server(request, response, body);
    };
    const result = await probe(await redirectTo(listener, status), { headers: { 'X-Key': 'a' } });
    expect(result).toMatchObject({ status: 'passing', mcp: { usesSse: true } });
    expect([...keys]).toEqual([undefined]);
  });

  test('fails if its messages would go to another origin', async () => {
    const result = await probe(sseServer(404, 'http://127.0.0.1:9/messages'));
    expect(result).toEqual({ status: 'critical', output: expect.stringContaining('another scheme, host or port') });
  });
});

test.each([
  ['ping', errorOf(-32601), 'passing: Responded to initialize. The server does not implement ping'],
  ['ping', errorOf(-32603), 'critical: No result for ping: JSON-RPC error -32603 (Internal error)'],
  ['initialize', errorOf(-32000), 'critical: No result for initialize: JSON-RPC error -32000'],
  ['server/discover', { result: {} }, 'passing: Responded to ping'],
  [
    'tools/list',
    errorOf(-32602),
    'passing: Responded to ping. tools/list failed: JSON-RPC error -32602 (Invalid params)',
  ],
  ['tools/list', { result: {} }, 'passing: Responded to ping. tools/list failed: The result has no list of tools'],
])('reports %s with the reply %j', async (method, reply, expected) => {
  const result = await probeWith({ [method]: () => reply });
  expect(`${result?.status}: ${result?.output}`).toBe(expected);
});

test.each([
  ['another page', pageOf(['b']), 2],
  ['the first page', pageOf(['a'], ''), 1],
  ['an error', errorOf(-32602), 1],
])('follows an empty cursor to %s', async (_, second, count) => {
  const result = await probeWith({ 'tools/list': ({ cursor }) => (cursor === '' ? second : pageOf(['a'], '')) });
  expect(result).toMatchObject({ output: 'Responded to ping', mcp: { toolList: { count } } });
});

test('counts the tools that it cannot keep, and reports when it stops reading', async () => {
  const names = Array.from({ length: 1_000 }, (_, at) => `tool_${at}`);
  const toolList = (await probeWith({ 'tools/list': () => pageOf(names) }))?.mcp?.toolList;
  expect(toolList?.count).toBe(1_000);
  expect(toolList?.tools.length).toBeLessThan(500);
  const endless = await probeWith({ 'tools/list': ({ cursor = '0' }) => pageOf([cursor], `${Number(cursor) + 1}`) });
  expect(endless).toMatchObject({ output: expect.stringContaining('not read'), mcp: { toolList: { count: 100 } } });
});

test('reads the description and the instructions of a server in both revisions', async () => {
  const [serverInfo, instructions] = [{ name: 'a', version: '1', description: 'Predicts\nrain.' }, 'Name a city.'];
  const expected = { mcp: { description: 'Predicts rain. Name a city.' } };
  expect(await probeWith({ initialize: () => ({ result: { serverInfo, instructions } }) })).toMatchObject(expected);
  const handler = createMcpHandler(() => new McpServer(serverInfo, { instructions }));
  const ofSdk: Listener = async ({ method, headers }, response, body) => {
    const result = await handler.fetch(new Request('http://localhost/mcp', { method, headers, body } as RequestInit));
    response.writeHead(result.status, Object.fromEntries(result.headers)).end(await result.text());
  };
  expect(await probe(ofSdk)).toMatchObject({ output: 'Responded to server/discover', ...expected });
});

describe('a failure after a redirect', () => {
  const lostHeaders = 'to another origin, which dropped the headers of the check. Make the final URL the target';
  const headers = { Authorization: 'Bearer good' };

  test.each([
    ['mcp', 308, 401, { headers }, `No result for initialize: HTTP 401 after a redirect (HTTP 308) ${lostHeaders}`],
    ['http', 301, 401, { headers }, `HTTP 401 after a redirect (HTTP 301) ${lostHeaders}`],
    ['mcp', 301, 405, {}, expect.stringMatching(/HTTP 405 after a redirect .*, which turned POST into GET/)],
    ['http', 302, 405, { method: 'PUT' }, expect.stringContaining('which turned PUT into GET')],
    ['http', 302, 500, {}, 'HTTP 500 after a redirect (HTTP 302) to another origin'],
  ] as const)('of an %s check names the %i before the %i', async (type, redirect, status, more, output) => {
    const listener = await redirectTo((_, response) => response.writeHead(status).end(), redirect);
    expect(await probe(listener, { type, ...more })).toEqual({ status: 'critical', output });
  });

  test('names the redirect if the connection breaks', async () => {
    const result = await probe(await redirectTo(({ socket }) => socket.destroy(), 307));
    expect(result?.output).toBe('The target closed the connection after a redirect (HTTP 307) to another origin');
  });
});

test.each(['initialize', 'server/discover'])('accepts a large icon in the reply to %s', async (method) => {
  const result = { supportedVersions: ['2026-07-28'], serverInfo: { icons: [{ src: 'A'.repeat(90_000) }] } };
  expect((await probeWith({ [method]: () => ({ result }) }))?.output).toBe(
    `Responded to ${method === 'initialize' ? 'ping' : method}`,
  );
});

describe('a server that has not replied to server/discover', () => {
  test('gets initialize', async () => {
    const listener: Listener = (_, response, body) => body.includes('server/discover') || response.end(replyTo(body));
    expect(await probe(listener, { timeout: 3 })).toMatchObject({ output: 'Responded to ping' });
  });

  test('passes if it refuses initialize, and then replies', async () => {
    const methods = {
      'server/discover': () => ({ result: { supportedVersions: ['2026-07-28'] } }),
      initialize: () => errorOf(-32601),
    };
    let replyLate = () => {};
    const listener: Listener = (_, response, body) => {
      const reply = () => void response.end(replyTo(body, methods));
      if (body.includes('server/discover')) replyLate = reply;
      else response.end(replyTo(body, methods), replyLate);
    };
    expect(await probe(listener, { timeout: 3 })).toMatchObject({ output: 'Responded to server/discover' });
  });
});
