import { once } from 'node:events';
import http2 from 'node:http2';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { memoryOfBody } from '../../../src/api/admission/body-memory.ts';
import { AdmissionGate, type RequestKind } from '../../../src/api/admission/budget.ts';
import { HeldMemory } from '../../../src/api/admission/held-memory.ts';
import { withPrefix } from '../../../src/api/grpc/protocol/message-reader.ts';
import type { ServedOptions } from '../../../src/model/service.ts';
import { messageOf } from '../../../src/wire/protocol.ts';
import { startGrpc, startInside } from '../faces.ts';
import type { FakeRegistry } from '../fake-registry.ts';
import { requestBeside } from '../grpc/grpc-calls.ts';

const emptyObjects = (count: number) => Array.from({ length: count }, () => ({}));

const post = (url: string, instances: unknown[]) =>
  fetch(`${url}/v1/heartbeats`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ instances }),
  });

const batch = withPrefix(
  messageOf<object>('manifest.v1.HeartbeatsRequest').serialize({
    instances: Array.from({ length: 5_000 }, () => ({ name: 'a', id: 'a' })),
  }),
);

/** As a registry that knows none of the leases, it refuses heartbeats beyond the limits. */
const renewWhen = (fake: FakeRegistry, ready: Promise<void>) =>
  vi.spyOn(fake, 'heartbeats').mockImplementation(async (_, { overLimit }: ServedOptions = {}) => {
    if (overLimit) throw overLimit;
    await ready;
    return { renewed: 0, failed: [] };
  });

/** Its client lets no response through. */
async function deafSession() {
  const heldMemory = new HeldMemory(1e9);
  const face = await startGrpc({ heldMemory });
  renewWhen(face.fake, Promise.resolve());
  const session = http2.connect(`http://${face.address}`, { settings: { initialWindowSize: 0 } }).on('error', () => {});
  onTestFinished(() => {
    session.destroy();
    return face.close();
  });
  await once(session, 'localSettings');
  return { session, heldMemory };
}

test('a client gets half of the memory for long bodies, and other writes do not take that of heartbeats', () => {
  const gate = new AdmissionGate(100, 1_000_000);
  const long = emptyObjects(3_000);
  const keep = (kind: RequestKind, client: string, body: unknown) => {
    const account = gate.enter(kind, client);
    account.keep(memoryOfBody(body));
    return account;
  };
  const account = keep('other', 'a', long);
  expect(() => keep('other', 'a', long)).toThrow('too much memory');
  keep('other', 'a', { name: 'billing', id: 'one' });
  keep('heartbeat', 'a', long);
  keep('other', 'b', long).close();
  account.close();
  keep('other', 'a', long);
});

test('REST rejects a body with more values than any valid request', async () => {
  const face = await startInside();
  onTestFinished(() => face.close());
  expect((await post(face.url, [emptyObjects(40_000)])).status).toBe(413);
});

test('REST rejects long bodies while too many are in progress, and accepts them afterwards', async () => {
  const face = await startInside();
  onTestFinished(() => face.close());
  let finish = () => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  renewWhen(face.fake, finished);
  const long = [emptyObjects(32_000)];
  const responses = Array.from({ length: 10 }, () => post(face.url, long));
  expect((await Promise.race(responses)).status).toBe(503);
  finish();
  await Promise.all(responses);
  await expect.poll(async () => (await post(face.url, long)).status).toBe(200);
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
  const { session, heldMemory } = await deafSession();
  const stream = requestBeside(session, 'manifest.v1.Registry/HeartbeatStream', {});
  stream.write(batch);
  await once(stream, 'response');
  await setImmediate();
  expect(heldMemory.bytes).toBeGreaterThan(1_500_000);
  const heldBytes = heldMemory.bytes;
  stream.write(batch);
  // It waits as it arrived. Decoded, it would take as much as the first one.
  await expect.poll(() => heldMemory.bytes).toBe(heldBytes + batch.length);
});

test('gRPC counts the decoded message of a request that its client does not end', async () => {
  const { session, heldMemory } = await deafSession();
  requestBeside(session, 'manifest.v1.Registry/Heartbeats', {}).write(batch);
  await expect.poll(() => heldMemory.bytes).toBeGreaterThan(1_500_000);
});
