// A service that uses `serve`, with the settings that `services.ts` describes. It prints a record of each call.
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

const { ManifestClient } = await import(`${process.env.BUILD_ROOT}/dist/client/index.js`);
const { name, host, port, metadata, ttl } = JSON.parse(process.env.SERVICE);

/** The number of events in each stream. */
const eventCounts = {
  '/feed': Number.POSITIVE_INFINITY,
  '/quiet-feed': Number.POSITIVE_INFINITY,
  '/answer': 24,
  '/pausing-answer': 1,
  '/logs/short': 1,
  '/logs/long': 74,
};

/** The pause after each event. The other streams send two events a second. */
const pausesMs = { '/quiet-feed': 15_000, '/pausing-answer': 12_000 };

async function stream(response, eventCount, pauseMs = 500) {
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  for (let count = 0; count < eventCount && !response.destroyed; count++) {
    response.write('data: part\n\n');
    await sleep(pauseMs);
  }
  response.end('data: end\n\n');
}

function respond({ method, url, headers }, response) {
  if (url in eventCounts) return stream(response, eventCounts[url], pausesMs[url]);
  if (url === '/pid') return response.end(String(process.pid));
  const receipt = randomUUID();
  console.log(JSON.stringify({ call: headers['x-call'], method, receipt }));
  response.end(receipt);
}

async function serve() {
  const server = createServer(respond).listen(port, host);
  // On a busy machine, the first registration can time out.
  const running = await client.serve({ name, version: '1.0.0', metadata, ttl, server }, { keepTrying: true });
  // A recycled worker starts over in its process, because a busy machine could not start new processes at a steady rate.
  process.once('message', async () => {
    await running.stop();
    await serve();
    process.send('recycled');
  });
}

const client = new ManifestClient();
await serve();
