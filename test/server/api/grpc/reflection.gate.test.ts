import { once } from 'node:events';
import http2 from 'node:http2';
import descriptor, { type IFileDescriptorProto } from 'protobufjs/ext/descriptor/index.js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { describeFiles } from '../../../../src/server/api/grpc/file-descriptors.ts';
import { ServerCall } from '../../../../src/server/api/grpc/protocol/server-call.ts';
import { reflectionServices } from '../../../../src/server/api/grpc/reflection.ts';
import { schema } from '../../../../src/shared/grpc-messages/schema.ts';
import { startGrpc } from '../servers.ts';
import { slowIterations } from '../slow-iterations.ts';
import { requestBeside } from './grpc-calls.ts';

test('reflection decodes each file once for each of its versions: the first call must not block a leader', () => {
  const decode = vi.spyOn(descriptor.FileDescriptorProto, 'decode');
  expect(reflectionServices()).toHaveLength(2);
  const files = ['manifest.v1', 'google.protobuf', 'grpc.health.v1'];
  expect(decode).toHaveBeenCalledTimes(2 * files.length);
});

test.each([
  ['Value', 'list_value', 'listValue'],
  ['Instance', 'lease_id', 'leaseId'],
])('reflection names fields as protoc does: %s.%s', (type, name, jsonName) => {
  const files = describeFiles([schema]).map((bytes) => descriptor.FileDescriptorProto.decode(bytes));
  const messages = files.flatMap((file) => (file as IFileDescriptorProto).messageType ?? []);
  const fields = messages.find((message) => message.name === type)?.field;
  expect(fields).toContainEqual(expect.objectContaining({ name, jsonName }));
});

test.each([
  ['grpc.reflection.v1.ServerReflection/ServerReflectionInfo', 100, 9],
  ['manifest.v1.Registry/HeartbeatStream', 3_000, 256],
])('messages that arrive together are processed in many turns of the event loop: %s', async (path, count, most) => {
  const server = await startGrpc();
  const session = http2.connect(`http://${server.address}`);
  const sent = vi.spyOn(ServerCall.prototype, 'send');
  onTestFinished(async () => {
    sent.mockRestore();
    session.destroy();
    return server.close();
  });
  let before = 0;
  let mostInTurn = 0;
  const turn = () => {
    mostInTurn = Math.max(mostInTurn, sent.mock.calls.length - before);
    before = sent.mock.calls.length;
  };
  const end = slowIterations(turn);
  const emptyMessages = Buffer.alloc(5 * count);
  await once(requestBeside(session, path, {}).end(emptyMessages).resume(), 'close');
  end();
  turn();
  expect(sent).toHaveBeenCalledTimes(count);
  expect(mostInTurn).toBeLessThanOrEqual(most);
});
