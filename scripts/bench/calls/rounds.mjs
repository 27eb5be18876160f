// Alternates rounds of direct calls and of calls by name, and prints their rates. The first fifth is a warm-up.
import { fetchByName, ManifestClient } from '../../../dist/client/index.js';

const [service, seconds] = process.argv.slice(2);
const client = new ManifestClient();
const view = await client.follow({ services: [service] }).ready();
const addresses = view.get(service).map(({ interfaces }) => interfaces.REST);
const ways = [
  ['direct', fetch, addresses],
  ['named', fetchByName(client), [`http://${service}`]],
];
const callsInRound = 50;
const pairs = [];
let number = 0;
for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs; ways.reverse()) {
  const pair = {};
  for (const [way, send, bases] of ways) {
    const beganMs = performance.now();
    for (const last = number + callsInRound; number < last; number++) {
      const response = await send(`${bases[number % bases.length]}/invoices/${number}`);
      if ((await response.text()) !== 'ok') throw new Error(`A call got the status ${response.status}.`);
    }
    pair[way] = (1_000 * callsInRound) / (performance.now() - beganMs);
  }
  pairs.push(pair);
}
console.log(JSON.stringify(pairs.slice(Math.floor(pairs.length / 5))));
client.close();
