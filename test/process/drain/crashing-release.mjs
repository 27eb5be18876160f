/** A web server that registers itself through Consul's API or with `serve`. A broken release crashes at each request. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';

const { kind, name, address, port, agentUrl, endpoints, minUp, version, isBroken } = JSON.parse(process.argv[2]);
const server = createServer((_request, response) => {
  if (isBroken) throw new Error('The release is broken.');
  response.end(version);
});
await once(server.listen(port, address), 'listening');

if (kind === 'serve') {
  const { ManifestClient } = await import('chora-manifest');
  await new ManifestClient(endpoints).serve({ name, version, server, metadata: minUp ? { min_up: minUp } : {} });
} else {
  // The program takes a new id at each start, and restarts between two checks.
  const service = {
    ID: randomUUID(),
    Name: name,
    Address: address,
    Port: port,
    Meta: minUp ? { min_up: `${minUp}` } : {},
  };
  const Check = { TCP: `${address}:${port}`, Interval: '5s', Timeout: '5s' };
  await fetch(`${agentUrl}/v1/agent/service/register`, { method: 'PUT', body: JSON.stringify({ ...service, Check }) });
}
console.log('registered');
