import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:net';
import { errorBody } from '../server/api/error-table.ts';
import { requestIdFrom } from '../server/api/request-id.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import { host, type Listeners, type Ports } from './test-member.ts';

/** Rejects every request during an outage. The ports stay in use, so that no other test gets them. */
export async function refuseAt(ports: Ports): Promise<Listeners> {
  const rest = createHttpServer((_request, response) => {
    const error = new RegistryError('service_unavailable', 'This registry is not available. Retry later.');
    response.writeHead(503, { 'content-type': 'application/json; charset=utf-8', connection: 'close' });
    response.end(JSON.stringify(errorBody(error, requestIdFrom(undefined))));
  });
  const grpc = createServer((socket) => socket.destroy());
  await Promise.all([
    once(rest.listen(ports.rest, host), 'listening'),
    once(grpc.listen(ports.grpc, host), 'listening'),
  ]);
  return {
    ports,
    async close() {
      const closed = [once(rest.close(), 'close'), once(grpc.close(), 'close')];
      rest.closeAllConnections();
      await Promise.all(closed);
    },
  };
}
