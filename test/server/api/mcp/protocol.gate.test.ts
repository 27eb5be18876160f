import { afterEach, beforeEach, expect, test } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';

let registry: TestRegistry;

beforeEach(async () => {
  registry = await startTestRegistry();
});
afterEach(() => registry.close());

const current = '2026-07-28';
const request = (method: string, params: object = {}, id = 1) => ({ jsonrpc: '2.0', id, method, params });

function post(body: unknown, headers: Record<string, string> = {}): Promise<Response> {
  return fetch(`${registry.url}/mcp`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream', ...headers },
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });
}

function send(revision: string, method: string, params: { readonly uri?: string; readonly [key: string]: unknown }) {
  if (revision !== current) return post(request(method, params), { 'mcp-protocol-version': revision });
  const _meta = {
    'io.modelcontextprotocol/protocolVersion': current,
    'io.modelcontextprotocol/clientCapabilities': {},
  };
  const headers = {
    'mcp-protocol-version': current,
    'mcp-method': method,
    ...(params.uri && { 'mcp-name': params.uri }),
  };
  return post(request(method, { ...params, _meta }), headers);
}

/** A body is one message or a stream of events. */
async function messagesIn(response: Response): Promise<unknown[]> {
  return [...(await response.text()).matchAll(/^(?:data: )?(\{.*)$/gm)].map(([, json = '']) => JSON.parse(json));
}

test.each([
  ['{"jsonrpc":', -32700],
  ['', -32700],
  ['7', -32600],
  ['[]', -32600],
  [JSON.stringify(Array(21).fill(request('ping'))), -32600],
])('the body %.20s gets the JSON-RPC error %i', async (body, code) => {
  const response = await post(body);
  expect([response.status, await response.json()]).toMatchObject([400, { jsonrpc: '2.0', id: null, error: { code } }]);
});

test('serves a batch only in revision 2025-03-26', async () => {
  const notification = { jsonrpc: '2.0', method: 'notifications/initialized' };
  const batch = [
    request('ping'),
    notification,
    request('tools/call', { name: 'cluster_status' }, 2),
    [request('ping')],
  ];
  expect(await (await post(batch, { 'mcp-protocol-version': '2025-03-26' })).json()).toMatchObject([
    { id: 1, result: {} },
    { id: 2, result: { structuredContent: { status: 'healthy' } } },
    { error: { code: -32600 } },
  ]);
  expect((await post([notification])).status).toBe(202);
  expect((await post(batch, { 'mcp-protocol-version': '2025-06-18' })).status).toBe(400);
});

test('refuses GET', async () => {
  expect((await fetch(`${registry.url}/mcp`)).status).toBe(405);
});

test.each([
  ['2025-11-25', -32002],
  [current, -32602],
])('%s: reports a missing resource as %i, and rejects a cursor that it never returned', async (revision, code) => {
  for (const uri of ['manifest://services/none', 'file:///none']) {
    expect(await messagesIn(await send(revision, 'resources/read', { uri }))).toMatchObject([{ error: { code } }]);
  }
  for (const method of ['tools/list', 'resources/list', 'resources/templates/list']) {
    const response = await send(revision, method, { cursor: 'invented' });
    expect(await messagesIn(response)).toMatchObject([{ error: { code: -32602 } }]);
  }
});

test('a subscription acknowledges only the URIs of services, and ends with a result when the member stops', async () => {
  const served = ['manifest://services/later'];
  const notifications = { resourceSubscriptions: ['file:///none', ...served] };
  const messages = messagesIn(await send(current, 'subscriptions/listen', { notifications }));
  await registry.close();
  expect(await messages).toMatchObject([
    { params: { notifications: { resourceSubscriptions: served } } },
    { id: 1, result: { resultType: 'complete' } },
  ]);
});
