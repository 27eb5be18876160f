// One service of a chain. It answers a request for /NEXT/REST with its own name and environment, followed by what the
// service NEXT answers for /REST.
import { createServer } from 'node:http';
import { fetchByName, ManifestClient } from '../../../dist/client/index.js';

const [, , name, address] = process.argv;
const client = new ManifestClient();
const send = fetchByName(client);

async function answerOf(path) {
  const response = await send(`http:/${path}`).catch(() => null);
  return response?.ok ? response.text() : 'failed';
}

const server = createServer(async ({ url }, response) => {
  const own = `${name} in ${process.env.MANIFEST_ENVIRONMENT}`;
  response.end(url === '/' ? own : `${own}, ${await answerOf(url)}`);
});
await client.serve({ name, version: '1.0.0', server: server.listen(0, address) });
