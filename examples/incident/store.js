/**
 * The service `store` of the incident in docs/why.md. It passes each request on to `stock`, so its health check fails
 * while `stock` is down.
 * Run: node examples/incident/store.js PORT
 */

import { createServer } from 'node:http';
import { ManifestClient } from 'chora-manifest';

const [port = '9000'] = process.argv.slice(2);
const client = new ManifestClient();

const server = createServer(async (request, response) => {
  try {
    const stock = await client.getService('stock');
    const result = await fetch(stock.interfaces.REST + request.url);
    response.end(await result.text());
  } catch {
    response.writeHead(503).end('stock is unavailable\n');
  }
});
server.listen(Number(port), '127.0.0.1');

await client.serve({
  name: 'store',
  id: 'store-1',
  version: '1.0.0',
  server,
  metadata: { dependencies: ['stock'] },
  checks: [{ type: 'http', target: '/tea', interval: 1, failures_before_critical: 3 }],
});
