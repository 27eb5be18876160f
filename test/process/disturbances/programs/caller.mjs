// Sends each request of its standard input with `fetchByName`, and prints the reply. `callers.ts` describes both.
import { createInterface } from 'node:readline';

const { fetchByName, ManifestClient } = await import(`${process.env.BUILD_ROOT}/dist/client/index.js`);

const callers = new Map();

function callerFor({ registry, service, attemptTimeoutMs }) {
  if (!callers.has(service)) callers.set(service, fetchByName(new ManifestClient(registry), { attemptTimeoutMs }));
  return callers.get(service);
}

async function send({ settings, method, url, headers }) {
  const response = await callerFor(settings)(url, { method, headers });
  return { text: await response.text(), url: response.url, location: response.headers.get('location') };
}

createInterface(process.stdin).on('line', async (line) => {
  const request = JSON.parse(line);
  const reply = await send(request).catch((error) => ({ text: `The call failed with ${error}` }));
  console.log(JSON.stringify({ serial: request.serial, ...reply }));
});
