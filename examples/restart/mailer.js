/**
 * The service `mailer` of docs/restart.md. It has a health check, and needs two instances.
 * Run: examples/restart/service.sh start NUMBER
 */

import { createServer } from 'node:http';
import { ManifestClient } from 'chora-manifest';

const [number = '1'] = process.argv.slice(2);
const id = `mailer-${number}`;

const server = createServer((_request, response) => response.end(`mail from ${id}\n`));
server.listen(Number(process.env.BASE_PORT ?? 9010) + Number(number), '127.0.0.1');

await new ManifestClient().serve({
  name: 'mailer',
  id,
  version: '1.0.0',
  server,
  metadata: { min_up: 2 },
  checks: [{ type: 'http', interval: 1 }],
});
