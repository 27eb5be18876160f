import { Server, ServerCredentials, type ServiceDefinition } from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import protobuf from 'protobufjs';
import { expect, onTestFinished, test } from 'vitest';
import { grpcTransport } from '../../../src/client/grpc/grpc-member.ts';
import { describeFiles } from '../../../src/server/api/grpc/file-descriptors.ts';
import { registryServiceName, serviceOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { schema } from '../../../src/shared/grpc-messages/schema.ts';
import { freePorts } from '../../harness/cluster.ts';
import { startGrpc } from '../../server/api/servers.ts';

const body = { name: 'billing', id: 'one', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };

function memberAt(address: string) {
  const member = grpcTransport.connect(address);
  onTestFinished(() => member.close());
  return member;
}

/** @param missing fields such as `Check.interval` that its release lacks. With `null`, it serves no reflection */
async function startOlderMember(missing: readonly string[] | null) {
  const older = protobuf.Root.fromJSON(schema.toJSON());
  for (const [message = '', name = ''] of missing?.map((path) => path.split('.')) ?? []) {
    const type = older.lookupType(`manifest.v1.${message}`);
    // For protobuf, a field with another number is another field.
    (type.fields[name] as protobuf.Field).id += 100;
  }
  older.resolveAll();
  const server = new Server();
  const files = { fileDescriptorProtos: describeFiles([older]) } as MessageTypeDefinition<object, object>;
  if (missing) new ReflectionService({ files }).addToServer(server);
  const received: unknown[] = [];
  const accept = ({ request }: { request: unknown }, respond: (error: null, response: object) => void) => {
    received.push(request);
    respond(null, {});
  };
  const { Register, Update, Deregister, SetMaintenance } = serviceOf(registryServiceName);
  const methods = { Register: accept, Update: accept, Deregister: accept, SetMaintenance: accept };
  server.addService({ Register, Update, Deregister, SetMaintenance } as ServiceDefinition, methods);
  const address = `127.0.0.1:${await freePorts(1)}`;
  await new Promise((bound) => server.bindAsync(address, ServerCredentials.createInsecure(), bound));
  onTestFinished(() => server.forceShutdown());
  return { member: memberAt(address), received };
}

test.each([
  ['RegisterRequest.checks', { checks: [{ type: 'tcp' }] }, 'checks'],
  ['RegisterRequest.permanent', { permanent: true }, 'permanent'],
  ['Check.remove_after', { checks: [{ type: 'tcp' }, { type: 'http', remove_after: 5 }] }, 'checks.1.remove_after'],
])('a member without %s gets no registration that sets it', async (missing, fields, field) => {
  const { member, received } = await startOlderMember([missing]);
  await expect(member.register({ ...body, ...fields })).rejects.toMatchObject({ code: 'validation_error', field });
  expect(received).toEqual([]);
});

test('a member gets no update with a field that it would skip', async () => {
  const { member, received } = await startOlderMember(['UpdateRequest.clear_metadata']);
  await expect(member.update({ name: 'billing', id: 'one', metadata: null })).rejects.toThrow(/older release/);
  expect(received).toEqual([]);
});

test('an older member gets a registration that needs none of the fields that it lacks', async () => {
  const { member, received } = await startOlderMember(['RegisterRequest.permanent', 'Check.remove_after']);
  await member.register({ ...body, permanent: false, checks: [{ type: 'tcp' }] });
  expect(received).toHaveLength(1);
});

test('an older member gets a drain and a deregistration although it skips their reasons', async () => {
  const { member, received } = await startOlderMember(['DeregisterRequest.reason', 'SetMaintenanceRequest.reason']);
  await member.setMaintenance({ name: 'billing', id: 'one', draining: true, reason: 'kernel update' });
  await member.deregister({ name: 'billing', id: 'one', reason: 'exit code 1' });
  expect(received).toHaveLength(2);
});

test('an older member gets a drain with a minimum only if it is forced, even if a proxy hides its schema', async () => {
  const { member, received } = await startOlderMember(null);
  const drain = { name: 'billing', id: 'one', draining: true, min_up: 2 };
  await expect(member.setMaintenance(drain)).rejects.toThrow('Upgrade the members');
  expect(received).toEqual([]);
  await member.setMaintenance({ ...drain, force: true });
  expect(received).toHaveLength(1);
});

test('a registration is sent if a proxy does not pass reflection on', async () => {
  const { member, received } = await startOlderMember(null);
  await member.register({ ...body, permanent: true });
  expect(received).toHaveLength(1);
});

test('a current member with a token accepts the later fields', async () => {
  const testServer = await startGrpc({ authToken: 'right' });
  onTestFinished(() => testServer.close());
  const registering = memberAt(testServer.address).register({ ...body, permanent: true }, { authToken: 'right' });
  await expect(registering).resolves.toMatchObject({ created: true });
});

test('the outcome is known if the member does not respond to the request for its schema', async () => {
  const registering = memberAt(`127.0.0.1:${await freePorts(1)}`).register({ ...body, permanent: true });
  await expect(registering).rejects.toMatchObject({ code: 'service_unavailable' });
});

test('a member without regions gets no read that names one, because it would return its local instances', async () => {
  const { member } = await startOlderMember(['Filter.datacenter', 'WatchRequest.consul']);
  const filter = { datacenter: 'us' };
  for (const read of [
    () => member.getInstances('billing', filter),
    () => member.list(filter),
    () => member.catalog(filter),
    () => member.history(filter),
    () => member.watch(filter)[Symbol.asyncIterator]().next(),
  ]) {
    await expect(read()).rejects.toMatchObject({ code: 'validation_error', field: 'filter.datacenter' });
  }
  await expect(member.watch({ consul: true })[Symbol.asyncIterator]().next()).rejects.toMatchObject({
    field: 'consul',
  });
});
