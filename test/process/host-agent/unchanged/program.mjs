/**
 * A program that was written for Consul, with the npm package `consul`. It takes a new id at each start, has no check, and
 * never deregisters. If it needs another service, it passes each request on to that service, and repeats no failed call.
 */

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import Consul from 'consul';

const { name, address, port, agentPort, needs } = JSON.parse(process.argv[2]);
const consul = new Consul({ host: '127.0.0.1', port: agentPort });
let turn = 0;

async function callNeededService() {
  const entries = await consul.health.service({ service: needs, passing: true });
  if (entries.length === 0) throw new Error(`${needs} has no instance`);
  const { Address, Port } = entries[turn++ % entries.length].Service;
  return (await fetch(`http://${Address}:${Port}`, { headers: { connection: 'close' } })).text();
}

createServer(async (_, response) => {
  try {
    response.end(needs ? await callNeededService() : String(process.pid));
  } catch (error) {
    response.writeHead(502).end(String(error));
  }
}).listen(port, address, async () => {
  await consul.agent.service.register({ id: randomUUID(), name, address, port });
  console.log('registered');
});
