import { expect, test } from 'vitest';
import { errorCode } from '../../../src/server/http2/errors.ts';
import { clientPreface, frameFlag, frameType } from '../../../src/server/http2/frames.ts';
import type { FieldLine } from '../../../src/server/http2/hpack/tables.ts';
import { settingId } from '../../../src/server/http2/settings.ts';
import { block, frame, numbers, opening, post, request, settings } from './frames.ts';
import { errorsIn, Peer } from './peer.ts';

const { endHeaders, endStream, padded, ack, priority } = frameFlag;
const { data, headers, rstStream, continuation, ping, goAway, windowUpdate, pushPromise } = frameType;
const { protocolError, frameSizeError, flowControlError, streamClosed, compressionError } = errorCode;
const field = (name: string, value: string) => ({ name, value });
const requestOf = (...fields: readonly FieldLine[]) => frame(headers, endHeaders | endStream, 1, block(...fields));

type Case = readonly [section: string, title: string, code: number, ...frames: Buffer[]];

const inOneList = ([section, title, code, ...frames]: Case) => [section, title, code, frames] as const;

const connectionErrors: readonly Case[] = [
  [
    '4.2',
    'a frame above SETTINGS_MAX_FRAME_SIZE',
    frameSizeError,
    request(1, false),
    frame(data, 0, 1, Buffer.alloc(16_385)),
  ],
  ['4.3', 'a field block that cannot be decoded', compressionError, frame(headers, endHeaders, 1, Buffer.from([0x80]))],
  ['5.1', 'DATA on an idle stream', protocolError, frame(data, 0, 1, 'a')],
  ['5.1', 'RST_STREAM on an idle stream', protocolError, frame(rstStream, 0, 1, numbers(0))],
  ['5.1', 'WINDOW_UPDATE on an idle stream', protocolError, frame(windowUpdate, 0, 1, numbers(1))],
  ['5.1.1', 'HEADERS on a stream with an even number', protocolError, request(2)],
  ['5.1.1', 'HEADERS on a lower stream than before', protocolError, request(5), request(3)],
  ['6.1', 'DATA without a stream', protocolError, frame(data, 0, 0, 'a')],
  [
    '6.1',
    'DATA with too much padding',
    protocolError,
    request(1, false),
    frame(data, padded, 1, Buffer.from([4, 0, 0, 0])),
  ],
  ['6.1', 'DATA without the length of its padding', frameSizeError, request(1, false), frame(data, padded, 1)],
  ['6.2', 'HEADERS without a stream', protocolError, request(0)],
  [
    '6.2',
    'HEADERS with too much padding',
    protocolError,
    frame(headers, endHeaders | padded, 1, Buffer.from([9, 0x82])),
  ],
  [
    '6.2',
    'HEADERS without the priority that it announces',
    frameSizeError,
    frame(headers, endHeaders | priority, 1, 'abc'),
  ],
  [
    '6.2',
    'another frame within a field block',
    protocolError,
    frame(headers, 0, 1, block(...post)),
    frame(ping, 0, 0, 'abcdefgh'),
  ],
  [
    '6.2',
    'another type of frame within a field block',
    protocolError,
    frame(headers, 0, 1, block(...post)),
    frame(0xbb, 0, 1),
  ],
  ['6.3', 'PRIORITY without a stream', protocolError, frame(frameType.priority, 0, 0, 'abcde')],
  ['6.3', 'PRIORITY of another length', frameSizeError, request(1, false), frame(frameType.priority, 0, 1, 'abcd')],
  ['6.4', 'RST_STREAM without a stream', protocolError, frame(rstStream, 0, 0, numbers(0))],
  ['6.4', 'RST_STREAM of another length', frameSizeError, request(1, false), frame(rstStream, 0, 1, 'abc')],
  ['6.5', 'SETTINGS with a stream', protocolError, frame(frameType.settings, 0, 1)],
  ['6.5', 'SETTINGS of another length', frameSizeError, frame(frameType.settings, 0, 0, 'abc')],
  [
    '6.5',
    'an acknowledgement of SETTINGS with values',
    frameSizeError,
    frame(frameType.settings, ack, 0, settings([1, 1])),
  ],
  [
    '6.5.2',
    'SETTINGS_ENABLE_PUSH above 1',
    protocolError,
    frame(frameType.settings, 0, 0, settings([settingId.enablePush, 2])),
  ],
  [
    '6.5.2',
    'SETTINGS_INITIAL_WINDOW_SIZE above 2^31-1',
    flowControlError,
    frame(frameType.settings, 0, 0, settings([settingId.initialWindowSize, 2 ** 31])),
  ],
  [
    '6.5.2',
    'SETTINGS_MAX_FRAME_SIZE below 16384',
    protocolError,
    frame(frameType.settings, 0, 0, settings([settingId.maxFrameSize, 16_383])),
  ],
  [
    '6.5.2',
    'SETTINGS_MAX_FRAME_SIZE above 2^24-1',
    protocolError,
    frame(frameType.settings, 0, 0, settings([settingId.maxFrameSize, 2 ** 24])),
  ],
  ['6.6', 'PUSH_PROMISE of a client', protocolError, request(1, false), frame(pushPromise, endHeaders, 1, numbers(2))],
  ['6.7', 'PING with a stream', protocolError, frame(ping, 0, 1, 'abcdefgh')],
  ['6.7', 'PING of another length', frameSizeError, frame(ping, 0, 0, 'abc')],
  ['6.8', 'GOAWAY with a stream', protocolError, frame(goAway, 0, 1, numbers(0, 0))],
  ['6.8', 'GOAWAY of another length', frameSizeError, frame(goAway, 0, 0, numbers(0))],
  ['6.9', 'WINDOW_UPDATE of another length', frameSizeError, frame(windowUpdate, 0, 0, 'abc')],
  ['6.9', 'WINDOW_UPDATE of 0 for the connection', protocolError, frame(windowUpdate, 0, 0, numbers(0))],
  [
    '6.9.1',
    'a window of the connection above 2^31-1',
    flowControlError,
    frame(windowUpdate, 0, 0, numbers(2 ** 31 - 1)),
  ],
  [
    '6.9.2',
    'a window of a stream above 2^31-1 by SETTINGS',
    flowControlError,
    request(1, false),
    frame(windowUpdate, 0, 1, numbers(2 ** 31 - 1 - 65_535)),
    frame(frameType.settings, 0, 0, settings([settingId.initialWindowSize, 65_536])),
  ],
  [
    '6.10',
    'CONTINUATION without a stream',
    protocolError,
    frame(headers, 0, 1, block(...post)),
    frame(continuation, endHeaders, 0),
  ],
  ['6.10', 'CONTINUATION without HEADERS', protocolError, frame(continuation, endHeaders, 1, block(...post))],
  ['6.10', 'CONTINUATION after a complete block', protocolError, request(1, false), frame(continuation, endHeaders, 1)],
  [
    '6.10',
    'CONTINUATION of another stream',
    protocolError,
    frame(headers, 0, 1, block(...post)),
    frame(continuation, endHeaders, 3),
  ],
];

