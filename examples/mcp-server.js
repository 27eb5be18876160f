/**
 * An MCP server that tells agents which services are running. README.md shows what to install.
 * Run: PORT=9000 node examples/mcp-server.js
 */

import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout } from 'node:timers/promises';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import { ManifestClient } from 'chora-manifest-client';

// Uses the variable MANIFEST_URL, or http://localhost:8500.
const client = new ManifestClient();

const server = createServer(async (request, response) => {
  const mcp = new McpServer({ name: 'service-finder', version: '1.0.0' });
  mcp.registerTool('list_services', { description: 'Lists the services that are up.' }, async () => {
    const services = await client.list({ status: 'serving' });
    return { content: [{ type: 'text', text: services.map(({ name }) => name).join('\n') }] };
  });
  const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: undefined });
  response.on('close', () => mcp.close());
  await mcp.connect(transport);
  await transport.handleRequest(request, response);
});
await once(server.listen(Number(process.env.PORT ?? 9000), '127.0.0.1'), 'listening');

const stopped = Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
const instance = await client.keepRegistered({
  name: 'service-finder',
  version: '1.0.0',
  interfaces: { MCP: `http://127.0.0.1:${server.address().port}/mcp` },
});

await stopped;
await instance.stop();
// Clients learn within milliseconds that this instance is gone. Then finish what they sent.
await setTimeout(200);
server.close();
