/**
 * The service `billing` of docs/tutorial.md. It responds to every request with the id of its instance.
 * Run: node examples/tutorial/billing.js ID PORT
 */

import { createServer } from 'node:http';
import { ManifestClient } from 'chora-manifest';

const [id = 'billing-1', port = '9001'] = process.argv.slice(2);

const server = createServer((_request, response) => response.end(`an invoice from ${id}`));
server.listen(Number(port), '127.0.0.1');

const client = new ManifestClient();
await client.serve({
  name: 'billing',
  id,
  version: '2.1.0',
  server,
  // The registry notices a crash after 6 s instead of 30 s, and lists the crashed instance for ten minutes.
  ttl: { heartbeat_interval: 2, unhealthy_after: 6, remove_after: 600 },
});
