/**
 * A gRPC service. README.md shows what to install.
 * Run: PORT=9000 node examples/grpc-service.js
 */

import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { loadPackageDefinition, Server, ServerCredentials } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { ManifestClient } from 'chora-manifest-client/grpc';

const { greeter } = loadPackageDefinition(loadSync(fileURLToPath(new URL('greeter.proto', import.meta.url))));
const server = new Server();
server.addService(greeter.v1.Greeter.service, {
  greet: ({ request }, respond) => respond(null, { greeting: `Hello ${request.name}` }),
});
const listen = promisify(server.bindAsync.bind(server));
const port = await listen(`0.0.0.0:${process.env.PORT ?? 9000}`, ServerCredentials.createInsecure());

// Uses the variable MANIFEST_ENDPOINTS, or localhost:8502.
const client = new ManifestClient();
await client.serve(
  { name: 'greeter', version: '1.0.0', port, interfaces: { gRPC: '{address}' } },
  { close: promisify(server.tryShutdown.bind(server)) },
);
