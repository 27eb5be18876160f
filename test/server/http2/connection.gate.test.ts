import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { errorCode } from '../../../src/server/http2/errors.ts';
import { frameFlag, frameType } from '../../../src/server/http2/frames.ts';
import { HpackDecoder } from '../../../src/server/http2/hpack/decoder.ts';
import { settingId } from '../../../src/server/http2/settings.ts';
import { block, frame, numbers, post, request, type SentFrame, settings } from './frames.ts';
import { errorsIn, Peer, responseHead } from './peer.ts';

const { endHeaders, endStream, ack } = frameFlag;
const { data, headers, rstStream, continuation, ping, goAway, windowUpdate } = frameType;
const grow = (streamId: number, bytes: number) => frame(windowUpdate, 0, streamId, numbers(bytes));
const initialWindow = (bytes: number) =>
  frame(frameType.settings, 0, 0, settings([settingId.initialWindowSize, bytes]));
const ofType = (frames: readonly SentFrame[], type: number) => frames.filter((each) => each.type === type);
const contentIn = (frames: readonly SentFrame[], streamId?: number) =>
  ofType(frames, data)
    .filter((each) => streamId === undefined || each.streamId === streamId)
    .reduce((sum, { payload }) => sum + payload.length, 0);

describe('the response', () => {
  test('is sent as far as the windows of the stream and of the connection allow', () => {
    const peer = Peer.open();
    peer.send(initialWindow(10), request(1));
    const { stream, events } = peer.last;
    stream.respond(responseHead);
    stream.write(Buffer.alloc(100_000));
    stream.end([{ name: 'a', value: 'b' }]);
    expect(contentIn(peer.read())).toBe(10);
    expect(contentIn(peer.send(grow(1, 20)))).toBe(20);
    // 65,535 for the whole connection.
    expect(contentIn(peer.send(initialWindow(1_000_000)))).toBe(65_535 - 30);
    expect(events).toEqual(['end']);
    const rest = peer.send(grow(0, 1_000_000));
    expect(contentIn(rest)).toBe(100_000 - 65_535);
    expect(rest.at(-1)).toMatchObject({ type: headers, flags: endHeaders | endStream, streamId: 1 });
    expect(events).toEqual(['end', 'close']);
  });

  test('uses a larger window only after SETTINGS were acknowledged', () => {
    const peer = Peer.open();
    peer.send(initialWindow(10), request(1));
    peer.last.stream.respond(responseHead);
    peer.last.stream.write(Buffer.alloc(20));
    peer.read();
    expect(peer.send(initialWindow(20)).map(({ type }) => type)).toEqual([frameType.settings, data]);
  });

  test('waits while SETTINGS make its window negative', () => {
    const peer = Peer.open();
    peer.send(request(1));
    const { stream } = peer.last;
    stream.respond(responseHead);
    stream.write(Buffer.alloc(100));
    expect(contentIn(peer.read())).toBe(100);
    peer.send(initialWindow(50));
    stream.write(Buffer.alloc(100));
    expect(contentIn(peer.send(grow(1, 50)))).toBe(0);
    expect(contentIn(peer.send(grow(1, 1)))).toBe(1);
  });

  test('may have an empty part while its window is negative', () => {
    const peer = Peer.open();
    peer.send(request(1));
    const { stream } = peer.last;
    stream.respond(responseHead);
    stream.write(Buffer.alloc(100));
    peer.send(initialWindow(50));
    stream.write(Buffer.alloc(0));
    stream.end();
    expect(peer.read()).toMatchObject([{ type: data, flags: endStream, payload: Buffer.alloc(0) }]);
  });

  test('stops when SETTINGS make its window smaller while it waits for the socket', () => {
    const peer = Peer.open();
    peer.send(initialWindow(1_000_000), grow(0, 1_000_000), request(1));
    const { stream } = peer.last;
    stream.respond(responseHead);
    stream.write(Buffer.alloc(500_000));
    peer.connection.receive(initialWindow(10));
    const sent = contentIn(peer.read());
    expect(sent).toBeLessThan(100_000);
    expect(contentIn(peer.send(grow(1, sent)))).toBe(10);
  });

  test('of a long stream leaves turns to others', () => {
    const peer = Peer.open();
    peer.send(initialWindow(10_000_000), grow(0, 10_000_000), request(1), request(3));
    for (const { stream } of peer.requests) {
      stream.respond(responseHead);
      stream.write(Buffer.alloc(1_000_000));
    }
    const first = peer.connection.takeOutput();
    expect(first?.length).toBeLessThan(100_000);
    const order = ofType(peer.read(), data).map(({ streamId }) => streamId);
    expect(order.slice(2, 10)).toEqual([3, 1, 3, 1, 3, 1, 3, 1]);
  });

  test('costs nothing while it waits for the window of the connection and others are sent', () => {
    const peer = Peer.open({ maxConcurrentStreams: 1_000 });
    for (let streamId = 1; streamId < 2_000; streamId += 2) {
      peer.send(request(streamId));
      peer.last.stream.respond(responseHead);
      peer.last.stream.write(Buffer.alloc(1_000));
    }
    let looks = 0;
    Object.defineProperty(peer.last.stream, 'head', {
      get() {
        looks++;
        return null;
      },
    });
    for (let sent = 0; sent < 1_000; sent++) expect(contentIn(peer.send(grow(0, 100)))).toBe(100);
    expect(looks).toBeLessThan(20);
  });

  test('names the smallest size of the HPACK table that SETTINGS had since the last response', () => {
    const peer = Peer.open();
    const sizes = settings([settingId.headerTableSize, 0], [settingId.headerTableSize, 4_096]);
    peer.send(request(1), frame(frameType.settings, 0, 0, sizes));
    peer.last.stream.respond(responseHead, true);
    expect(peer.read()[0]?.payload.subarray(0, 4)).toEqual(Buffer.from([0x20, 0x3f, 0xe1, 0x1f]));
  });

  test('has its fields in CONTINUATION frames when they are long', () => {
    const peer = Peer.open();
    peer.send(request(1));
    const fields = [...responseHead, { name: 'a', value: 'x'.repeat(40_000) }];
    peer.last.stream.respond(fields, true);
    const frames = peer.read();
    expect(frames.map(({ type, flags }) => [type, flags])).toEqual([
      [headers, endStream],
      [continuation, 0],
      [continuation, endHeaders],
    ]);
    expect(new HpackDecoder().decode(Buffer.concat(frames.map(({ payload }) => payload)))).toEqual(fields);
  });

  test('ends a request that is not complete', () => {
    const peer = Peer.open();
    peer.send(request(1, false));
    peer.last.stream.respond(responseHead, true);
    expect(peer.read().map(({ type }) => type)).toEqual([headers, rstStream]);
    // The client did not know yet.
    expect(errorsIn(peer.send(frame(data, endStream, 1, 'abc'), request(3)))).toEqual({});
  });

  test('ends any number of incomplete requests, and ignores what the client sent before it knew', () => {
    const peer = Peer.open({ maxConcurrentStreams: 4_000 });
    const streamIds = Array.from({ length: 4_000 }, (_, position) => 2 * position + 1);
    for (const streamId of streamIds) {
      peer.send(request(streamId, false));
      peer.last.stream.respond(responseHead, true);
    }
    peer.read();
    const rest = (id: number) => [frame(data, 0, id, 'abc'), frame(headers, endHeaders | endStream, id)];
    expect(errorsIn(peer.send(...streamIds.flatMap(rest)))).toEqual({});
  });

  test('without trailers ends with an empty frame', () => {
    const peer = Peer.open();
    peer.send(request(1));
    peer.last.stream.respond(responseHead);
    peer.last.stream.end();
    expect(peer.read().at(-1)).toMatchObject({ type: data, flags: endStream });
    expect(peer.last.events).toEqual(['end', 'close']);
  });
});

