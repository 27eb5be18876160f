// Listens on the port in its argument, and prints its process id. SIGUSR2 switches between the statuses 200 and 503.
import { createServer } from 'node:http';

let isSick = false;
const server = createServer((_request, response) => response.writeHead(isSick ? 503 : 200).end());
server.listen(Number(process.argv[2]), () => console.log(`listening as ${process.pid}`));
process.on('SIGTERM', () => server.close());
process.on('SIGUSR2', () => {
  isSick = !isSick;
});
