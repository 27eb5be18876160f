import { once } from 'node:events';
import http2, { type IncomingHttpHeaders } from 'node:http2';
import { status } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withPrefix } from '../../../../src/server/api/grpc/protocol/message-reader.ts';
import { startGrpc } from '../servers.ts';
import { definitionOf, requestBeside } from './grpc-calls.ts';

const list = 'manifest.v1.Registry/ListServices';
const message = withPrefix(definitionOf(list).requestSerialize({ limit: 1 }));

/** @returns makes a call, and returns the header section of its response */
async function start() {
  const server = await startGrpc();
  const session = http2.connect(`http://${server.address}`);
  onTestFinished(async () => {
    session.destroy();
    return server.close();
  });
  return async (path: string, fields: Record<string, string>, content: Buffer): Promise<IncomingHttpHeaders> =>
    (await once(requestBeside(session, path, fields).end(content), 'response'))[0];
}

test.each([
  ['its only message', message.subarray(0, -1)],
  ['a second message', Buffer.concat([message, message.subarray(0, -1)])],
])('a request that ends within %s is rejected', async (_, content) => {
  const call = await start();
  expect(await call(list, {}, content)).toHaveProperty('grpc-status', String(status.INTERNAL));
});

test.each([
  [{ ':method': 'PUT' }, 405],
  [{ 'content-type': 'application/grpc-web' }, 415],
  [{ 'content-type': 'application/grpc+proto' }, 200],
  [{ 'content-type': 'application/grpc;charset=utf-8' }, 200],
])('a request with %o has the HTTP status %i', async (fields, expected) => {
  const call = await start();
  expect(await call(list, fields, message)).toHaveProperty(':status', expected);
});

test('reflection is unavailable while its files cannot be read', async () => {
  const call = await start();
  const reflect = () => call('grpc.reflection.v1.ServerReflection/ServerReflectionInfo', {}, Buffer.alloc(0));
  const load = vi.spyOn(protobuf.Root.prototype, 'loadSync').mockImplementationOnce(() => {
    throw new Error('EMFILE: too many open files');
  });
  onTestFinished(() => load.mockRestore());
  expect(await reflect()).toHaveProperty('grpc-status', String(status.UNAVAILABLE));
  expect(await reflect()).toHaveProperty('grpc-status', String(status.OK));
});

test.each([
  [list, { filter: { metadata: { ['語'.repeat(500)]: '語'.repeat(600) } } }],
  ['manifest.v1.Registry/Update', { name: 'a', id: 'b', metadata: { ['語'.repeat(2_000)]: 1e18 } }],
])('an error of %s that names a long key fits into the 8 KiB that clients accept', async (path, request) => {
  const call = await start();
  const head = await call(path, {}, withPrefix(definitionOf(path).requestSerialize(request)));
  expect(head).toHaveProperty('grpc-status', String(status.INVALID_ARGUMENT));
  expect(head['grpc-message']).toContain('must');
  expect(JSON.stringify(head).length).toBeLessThan(7_000);
});