describe('the request', () => {
  test('may continue when its content was consumed', () => {
    const peer = Peer.open({ streamWindowBytes: 10_000 });
    const part = frame(data, 0, 1, Buffer.alloc(5_000));
    expect(ofType(peer.send(request(1, false), part, part), windowUpdate)).toEqual([]);
    peer.last.stream.consume(10_000);
    expect(ofType(peer.read(), windowUpdate)).toMatchObject([{ streamId: 1, payload: numbers(10_000) }]);
    expect(errorsIn(peer.send(part))).toEqual({});
  });

  test('does not stop others while its content is not consumed', () => {
    const peer = Peer.open({ connectionWindowBytes: 100_000 });
    let window = 100_000;
    for (let streamId = 1; streamId < 200; streamId += 2) {
      const frames = peer.send(request(streamId, false), frame(data, 0, streamId, Buffer.alloc(10_000)));
      window -= 10_000;
      for (const { payload } of ofType(frames, windowUpdate)) window += payload.readUInt32BE();
      expect(window).toBeGreaterThanOrEqual(10_000);
    }
  });

  test('gives back its part of the window of the connection when it is reset', () => {
    const peer = Peer.open({ connectionWindowBytes: 100_000 });
    for (let streamId = 1; streamId < 200; streamId += 2) {
      const frames = peer.send(
        request(streamId, false),
        frame(data, 0, streamId, Buffer.alloc(10_000)),
        frame(rstStream, 0, streamId, numbers(errorCode.cancel)),
      );
      expect(errorsIn(frames)).toEqual({});
    }
  });

  test('is refused when too many are open, and the client may repeat it', () => {
    const peer = Peer.open({ maxConcurrentStreams: 2 });
    expect(errorsIn(peer.send(request(1), request(3), request(5)))).toEqual({ stream: errorCode.refusedStream });
    expect(peer.requests).toHaveLength(2);
  });

  test.each([2_000, 200_000])('is refused with status 431 when its fields are too long: %i bytes', (bytes) => {
    const peer = Peer.open({ maxHeadBytes: 1_000 });
    const response = peer.send(request(1, true, { name: 'a', value: 'x'.repeat(bytes) }));
    expect(new HpackDecoder().decode(response[0]?.payload ?? Buffer.alloc(0))).toEqual([
      { name: ':status', value: '431' },
    ]);
    expect(peer.requests).toEqual([]);
    peer.send(request(3));
    expect(peer.requests).toHaveLength(1);
  });
});

