/**
 * The service `stock` of the incident in docs/why.md. Its version 2.0.0 has a bug: it crashes at an unknown item.
 * `stock.sh` starts it, and keeps it registered.
 */

import { createServer } from 'node:http';

const [version = '1.0.0', port = '9001'] = process.argv.slice(2);
const items = new Map([['/tea', { count: 12 }]]);

const server = createServer((request, response) => {
  const item = items.get(request.url);
  const count = version === '2.0.0' ? item.count : (item?.count ?? 0);
  response.end(`${count} in stock\n`);
});
server.listen(Number(port), '127.0.0.1');