test.each(connectionErrors.map(inOneList))('section %s: %s is a connection error', (_section, _title, code, frames) => {
  const peer = Peer.open();
  expect(errorsIn(peer.send(...frames))).toMatchObject({ connection: code });
  expect(peer.connection.isOver).toBe(true);
  for (const { events } of peer.requests) expect(events.at(-1)).toBe('close');
  expect(peer.send(request(11))).toEqual([]);
});

test.each([
  ['another protocol', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
  ['another protocol in one byte', Buffer.from('G')],
  ['another first frame than SETTINGS', Buffer.concat([clientPreface, frame(ping, 0, 0, 'abcdefgh')])],
  ['an acknowledgement as the first frame', Buffer.concat([clientPreface, frame(frameType.settings, ack, 0)])],
])('section 3.4: %s is a connection error', (_title, bytes) => {
  expect(errorsIn(new Peer().send(bytes))).toEqual({ connection: protocolError });
});

const streamErrors: readonly Case[] = [
  ['5.1', 'DATA after the end', streamClosed, request(1), frame(data, 0, 1, 'a')],
  ['5.1', 'HEADERS after the end', streamClosed, request(1), request(1)],
  ['6.9', 'WINDOW_UPDATE of 0', protocolError, request(1), frame(windowUpdate, 0, 1, numbers(0))],
  ['6.9.1', 'a window above 2^31-1', flowControlError, request(1), frame(windowUpdate, 0, 1, numbers(2 ** 31 - 1))],
  [
    '6.9.1',
    'DATA beyond the window',
    flowControlError,
    request(1, false),
    ...Array(5).fill(frame(data, 0, 1, Buffer.alloc(16_000))),
  ],
  [
    '8.1',
    'trailers that do not end the request',
    protocolError,
    request(1, false),
    frame(headers, endHeaders, 1, block(field('a', 'b'))),
  ],
  ['8.1', 'a pseudo-header field in trailers', protocolError, request(1, false), requestOf(field(':path', '/'))],
  [
    '8.1.1',
    'more content than announced',
    protocolError,
    request(1, false, field('content-length', '1')),
    frame(data, 0, 1, 'ab'),
  ],
  [
    '8.1.1',
    'less content than announced',
    protocolError,
    request(1, false, field('content-length', '3')),
    frame(data, endStream, 1, 'ab'),
  ],
  ['8.1.1', 'no content where some is announced', protocolError, request(1, true, field('content-length', '3'))],
  ['8.2', 'a field name in upper case', protocolError, requestOf(...post, field('A', 'b'))],
  ['8.2.1', 'a field name with a space', protocolError, requestOf(...post, field('a b', 'c'))],
  ['8.2.1', 'a field name with a colon', protocolError, requestOf(...post, field('a:b', 'c'))],
  ['8.2.1', 'an empty field name', protocolError, requestOf(...post, field('', 'c'))],
  ['8.2.1', 'a value with a line feed', protocolError, requestOf(...post, field('a', 'b\nc'))],
  ['8.2.1', 'a value with a carriage return', protocolError, requestOf(...post, field('a', 'b\rc'))],
  ['8.2.1', 'a value that begins with a tab', protocolError, requestOf(...post, field('a', '\tb'))],
  ['8.2.1', 'a value with NUL', protocolError, requestOf(...post, field('a', 'b\0'))],
  ['8.2.1', 'a value that ends with a tab', protocolError, requestOf(...post, field('a', 'b\t'))],
  [
    '8.2.2',
    'a field of HTTP/1.1 connections',
    protocolError,
    requestOf(...post, field('transfer-encoding', 'chunked')),
  ],
  ['8.2.2', 'another TE than trailers', protocolError, requestOf(...post, field('te', 'gzip'))],
  ['8.3', 'an unknown pseudo-header field', protocolError, requestOf(...post, field(':status', '200'))],
  ['8.3', 'a pseudo-header field after others', protocolError, requestOf(field('a', 'b'), ...post)],
  ['8.3', 'a pseudo-header field twice', protocolError, requestOf(...post, field(':path', '/a'))],
  ['8.3', 'a pseudo-header field twice, first empty', protocolError, requestOf(field(':path', ''), ...post)],
  ['8.3.1', 'a request without :method', protocolError, requestOf(...post.slice(1))],
  ['8.3.1', 'a request without :scheme', protocolError, requestOf(...post.filter(({ name }) => name !== ':scheme'))],
  ['8.3.1', 'a request without :path', protocolError, requestOf(...post.slice(0, 2))],
  ['8.3.1', 'a request with an empty :path', protocolError, requestOf(...post.slice(0, 2), field(':path', ''))],
  ['8.5', 'CONNECT', protocolError, requestOf(field(':method', 'CONNECT'), field(':authority', 'a:1'))],
];

test.each(streamErrors.map(inOneList))('section %s: %s is a stream error', (_section, _title, code, frames) => {
  const peer = Peer.open();
  expect(errorsIn(peer.send(...frames))).toEqual({ stream: code });
  for (const { events } of peer.requests) expect(events.at(-1)).toBe('close');
  const others = peer.requests.length;
  // The connection goes on.
  expect(errorsIn(peer.send(request(11)))).toEqual({});
  expect(peer.requests).toHaveLength(others + 1);
});

const allowed: readonly Case[] = [
  [
    '5.1',
    'WINDOW_UPDATE and RST_STREAM on a closed stream',
    errorCode.noError,
    request(1),
    frame(rstStream, 0, 1, numbers(8)),
    frame(windowUpdate, 0, 1, numbers(1)),
    frame(rstStream, 0, 1, numbers(8)),
  ],
  ['5.1', 'PRIORITY on an idle stream', errorCode.noError, frame(frameType.priority, 0, 9, 'abcde')],
  ['5.5', 'an unknown frame', errorCode.noError, frame(0xbb, 0xff, 3, 'anything')],
  [
    '6.2',
    'padding and priority in HEADERS',
    errorCode.noError,
    frame(
      headers,
      endHeaders | endStream | padded | priority,
      1,
      Buffer.concat([Buffer.from([2]), Buffer.alloc(5), block(...post), Buffer.alloc(2)]),
    ),
  ],
  ['6.5.2', 'an unknown setting', errorCode.noError, frame(frameType.settings, 0, 0, settings([0x99, 5]))],
  [
    '6.10',
    'a field block in parts, one of them empty',
    errorCode.noError,
    frame(headers, endStream, 1, block(...post).subarray(0, 3)),
    frame(continuation, 0, 1),
    frame(continuation, endHeaders, 1, block(...post).subarray(3)),
  ],
  ['8.1', 'trailers', errorCode.noError, request(1, false), frame(data, 0, 1, 'a'), requestOf(field('a', 'b'))],
];

test.each(allowed.map(inOneList))('section %s: %s is no error', (_section, _title, _code, frames) => {
  const peer = Peer.open();
  expect(errorsIn(peer.send(...frames))).toEqual({});
  expect(errorsIn(peer.send(request(11)))).toEqual({});
  expect(peer.last.events).toEqual(['end']);
});

test('parses frames that arrive one byte at a time', () => {
  const bytes = Buffer.concat([opening, request(1, false), frame(data, endStream, 1, 'abc'), request(3)]);
  const peer = new Peer();
  for (const byte of bytes) peer.connection.receive(Buffer.from([byte]));
  expect(peer.requests.map(({ events }) => events)).toEqual([['data', 'end'], ['end']]);
});