describe('GOAWAY', () => {
  test('lets requests end that have begun, and takes no others', () => {
    const peer = Peer.open();
    peer.send(request(1), request(3));
    peer.connection.shutDown();
    expect(peer.read()).toMatchObject([{ type: goAway, payload: numbers(3, errorCode.noError) }]);
    expect(errorsIn(peer.send(request(5, false), frame(data, endStream, 5, 'abc')))).toEqual({});
    expect(peer.requests).toHaveLength(2);
    for (const { stream } of peer.requests) {
      expect(peer.connection.isOver).toBe(false);
      stream.respond(responseHead, true);
    }
    expect(peer.connection.isOver).toBe(true);
  });
});

test('PING is answered with the same bytes', () => {
  expect(Peer.open().send(frame(ping, 0, 0, 'abcdefgh'))).toMatchObject([
    { type: ping, flags: ack, payload: Buffer.from('abcdefgh') },
  ]);
});

describe('nothing is sent that was in the memory before', () => {
  const secret = 0xaa;
  function openWithUsedMemory(): Peer {
    const allocate = vi.spyOn(Buffer, 'allocUnsafe').mockImplementation((size) => Buffer.alloc(size, secret));
    onTestFinished(() => allocate.mockRestore());
    return Peer.open();
  }

  test('in PING', () => {
    const peer = openWithUsedMemory();
    peer.connection.ping();
    expect(peer.read()).toMatchObject([{ type: ping, payload: Buffer.alloc(8) }]);
  });

  test('in fields that fit into the buffer only without the header of CONTINUATION', () => {
    const peer = openWithUsedMemory();
    peer.send(request(1));
    const fields = [{ name: 'a', value: 'x'.repeat(32 * 1024 - 20) }];
    peer.last.stream.respond(fields, true);
    const sent = Buffer.concat(peer.read().map(({ payload }) => payload));
    expect(sent.includes(secret)).toBe(false);
    expect(new HpackDecoder().decode(sent)).toEqual(fields);
  });
});

