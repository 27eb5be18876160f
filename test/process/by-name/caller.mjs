// Begins 50 calls a second for at most five minutes, and prints the result of each. Every third call is a POST.
import { setTimeout as sleep } from 'node:timers/promises';
import { fetchByName, ManifestClient } from '../../../dist/client/index.js';

const client = new ManifestClient();
const send = fetchByName(client, { attemptTimeoutMs: 2_000 });

async function call(method, number) {
  const [id, beganMs] = [`fetch-${method}-${number}`, Date.now()];
  const status = await send(`http://billing/${id}`, { method, body: method === 'POST' ? id : null })
    .then((response) => response.text().then(() => response.status))
    .catch((error) => String(error.cause ?? error));
  console.log(JSON.stringify({ id, status, beganMs, endedMs: Date.now() }));
}

const startMs = performance.now();
for (let number = 0; number < 15_000; number++) {
  await sleep(Math.max(0, startMs + 20 * number - performance.now()));
  void call(number % 3 ? 'GET' : 'POST', number);
}
client.close();
