// Runs service.mjs in several workers, and recycles or kills the oldest one for each line of its standard input.
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

cluster.setupPrimary({ exec: fileURLToPath(new URL('service.mjs', import.meta.url)) });
const workers = Array.from({ length: JSON.parse(process.env.SERVICE).workers }, () => cluster.fork());

for await (const line of createInterface(process.stdin)) {
  const oldest = workers.shift();
  if (JSON.parse(line) === 'recycle') {
    oldest.send('recycle');
    await once(oldest, 'message');
    workers.push(oldest);
  } else {
    oldest.process.kill('SIGKILL');
    await once(oldest, 'exit');
    workers.push(cluster.fork());
  }
}
