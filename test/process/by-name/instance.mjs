// An instance that prints its port, and then the id of each request. SIGUSR2 switches between the statuses 200 and 503.
import { writeSync } from 'node:fs';
import { createServer } from 'node:http';

let isSick = false;
const server = createServer((request, response) => {
  writeSync(1, `${request.url.slice(1)}\n`);
  // The delay keeps some requests open when the instance is killed.
  setTimeout(() => response.writeHead(isSick ? 503 : 200).end(), 20);
});
server.keepAliveTimeout = 600_000;
server.listen(0, '127.0.0.1', () => writeSync(1, `${server.address().port}\n`));
process.on('SIGTERM', () => server.close());
process.on('SIGUSR2', () => {
  isSick = !isSick;
});
