// A service that uses the client of the build in its first argument. It passes a request for /NAME on to that service,
// and answers a request for / with its own name, the method and the body.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';

const [, , root, name] = process.argv;
const { fetchByName, ManifestClient } = await import(`${root}/dist/client/index.js`);
const client = new ManifestClient(process.env.MANIFEST_URL, { discover: false });
const send = fetchByName(client);

const server = createServer(async (request, response) => {
  const { method, url } = request;
  const body = await text(request);
  if (url === '/') return response.end(`${name} ${method} ${body}`);
  response.end(await send(`http:/${url}/`, { method, body: body || null }).then((got) => got.text(), String));
});
await client.serve({ name, version: '1.0.0', server: server.listen(0, '127.0.0.1') });
