// A web server that keeps itself registered. Arguments: the registry's URL, the registration as JSON, and `dies` if the
// server is to end after its registration.
import { createServer, request } from 'node:http';

const [url, text, fate] = process.argv.slice(2);
const { name, id, interfaces } = JSON.parse(text);
const { hostname, port } = new URL(interfaces.REST);

function call(method, path, body) {
  const headers = body ? { 'content-type': 'application/json' } : {};
  return new Promise((resolve) => {
    request(`${url}/v1/services${path}`, { method, headers }, (response) => response.resume().on('end', resolve))
      .on('error', resolve)
      .end(body);
  });
}

createServer((_request, response) => response.end(`${id} ${process.pid}`)).listen(Number(port), hostname, async () => {
  await call('POST', '', text);
  if (fate === 'dies') process.exit(1);
  setInterval(() => call('PUT', `/${name}/${id}/heartbeat`), 500);
});

process.on('SIGTERM', async () => {
  await call('DELETE', `/${name}/${id}`);
  process.exit(0);
});
