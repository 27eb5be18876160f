import { once } from 'node:events';
import http2, { type ClientHttp2Session } from 'node:http2';
import { beforeEach, expect, test } from 'vitest';
import type { FieldLine } from '../../../src/server/http2/hpack/tables.ts';
import { seededRandom } from '../../consensus/raft/harness/random.ts';
import { responseHead } from './peer.ts';
import { listen } from './socket-server.ts';

/** Responds with the fields and the content of the request, and with the fields again as trailers. */
const startEcho = () =>
  listen((stream, { fields }) => {
    stream.respond([...responseHead, ...fields]);
    return {
      onData(bytes) {
        stream.write(Buffer.from(bytes));
        stream.consume(bytes.length);
      },
      onEnd: () => stream.end(fields),
      onDrain() {},
      onClose() {},
    };
  });

let server: Awaited<ReturnType<typeof listen>>;
let session: ClientHttp2Session;
beforeEach(async () => {
  server = await startEcho();
  session = http2.connect(server.url);
  return async () => {
    session.destroy();
    server.close();
  };
});

async function echo(fields: readonly FieldLine[], content: Buffer) {
  const stream = session.request({
    ':method': 'POST',
    ...Object.fromEntries(fields.map(({ name, value }) => [name, value])),
  });
  const head = once(stream, 'response');
  const trailers = once(stream, 'trailers');
  stream.end(content);
  const received = Buffer.concat(await stream.toArray());
  const only = ([received = {}]: Record<string, unknown>[]) =>
    fields.map(({ name }) => ({ name, value: received[name] }));
  return { received, head: only(await head), trailers: only(await trailers) };
}

test('random fields are the same for Node’s HTTP/2 client, in both directions', async () => {
  const random = seededRandom(1);
  const text = (length: number, first: number, last: number) =>
    Array.from({ length }, () => String.fromCharCode(first + random(last - first + 1))).join('');
  const pick = <T>(items: readonly T[]) => items[random(items.length)] as T;
  const known = ['x-a', 'x-b', 'user-agent', 'accept', 'via', 'etag'];
  const values = Array.from({ length: 20 }, () => text(1 + random(60), 0x21, 0x7e));
  for (let round = 0; round < 100; round++) {
    const names = new Set(Array.from({ length: random(10) }, () => pick([...known, text(3, 97, 122)])));
    // Repeated values are in the table of the other side, new ones and very long ones are not.
    const fields = [...names].map((name) => ({
      name,
      value: pick([...values, text(1 + random(200), 0x21, 0x7e), text(5_000, 48, 57)]),
    }));
    expect(await echo(fields, Buffer.alloc(1))).toMatchObject({ head: fields, trailers: fields });
  }
});

test('content of any length arrives in both directions', async () => {
  for (const length of [0, 1, 16_384, 16_385, 65_535, 65_536, 3_000_000]) {
    const content = Buffer.alloc(length, 'abcdefg');
    expect((await echo([], content)).received.equals(content)).toBe(true);
  }
});
