import { gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { MessageReader, withPrefix } from '../../../../../src/server/api/grpc/protocol/message-reader.ts';

const texts = ['', 'a', 'hello', 'x'.repeat(1_000), '', 'end'];
const all = Buffer.concat(texts.map((text) => withPrefix(Buffer.from(text))));

/** @returns the messages that are complete after this part */
function read(reader: MessageReader, part: Buffer): string[] {
  const messages: string[] = [];
  reader.add(part);
  for (let message = reader.next(); message; message = reader.next()) messages.push(String(message));
  reader.keep();
  return messages;
}

test('messages are the same in parts of any size', () => {
  for (const size of [1, 2, 3, 5, 6, 7, 100, 999, 1_005, 1_010, all.length]) {
    const reader = new MessageReader(() => {});
    const messages: string[] = [];
    for (let at = 0; at < all.length; at += size) {
      // As from a socket, whose buffer is used again.
      const part = Buffer.from(all.subarray(at, at + size));
      messages.push(...read(reader, part));
      part.fill(0xff);
    }
    expect(messages).toEqual(texts);
    expect(reader.waitingBytes).toBe(0);
  }
});

test('messages that are not taken at once stay as they are', () => {
  const reader = new MessageReader(() => {});
  const part = Buffer.from(all);
  reader.add(part);
  expect(String(reader.next())).toBe('');
  reader.keep();
  part.fill(0xff);
  expect(reader.waitingBytes).toBe(all.length - 5);
  expect(read(reader, withPrefix(Buffer.from('last')))).toEqual([...texts.slice(1), 'last']);
});

test('a long message in tiny parts takes few buffers', () => {
  const reader = new MessageReader(() => {});
  const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow');
  const message = 'x'.repeat(100_000);
  const bytes = withPrefix(Buffer.from(message));
  const messages: string[] = [];
  for (let at = 0; at < bytes.length; at++) messages.push(...read(reader, bytes.subarray(at, at + 1)));
  expect(messages).toEqual([message]);
  expect(allocate.mock.calls.length).toBeLessThan(20);
  expect(allocate.mock.calls.at(-1)?.[0]).toBeLessThan(2.1 * bytes.length);
  allocate.mockRestore();
});

test('the first byte of a message does not keep the buffer of a long message before it', () => {
  const reader = new MessageReader(() => {});
  const bytes = Buffer.concat([withPrefix(Buffer.alloc(100_000)), withPrefix(Buffer.from('next'))]);
  read(reader, bytes.subarray(0, 60_000));
  expect(read(reader, bytes.subarray(60_000, 100_006))).toHaveLength(1);
  reader.add(bytes.subarray(100_006));
  const next = reader.next();
  expect(String(next)).toBe('next');
  expect(next?.buffer.byteLength).toBeLessThan(100);
});

const short = gzipSync('a message');
const understated = Buffer.concat([gzipSync(Buffer.alloc(1_000_000)).subarray(0, -4), short.subarray(-4)]);

test.each([
  ['is longer than the limit', 'gzip', gzipSync(Buffer.alloc(100_000)), status.OUT_OF_RANGE],
  ['is compressed too well', 'gzip', gzipSync(Buffer.alloc(50_000)), status.RESOURCE_EXHAUSTED],
  ['is longer than it says', 'gzip', understated, status.INTERNAL],
  ['has a second part with the length at its end', 'gzip', Buffer.concat([short, short]), status.INTERNAL],
  ['is empty', 'gzip', Buffer.alloc(0), status.INTERNAL],
  ['has another compression', 'snappy', short, status.UNIMPLEMENTED],
  ['has no grpc-encoding', undefined, short, status.INTERNAL],
])('a compressed message is rejected if it %s', (_, encoding, message, code) => {
  const reader = new MessageReader((length) => {
    if (length > 60_000) throw { code: status.OUT_OF_RANGE };
  }, encoding);
  reader.add(withPrefix(message).fill(1, 0, 1));
  expect(() => reader.next()).toThrow(expect.objectContaining({ code }));
});

test('a long compressed message is rejected before any work, even if it has no content', () => {
  const reader = new MessageReader(() => {}, 'gzip');
  const message = Buffer.concat(Array(60_000).fill(gzipSync('')));
  reader.add(withPrefix(message).fill(1, 0, 1));
  expect(() => reader.next()).toThrow(expect.objectContaining({ code: status.RESOURCE_EXHAUSTED }));
});
