/** Lets clients live for many virtual hours: `npm run tool -- simulate:clients 24 [seed]`. */
import { ClientHours } from '../test/simulation/client-hours.ts';

const [hours = '24', seed = String(Date.now() % 1_000_000)] = process.argv.slice(2);
const startedMs = performance.now();
const clients = new ClientHours(Number(seed));
console.log(`seed ${seed}: ${hours} virtual hours`);
await clients.live(Number(hours));
console.log(
  `every cache was right ${JSON.stringify(clients.counts)} (${Math.round((performance.now() - startedMs) / 1_000)} s)`,
);