describe('a flood', () => {
  const many = (bytes: Buffer) => Buffer.concat(Array(1_000).fill(bytes));
  const begun = frame(headers, 0, 1, block(...post));
  let streamId = 1;
  const cases: readonly (readonly [title: string, first: Buffer, next: () => Buffer])[] = [
    ['PING', Buffer.alloc(0), () => many(frame(ping, 0, 0, 'abcdefgh'))],
    ['SETTINGS', Buffer.alloc(0), () => many(frame(frameType.settings, 0, 0))],
    ['acknowledgements of SETTINGS', Buffer.alloc(0), () => many(frame(frameType.settings, ack, 0))],
    ['PRIORITY', Buffer.alloc(0), () => many(frame(frameType.priority, 0, 1, 'abcde'))],
    ['unknown frames', Buffer.alloc(0), () => many(frame(0xbb, 0, 0))],
    ['empty DATA', request(1, false), () => many(frame(data, 0, 1))],
    ['DATA that is only padding', request(1, false), () => many(frame(data, frameFlag.padded, 1, '\0'))],
    ['GOAWAY', Buffer.alloc(0), () => many(frame(goAway, 0, 0, numbers(0, 0)))],
    ['HEADERS for a stream that was reset', frame(headers, endHeaders, 1), () => many(frame(headers, endHeaders, 1))],
    ['empty CONTINUATION', begun, () => many(frame(continuation, 0, 1))],
    ['CONTINUATION', begun, () => frame(continuation, 0, 1, Buffer.alloc(16_000))],
    [
      'cancelled requests',
      Buffer.alloc(0),
      () => {
        streamId += 2;
        return Buffer.concat([request(streamId), frame(rstStream, 0, streamId, numbers(errorCode.cancel))]);
      },
    ],
    [
      'requests that the server must reset',
      Buffer.alloc(0),
      () => {
        streamId += 2;
        return Buffer.concat([request(streamId), grow(streamId, 0)]);
      },
    ],
  ];
  test.each(cases)('of %s ends the connection', (_title, first, next) => {
    const peer = Peer.open();
    let frames = peer.send(first);
    for (let sent = 0; sent < 10_000 && !peer.connection.isOver; sent++) frames = peer.send(next());
    expect(errorsIn(frames)).toEqual({ connection: errorCode.enhanceYourCalm });
  });

  test.each([0, 1])('of tiny windows for a response ends the connection: stream %i', (streamId) => {
    const peer = Peer.open();
    peer.send(request(1), streamId === 0 ? grow(1, 1_000_000) : initialWindow(0));
    peer.last.stream.respond(responseHead);
    peer.last.stream.write(Buffer.alloc(100_000));
    let frames = peer.read();
    for (let sent = 0; sent < 100 && !peer.connection.isOver; sent++) frames = peer.send(many(grow(streamId, 1)));
    expect(errorsIn(frames)).toEqual({ connection: errorCode.enhanceYourCalm });
  });

  test('is not what clients send to measure the connection: a PING and a tiny WINDOW_UPDATE with each call', () => {
    let nowMs = 0;
    const peer = Peer.open({ nowMs: () => nowMs });
    for (let streamId = 1; streamId < 100_000; streamId += 2) {
      nowMs += 0.1;
      const errors = errorsIn(peer.send(request(streamId), frame(ping, 0, 0, 'abcdefgh'), grow(0, 7)));
      // A call of `expect` costs more than the request.
      if (Object.keys(errors).length > 0) expect(errors).toEqual({});
      peer.last.stream.respond(responseHead);
      peer.last.stream.write(Buffer.alloc(7));
      peer.last.stream.end();
      peer.read();
    }
  });

  test('is what many frames are only within a short time', () => {
    let nowMs = 0;
    const peer = Peer.open({ nowMs: () => nowMs });
    for (let sent = 0; sent < 50; sent++) {
      nowMs += 1_000;
      expect(errorsIn(peer.send(many(frame(ping, 0, 0, 'abcdefgh'))))).toEqual({});
    }
  });

  test('whose responses are not read takes little memory', () => {
    let nowMs = 0;
    const peer = Peer.open({ nowMs: () => nowMs });
    for (let sent = 0; sent < 1_000 && !peer.connection.isOver; sent++) {
      nowMs += 1_000;
      peer.connection.receive(many(frame(ping, 0, 0, 'abcdefgh')));
    }
    expect(peer.connection.isOver).toBe(true);
    expect(peer.connection.takeOutput()?.length).toBeLessThan(400_000);
  });
});

test('responses that are not read wait in their streams, which are limited', () => {
  const peer = Peer.open({ maxConcurrentStreams: 10 });
  peer.send(initialWindow(1_000_000), grow(0, 100_000_000));
  for (let streamId = 1; streamId < 400; streamId += 2) {
    peer.connection.receive(request(streamId));
    const { stream } = peer.last;
    if (stream.isClosed || stream.head) continue;
    stream.respond(responseHead);
    stream.write(Buffer.alloc(20_000));
    stream.end();
  }
  expect(peer.requests.length).toBeLessThan(20);
  expect(peer.connection.takeOutput()?.length).toBeLessThan(100_000);
});
