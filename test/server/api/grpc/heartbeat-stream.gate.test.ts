import { once } from 'node:events';
import http2 from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type ClientDuplexStream, status as grpcStatus } from '@grpc/grpc-js';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { MessageReader, withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import { processScheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { PausableProxy } from '../../../consensus/transport/tcp.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { registrationWith } from '../bad-input-cases.ts';
import { type GrpcTestServer, startGrpc, type TestServerSettings } from '../servers.ts';
import { definitionOf, metadataOf, RawClient, requestBeside } from './grpc-calls.ts';

const registry = 'manifest.v1.Registry';
const target = { name: 'billing', id: 'billing-1' } as const;

let server: GrpcTestServer;
let raw: RawClient;

async function start(settings: TestServerSettings = {}): Promise<void> {
  server = await startGrpc(settings);
  raw = new RawClient(server.address);
}

async function stop(): Promise<void> {
  raw.close();
  await server.close();
}

/** One client gets half of the places: one for its stream, and one for a batch. */
const forOneBatch = () => new Budget({ heartbeat: { places: 4, bytes: 2 ** 22 } });

const register = () => raw.call(`${registry}/Register`, registrationWith({}));

describe('a stream of heartbeats', () => {
  beforeEach(async () => {
    await start();
    return stop;
  });

  test('answers each batch in its order and ends when the client ends', async () => {
    await register();
    const stream = openStream({});
    const answers = collect(stream);
    stream.write({ instances: [target] });
    stream.write({ instances: [target, { name: 'billing', id: 'nobody' }] });
    stream.write({ instances: [] });
    stream.end();
    expect(await answers).toMatchObject([
      { renewed: 1, failed: [] },
      { renewed: 1, failed: [{ id: 'nobody', error: 'service_not_found' }] },
      { renewed: 0, failed: [] },
    ]);
  });

  test('serves short messages that wait together, in one place, and responds in their order', async () => {
    await stop();
    await start({ budget: forOneBatch() });
    const { path, requestSerialize, responseDeserialize } = definitionOf(`${registry}/HeartbeatStream`);
    const ids = Array.from({ length: 21 }, (_, position) => `nobody-${position}`);
    const messages = ids.map((id) => withPrefix(requestSerialize({ instances: [{ name: 'billing', id }] })));
    const session = http2.connect(`http://${server.address}`);
    onTestFinished(() => session.destroy());
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
    const letGo = server.fake.hold();
    stream.end(Buffer.concat(messages));
    await server.fake.held(1);
    letGo();
    const responses = new MessageReader(() => {});
    responses.add(await buffer(stream));
    for (const id of ids) expect(responseDeserialize(responses.next() as Buffer)).toMatchObject({ failed: [{ id }] });
  });

  test('renews the leases of waiting messages with one call, and counts each once', async () => {
    await register();
    const lengths = [1, 20, 2];
    expect(await sendTogether(lengths.map((length) => Array(length).fill(target)))).toMatchObject({
      counted: { renewed: 23, failed: 0 },
      responses: lengths.map((renewed) => ({ renewed })),
    });
    expect(server.fake.heartbeatBatches).toBe(1);
  });

  test('does not queue received messages behind the input of sockets again', async () => {
    await register();
    const { path, requestSerialize } = definitionOf(`${registry}/HeartbeatStream`);
    const session = http2.connect(`http://${server.address}`);
    onTestFinished(() => session.destroy());
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
    const letGo = server.fake.hold();
    // One call takes at most 256 messages, so the others stay in the stream.
    stream.end(Buffer.concat(Array(300).fill(withPrefix(requestSerialize({ instances: [target] })))));
    await server.fake.held(1);
    await new Promise((resolve) => session.ping(resolve));
    let batchesBeforeInput = 0;
    const useUpTurn = (): void => {
      batchesBeforeInput = server.fake.heartbeatBatches;
      while (processScheduler.hasTime());
    };
    for (let turn = 0; turn < 20; turn++) processScheduler.later('receive', '127.0.0.1', useUpTurn);
    letGo();
    await Promise.all([buffer(stream), processScheduler.waitInLane('receive', '127.0.0.1')]);
    expect(batchesBeforeInput).toBeGreaterThan(1);
  });

  /** Sends a message for each batch, all in one packet. */
  async function sendTogether(batches: readonly (readonly object[])[]) {
    const { path, requestSerialize, responseDeserialize } = definitionOf(`${registry}/HeartbeatStream`);
    const messages = batches.map((instances) => withPrefix(requestSerialize({ instances })));
    const session = http2.connect(`http://${server.address}`);
    onTestFinished(() => session.destroy());
    const counted = { renewed: 0, failed: 0 };
    vi.spyOn(server.metrics, 'heartbeatsServed').mockImplementation((renewed, failed) => {
      counted.renewed += renewed;
      counted.failed += failed;
    });
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
    const reader = new MessageReader(() => {});
    reader.add(await buffer(stream.end(Buffer.concat(messages))));
    return { counted, responses: batches.map(() => responseDeserialize(reader.next() as Buffer)) };
  }

  test('hands each failure to its own message, and repeats no heartbeat', async () => {
    await register();
    const noteRefusedHeartbeat = vi.fn();
    Object.assign(server.fake, { noteRefusedHeartbeat });
    const a = { ...target, id: 'a' };
    const b = { ...target, id: 'b' };
    expect(await sendTogether([[a, target, b], [target], [b, a, b]])).toMatchObject({
      counted: { renewed: 2, failed: 5 },
      responses: [
        { renewed: 1, failed: [a, b] },
        { renewed: 1, failed: [] },
        { renewed: 0, failed: [b, a, b] },
      ],
    });
    expect(server.fake.heartbeatBatches).toBe(1);
    expect(noteRefusedHeartbeat).toHaveBeenCalledTimes(5);
  });

  test('serves only the messages with a malformed heartbeat or a second lease alone', async () => {
    await register();
    const batches = [[target], [{ ...target, lease_id: 999 }], [target, { name: 'UP', id: 'x' }], [target], [target]];
    const renewed = { renewed: 1, failed: [] };
    expect(await sendTogether(batches)).toMatchObject({
      counted: { renewed: 4, failed: 1 },
      responses: [
        renewed,
        { renewed: 0, failed: [{ error: 'lease_mismatch' }] },
        { renewed: 1, failed: [{ message: expect.stringContaining('instances[1]') }] },
        renewed,
        renewed,
      ],
    });
    expect(server.fake.heartbeatBatches).toBe(3);
  });

  test('renews the others of a batch with a malformed heartbeat', async () => {
    await register();
    const stream = openStream({});
    const answers = collect(stream);
    stream.write({ instances: [{ name: 'UP', id: 'x' }, target, {}] });
    stream.end();
    const error = 'validation_error';
    expect(await answers).toMatchObject([
      {
        renewed: 1,
        failed: [
          { name: 'UP', id: 'x', error },
          { name: '', id: '', error },
        ],
      },
    ]);
  });

  /** How many streams ended, by their codes. */
  const endings = async (): Promise<Record<string, number>> => {
    const counts = (await server.metrics.render()).matchAll(/\{method="HeartbeatStream",code="(\d+)"\} (\d+)/g);
    return Object.fromEntries([...counts].map(([, code, count]) => [grpcStatus[Number(code)], Number(count)]));
  };
  const untilEnded = (count: number) =>
    waitFor(
      async () => {
        const byCode = await endings();
        return Object.values(byCode).reduce((sum, some) => sum + some, 0) === count ? byCode : undefined;
      },
      { timeoutMs: 5_000, what: `${count} streams to have ended` },
    );
  test('is counted with the code that it ended with', async () => {
    const stream = openStream({});
    stream.end();
    expect(await collect(stream)).toEqual([]);
    expect(await untilEnded(1)).toEqual({ OK: 1 });
  });

  test('is let go when the connection of its client breaks, idle or in the middle of a batch', async () => {
    await register();
    const proxy = new PausableProxy(Number(server.address.split(':')[1]));
    const client = new RawClient(`127.0.0.1:${await proxy.listen()}`);
    const [idle, busy] = [openStream({}, client), openStream({}, client)];
    idle.write({ instances: [target] });
    await once(idle, 'data');
    const letGo = server.fake.hold();
    busy.write({ instances: [target] });
    await server.fake.held(1);
    await proxy.close();
    expect(await untilEnded(2)).toEqual({ CANCELLED: 2 });
    letGo();
    client.close();
    expect(await raw.call(`${registry}/Heartbeat`, target)).toHaveProperty('response');
  });

  test('is let go when its client cancels it, and gives back the place of its batch', async () => {
    await stop();
    await start({ budget: forOneBatch() });
    await register();
    const stream = openStream({});
    const letGo = server.fake.hold();
    stream.write({ instances: [target] });
    await server.fake.held(1);
    stream.cancel();
    letGo();
    // Node's client ends what it cancels: where the two arrive apart, the stream was ended.
    expect([{ CANCELLED: 1 }, { OK: 1 }]).toContainEqual(await untilEnded(1));
    expect(await raw.call(`${registry}/Heartbeat`, target)).toHaveProperty('response');
  });

  test('is let go when its own deadline passes, and counted as that', async () => {
    // Node's client has the same deadline and ends its stream then: which of the two is first would be luck.
    const session = http2.connect(`http://${server.address}`);
    const request = requestBeside(session, `${registry}/HeartbeatStream`, { 'grpc-timeout': '50m' });
    const [answer] = await once(request, 'response');
    expect(answer).toMatchObject({ 'grpc-status': String(grpcStatus.DEADLINE_EXCEEDED) });
    expect(await untilEnded(1)).toEqual({ DEADLINE_EXCEEDED: 1 });
    session.destroy();
  });

  test('holds no batch that it has answered while it waits for the next', async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    await register();
    const batches: WeakRef<readonly unknown[]>[] = [];
    // Not a spy, which would hold what it is called with.
    server.fake.heartbeats = async (inputs) => {
      batches.push(new WeakRef(inputs));
      return { renewed: inputs.length, failed: [] };
    };
    const stream = openStream({});
    for (let sent = 0; sent < 3; sent++) {
      stream.write({ instances: [target] });
      await once(stream, 'data');
    }
    await waitFor(
      () => {
        collect();
        return batches.every((batch) => batch.deref() === undefined) || undefined;
      },
      { timeoutMs: 5_000, what: 'the batches to be collected', everyMs: 20 },
    );
    expect(batches).toHaveLength(3);
    stream.end();
  });

  test('ends with UNAVAILABLE when the server stops, at once where it is idle and after its batch otherwise', async () => {
    await register();
    const [idle, busy] = [openStream({}), openStream({})];
    idle.write({ instances: [target] });
    await once(idle, 'data');
    const letGo = server.fake.hold();
    busy.write({ instances: [target] });
    await server.fake.held(1);
    const idleEnd = once(idle, 'error');
    const closed = server.close(60_000);
    expect((await idleEnd)[0]).toMatchObject({ code: grpcStatus.UNAVAILABLE });
    const answered = once(busy, 'data');
    const busyEnd = once(busy, 'error');
    letGo();
    expect((await answered)[0]).toMatchObject({ renewed: 1 });
    expect((await busyEnd)[0]).toMatchObject({ code: grpcStatus.UNAVAILABLE });
    raw.close();
    await closed;
    expect(await untilEnded(2)).toEqual({ UNAVAILABLE: 2 });
  });

  test('whose client reads no answers is not read either, and goes on when they are read', async () => {
    await register();
    const many = 800;
    const instances = Array.from({ length: 20 }, (_, position) => ({ name: 'billing', id: `nobody-${position}` }));
    const warnings: unknown[] = [];
    const warned = (warning: unknown) => warnings.push(warning);
    process.on('warning', warned);
    const stream = openStream({});
    // grpc-js takes in all there is until it is asked for something the first time.
    const first = once(stream, 'data');
    stream.write({ instances });
    await first;
    stream.pause();
    for (let sent = 1; sent < many; sent++) stream.write({ instances });
    stream.end();

    let before = 0;
    await waitFor(
      () => {
        const standsStill = server.fake.heartbeatBatches === before;
        before = server.fake.heartbeatBatches;
        return standsStill ? true : undefined;
      },
      { timeoutMs: 5_000, what: 'the server to stand still', everyMs: 100 },
    );
    expect(server.fake.heartbeatBatches).toBeLessThan(many / 2);
    expect(await collect(stream)).toHaveLength(many - 1);
    // The waiting leaves no listeners behind, of which Node would warn.
    process.off('warning', warned);
    expect(warnings).toEqual([]);
  });

  test('responds to a batch that is too long, and ends when it is much too long', async () => {
    const stream = openStream({});
    stream.write({ instances: [{ name: 'x'.repeat(1_100_000) }] });
    expect((await once(stream, 'data'))[0]).toMatchObject({ renewed: 0, error: { error: 'payload_too_large' } });
    stream.write({ instances: [{ name: 'x'.repeat(4_200_000) }] });
    expect((await once(stream, 'error'))[0]).toMatchObject({ code: grpcStatus.RESOURCE_EXHAUSTED });
  });

  test('needs the token, where there is one', async () => {
    await stop();
    await start({ authToken: 'a-long-secret' });
    for (const metadata of [{}, { authorization: 'Bearer wrong' }]) {
      const [error] = await once(openStream(metadata), 'error');
      expect(error).toMatchObject({ code: grpcStatus.UNAUTHENTICATED });
    }
    const stream = openStream({ authorization: 'Bearer a-long-secret' });
    stream.end();
    expect(await collect(stream)).toEqual([]);
    expect(await untilEnded(3)).toEqual({ UNAUTHENTICATED: 2, OK: 1 });
  });
});

type HeartbeatStream = ClientDuplexStream<object, Record<string, unknown>>;

function openStream(metadata: Readonly<Record<string, string>>, { client }: RawClient = raw): HeartbeatStream {
  const { path, requestSerialize, responseDeserialize } = definitionOf(`${registry}/HeartbeatStream`);
  const deadline = Date.now() + 60_000;
  return client
    .makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadataOf(metadata), { deadline })
    .on('error', () => {});
}

async function collect(stream: HeartbeatStream): Promise<unknown[]> {
  const answers: unknown[] = [];
  for await (const answer of stream) answers.push(answer);
  return answers;
}
