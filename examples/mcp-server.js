/**
 * An MCP server that tells agents which services are running. README.md shows what to install.
 * Run: PORT=9000 node examples/mcp-server.js
 */

import { createServer } from 'node:http';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import { ManifestClient } from 'chora-manifest-client';

// Uses the variable MANIFEST_URL, or http://localhost:8500.
const client = new ManifestClient();

const server = createServer(async (request, response) => {
  // A server without sessions has nothing to send on a GET stream.
  if (request.method !== 'POST') return void response.writeHead(405, { allow: 'POST' }).end();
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
// This server asks for no token, so only programs on this machine may reach it.
server.listen(Number(process.env.PORT ?? 9000), '127.0.0.1');

await client.serve({
  name: 'service-finder',
  version: '1.0.0',
  server,
  interfaces: { MCP: 'http://{address}/mcp' },
  metadata: { description: 'Tells agents which services are running.' },
  // The check also reads the list of tools, so that `find_capability` finds them.
  checks: [{ type: 'mcp' }],
});
