/**
 * The service `shop` of docs/tutorial.md. For each request, it calls an instance of `billing`.
 * Run: node examples/tutorial/shop.js PORT
 */

import { createServer } from 'node:http';
import { fetchByName, ManifestClient } from 'chora-manifest';

const [port = '9000'] = process.argv.slice(2);

const client = new ManifestClient();
const call = fetchByName(client, { attemptTimeoutMs: 2_000 });

const server = createServer(async (_request, response) => {
  try {
    const invoice = await call('http://billing/invoices/7');
    response.end(`shop got ${await invoice.text()}\n`);
  } catch (error) {
    response.writeHead(502).end(`shop cannot reach billing: ${error.message}\n`);
  }
});
server.listen(Number(port), '127.0.0.1');

await client.serve({
  name: 'shop',
  id: 'shop-1',
  version: '1.0.0',
  server,
  metadata: { dependencies: ['billing'] },
});
