// Runs service.mjs in several workers, and replaces the oldest one for each line of its standard input.
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

cluster.setupPrimary({ exec: fileURLToPath(new URL('service.mjs', import.meta.url)) });
const workers = Array.from({ length: JSON.parse(process.env.SERVICE).workers }, () => cluster.fork());

for await (const line of createInterface(process.stdin)) {
  const oldest = workers.shift().process;
  if (JSON.parse(line) === 'kill') {
    oldest.kill('SIGKILL');
    await once(oldest, 'exit');
  }
  const successor = cluster.fork();
  workers.push(successor);
  // A recycled worker leaves only after its successor has come, so a slow start never leaves too few workers.
  await once(successor, 'message');
  oldest.kill('SIGTERM');
}
