import { once } from 'node:events';
import {
  Client,
  compressionAlgorithms,
  credentials,
  status as grpcStatus,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { metadataOf } from '../grpc-calls.ts';
import { failure, type Message, servers, service, waitingCall } from './grpc-reference.ts';

const binary = Buffer.from([0, 255, 1, 254]);

describe.each(servers)('the server %s', (_whose, start) => {
  let client: Client;
  let address: string;
  beforeEach(async () => {
    const server = await start();
    address = `127.0.0.1:${server.port}`;
    client = new Client(address, credentials.createInsecure());
    return async () => {
      client.close();
      await server.close();
    };
  });

  const { unary, join, split, echo } = service;
  const call = (text: string, metadata = new Metadata(), deadline = Date.now() + 20_000) =>
    new Promise<{ text?: string | undefined; error?: ServiceError | null; trailer: Metadata }>((resolve) => {
      let result: { text?: string | undefined; error?: ServiceError | null } = {};
      const { path, requestSerialize, responseDeserialize } = unary;
      client
        .makeUnaryRequest(
          path,
          requestSerialize,
          responseDeserialize,
          { text },
          metadata,
          { deadline },
          (error, response) => {
            result = { error, text: response?.text };
          },
        )
        .on('status', ({ metadata }) => setImmediate(() => resolve({ ...result, trailer: metadata })));
    });

  test('responds to a call with one message, with metadata in both directions', async () => {
    const metadata = metadataOf({ given: 'a, b' });
    metadata.add('given-bin', binary);
    metadata.add('given-bin', Buffer.from('second'));
    const { text, trailer } = await call('hello', metadata);
    expect(text).toBe('hello');
    expect(trailer.getMap()).toMatchObject({ path: '/test.Service/Unary', seen: 'a, b' });
    expect(trailer.get('returned-bin')).toEqual([binary, Buffer.from('second')]);
  });

  test.each([0, 1, 20_000])('takes a message of %d numbers that is compressed with gzip', async (length) => {
    client.close();
    const options = { 'grpc.default_compression_algorithm': compressionAlgorithms.gzip };
    client = new Client(address, credentials.createInsecure(), options);
    const text = Array.from({ length }, (_, i) => i).join();
    expect((await call(text)).text).toBe(text);
  });

  test.each([0, 5, 70_000, 3_000_000])('transfers messages of %d bytes', async (length) => {
    const text = 'x'.repeat(length);
    expect((await call(text)).text).toBe(text);
  });

  test('sends the status of a handler that fails', async () => {
    const { error } = await call('fail');
    expect(error).toMatchObject({ code: failure.code, details: failure.details });
    expect(error?.metadata.get('why')).toEqual(['because']);
  });

  test('sends UNKNOWN for a handler that throws, and not its message', async () => {
    const { error } = await call('throw');
    expect(error).toMatchObject({ code: grpcStatus.UNKNOWN });
    expect(error?.details).not.toContain('secret');
  });

  test('notifies the handler when the deadline has passed', async () => {
    const cancelled = once(waitingCall, 'cancelled');
    const { error } = await call('wait', new Metadata(), Date.now() + 2_000);
    expect(error).toMatchObject({ code: grpcStatus.DEADLINE_EXCEEDED });
    await cancelled;
  });

  test('receives a stream of messages', async () => {
    const text = await new Promise<string | undefined>((resolve, reject) => {
      const stream = client.makeClientStreamRequest(
        join.path,
        join.requestSerialize,
        join.responseDeserialize,
        (error, response) => (error ? reject(error) : resolve(response?.text)),
      );
      for (let sent = 0; sent < 1_000; sent++) stream.write({ text: String(sent % 10) });
      stream.end();
    });
    expect(text).toBe('0123456789'.repeat(100));
  });

  test('sends a stream of messages, and its trailer', async () => {
    const text = 'abcdefghij'.repeat(100);
    const stream = client.makeServerStreamRequest(split.path, split.requestSerialize, split.responseDeserialize, {
      text,
    });
    const status = once(stream, 'status');
    const messages: Message[] = await stream.toArray();
    expect(messages.map((message) => message.text).join('')).toBe(text);
    expect((await status)[0].metadata.get('count')).toEqual(['1']);
  });

  test('ends a stream with the status of its error', async () => {
    const stream = client.makeServerStreamRequest(split.path, split.requestSerialize, split.responseDeserialize, {
      text: '',
    });
    const [error] = await once(stream.resume(), 'error');
    expect(error).toMatchObject({ code: failure.code, details: failure.details });
  });

  test('exchanges long streams in both directions at once', async () => {
    const stream = client.makeBidiStreamRequest(echo.path, echo.requestSerialize, echo.responseDeserialize);
    const text = 'x'.repeat(10_000);
    const received = stream.toArray();
    for (let sent = 0; sent < 500; sent++) {
      if (!stream.write({ text })) await once(stream, 'drain');
    }
    stream.end();
    const messages: Message[] = await received;
    expect(messages).toHaveLength(500);
    expect(messages.every((message) => message.text === text)).toBe(true);
  });

  test('responds with UNIMPLEMENTED for an unknown method', async () => {
    const error = await new Promise((resolve) => {
      client.makeUnaryRequest(
        '/test.Service/Other',
        unary.requestSerialize,
        unary.responseDeserialize,
        { text: '' },
        resolve,
      );
    });
    expect(error).toMatchObject({ code: grpcStatus.UNIMPLEMENTED });
  });
});
