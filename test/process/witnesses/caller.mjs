// The arguments are the caller's name and the services that it calls. It prints the result of each call.
import { setTimeout as sleep } from 'node:timers/promises';
import { fetchByName, ManifestClient } from '../../../dist/client/index.js';

const [name, ...services] = process.argv.slice(2);
const client = new ManifestClient();
const send = fetchByName(client, { attemptTimeoutMs: 1_000, reportAs: name });

async function keepCalling(service) {
  for (let left = 1_500; left > 0; left--) {
    const status = await send(`http://${service}/`)
      .then((response) => response.text().then(() => response.status))
      .catch(() => 'failed');
    console.log(`${service} ${status}`);
    await sleep(200);
  }
}

await Promise.all(services.map(keepCalling));
client.close();
