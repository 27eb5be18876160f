import { once } from 'node:events';
import http2 from 'node:http2';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import { messageOf } from '../../../../src/shared/grpc-messages/protocol.ts';
import type { ServedOptions } from '../../../../src/shared/model/service.ts';
import type { FakeRegistry } from '../fake-registry.ts';
import { requestBeside } from '../grpc/grpc-calls.ts';
import { startGrpc, startInside } from '../servers.ts';

const emptyObjects = (count: number) => Array.from({ length: count }, () => ({}));

const post = (url: string, instances: unknown[]) =>
  fetch(`${url}/v1/heartbeats`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ instances }),
  });

const batchOf = (length: number) =>
  withPrefix(
    messageOf<object>('manifest.v1.HeartbeatsRequest').serialize({
      instances: Array.from({ length }, () => ({ name: 'a', id: 'a' })),
    }),
  );

const batch = batchOf(5_000);

/** The fake refuses heartbeats beyond the limits, like a registry that knows none of the leases. */
const renewWhen = (fake: FakeRegistry, ready: Promise<void>) =>
  vi.spyOn(fake, 'heartbeats').mockImplementation(async (_, { overLimit }: ServedOptions = {}) => {
    if (overLimit) throw overLimit;
    await ready;
    return { renewed: 0, failed: [] };
  });

const newBudget = () => new Budget({ heldBytes: 1e9, heartbeat: { places: 1_000, bytes: 50_000_000 } });

/** Its client lets no response through. */
async function deafSession() {
  const budget = newBudget();
  const server = await startGrpc({ budget });
  renewWhen(server.fake, Promise.resolve());
  const session = http2
    .connect(`http://${server.address}`, { settings: { initialWindowSize: 0 } })
    .on('error', () => {});
  onTestFinished(async () => {
    session.destroy();
    return server.close();
  });
  await once(session, 'localSettings');
  return { session, budget };
}

test('REST rejects a body with more values than any valid request', async () => {
  const server = await startInside();
  onTestFinished(() => server.close());
  expect((await post(server.url, [emptyObjects(40_000)])).status).toBe(413);
});

test('REST rejects long bodies while too many are in progress, and accepts them afterwards', async () => {
  const server = await startInside({ budget: newBudget() });
  onTestFinished(() => server.close());
  let finish = () => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  renewWhen(server.fake, finished);
  const long = [emptyObjects(32_000)];
  const responses = Array.from({ length: 10 }, () => post(server.url, long));
  expect((await Promise.race(responses)).status).toBe(503);
  finish();
  await Promise.all(responses);
  await expect.poll(async () => (await post(server.url, long)).status).toBe(200);
});

test('gRPC counts the message of a write until its response is read', async () => {
  const { session } = await deafSession();
  const statuses: unknown[] = [];
  while (statuses.length < 20 && !statuses.includes('14')) {
    const [head] = await once(requestBeside(session, 'manifest.v1.Registry/Heartbeats', {}).end(batch), 'response');
    statuses.push(head['grpc-status']);
  }
  expect(statuses.at(-1)).toBe('14');
});

test('a stream of heartbeats counts the batch whose response is not read, and the next one', async () => {
  const { session, budget } = await deafSession();
  const stream = requestBeside(session, 'manifest.v1.Registry/HeartbeatStream', {});
  stream.write(batch);
  await once(stream, 'response');
  await setImmediate();
  expect(budget.held.bytes).toBeGreaterThan(1_500_000);
  const heldBytes = budget.held.bytes;
  // Both batches fit into the stream's first window, which the member need not widen before its response is read.
  const next = batchOf(3_000);
  stream.write(next);
  // The next batch waits as it arrived. Decoded, it would take over a megabyte.
  await expect.poll(() => budget.held.bytes).toBe(heldBytes + next.length);
});

test('gRPC counts the message of a request that its client does not end, and does not decode it', async () => {
  const { session, budget } = await deafSession();
  requestBeside(session, 'manifest.v1.Registry/Heartbeats', {}).write(batch);
  await expect.poll(() => budget.held.bytes).toBeGreaterThan(batch.length);
  expect(budget.held.bytes).toBeLessThan(2 * batch.length);
});
