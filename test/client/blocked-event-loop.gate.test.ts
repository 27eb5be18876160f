import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';
import { restTransport } from '../../src/client/rest/rest-member.ts';

const timeoutMs = 2_000;

/** Responds after the time limit of the client, whose event loop is blocked until then. */
const server = `
const { createServer } = require('node:http');
const { parentPort, workerData } = require('node:worker_threads');
const { hasResponded, timeoutMs } = workerData;
const server = createServer((request, response) => {
  parentPort.postMessage('received');
  setTimeout(() => {
    response.setHeader('content-type', 'application/json');
    response.end('{"status":"healthy"}', () => {
      Atomics.store(hasResponded, 0, 1);
      Atomics.notify(hasResponded, 0);
    });
  }, timeoutMs + 100);
});
server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

test('a response that arrived while the event loop was blocked counts, although the time is up', async () => {
  const hasResponded = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(server, { eval: true, workerData: { hasResponded, timeoutMs } });
  try {
    const [port] = await once(worker, 'message');
    const health = restTransport.connect(`http://127.0.0.1:${port}`).health({ timeoutMs });
    await once(worker, 'message');
    Atomics.wait(hasResponded, 0, 0);
    expect(await health).toEqual({ status: 'healthy' });
  } finally {
    await worker.terminate();
  }
});
