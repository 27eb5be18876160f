import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { z } from 'zod';
import { run } from '../../cli/command-line.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';

let tools = [{ name: 'forecast', description: 'Predicts rain' }];
let lists = 0;
const inputSchema = z.object({ city: z.string().describe('A city. '.repeat(500)) });
const handler = createMcpHandler(() => {
  const server = new McpServer({ name: 'weather', version: '1.0.0' });
  for (const { name, description } of tools)
    server.registerTool(name, { description, inputSchema }, () => ({ content: [] }));
  return server;
});
const target = createServer(async (request, response) => {
  const { method, headers } = request;
  if (headers['mcp-method'] === 'tools/list') lists++;
  const init = { method, headers, body: await text(request) } as RequestInit;
  const result = await handler.fetch(new Request('http://localhost/mcp', init));
  response.writeHead(result.status, Object.fromEntries(result.headers)).end(await result.text());
});
let cluster: Cluster;
let url: string;

beforeAll(async () => {
  const [port] = await freePorts(1);
  await new Promise<void>((listening) => target.listen(port, '127.0.0.1', listening));
  url = `http://127.0.0.1:${port}`;
  cluster = await Cluster.start();
});

afterAll(async () => {
  await cluster?.stop();
  target.close();
});

it('keeps the tools of an MCP server in its metadata, even when its file is applied again', async () => {
  const metadata = { tools: ['own'], notes: 'x'.repeat(3_000) };
  const input = JSON.stringify({
    name: 'weather',
    interfaces: { MCP: url },
    metadata,
    checks: [{ type: 'mcp', interval: 2 }],
  });
  const out = async (...args: readonly string[]) => (await run([...args, '--url', cluster.url(0)], { input })).out;
  const record = async () => JSON.parse(await out('get', 'weather/weather', '-o', 'json'));
  await out('apply', '-');
  const { lease_id, last_heartbeat } = await record();
  await expect.poll(record).toMatchObject({ status: 'up', metadata: { ...metadata, mcp_tools: tools } });

  tools = Array.from({ length: 100 }, (_, at) => ({ name: `tool-${at}`, description: `a${'🌧'.repeat(200)}` }));
  await expect.poll(async () => (await record()).metadata.mcp_tools.length).toBeGreaterThan(30);
  const stored = await record();
  expect(stored).toMatchObject({ lease_id, last_heartbeat, metadata });

  expect(await out('apply', '-', '--dry-run')).toMatch(/^unchanged/);
  expect(await out('apply', '-')).toMatch(/^unchanged/);
  lists = 0;
  await expect.poll(() => lists).toBeGreaterThan(1);
  expect(await record()).toMatchObject({ lease_id, metadata: stored.metadata });

  tools = [];
  await expect.poll(async () => (await record()).metadata).toEqual(metadata);
});
