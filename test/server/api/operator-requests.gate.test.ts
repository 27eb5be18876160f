import { afterEach, expect, test } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { schema } from '../../../src/shared/grpc-messages/schema.ts';
import { memberRoles } from '../../../src/shared/model/member-role.ts';
import { FakeRegistry } from './fake-registry.ts';
import { RawClient } from './grpc/grpc-calls.ts';
import { errorOf, send } from './http.ts';
import { operatorFor, type RestTestServer, startGrpc, startInside } from './servers.ts';

let server: RestTestServer | undefined;
afterEach(() => server?.close());

const path = '/v1/snapshot';
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

test('operators get a backup', async () => {
  server = await startInside({ operator: operatorFor(['secret']) });
  const answer = await send(server.url, { path, headers: bearer(adminTokenOf('secret')) });
  expect([answer.status, answer.text]).toEqual([200, 'a backup']);
});

test('operators change the members', async () => {
  const asked: string[] = [];
  server = await startInside({ operator: operatorFor(['secret'], asked) });
  const { url } = server;
  const requests = [
    { method: 'DELETE', path: '/v1/cluster/members/node-2' },
    { method: 'PUT', path: '/v1/cluster/leader/node-3' },
    { method: 'PUT', path: '/v1/cluster/drained/node-1' },
    { method: 'DELETE', path: '/v1/cluster/drained/node-1' },
  ] as const;
  for (const request of requests) {
    expect(await send(url, { ...request, headers: bearer(adminTokenOf('secret')) })).toMatchObject({ status: 204 });
  }
  expect(asked).toEqual(['remove node-2', 'lead node-3', 'drain node-1', 'undrain node-1']);
});

test.each([
  ['DELETE', '/v1/cluster/members/node-2', 'dry_run'],
  ['PUT', '/v1/cluster/drained/node-1', 'undo'],
  ['DELETE', '/v1/cluster/drained/node-1', 'dry_run'],
  ['PUT', '/v1/cluster/leader/node-3', 'dry_run'],
  ['POST', '/v1/cluster/invitations', 'valid_seconds'],
] as const)('%s %s rejects the unknown parameter %s, and changes nothing', async (method, path, field) => {
  const asked: string[] = [];
  server = await startInside({ operator: operatorFor(['secret'], asked) });
  const headers = bearer(adminTokenOf('secret'));
  const answer = await send(server.url, { method, path: `${path}?${field}=true`, headers });
  expect(asked).toEqual([]);
  expect([answer.status, errorOf(answer)]).toMatchObject([400, { error: 'invalid_parameter', field }]);
});

test('operators invite members', async () => {
  const asked: string[] = [];
  server = await startInside({ operator: operatorFor(['secret'], asked) });
  const { url } = server;
  const statusOf = async (json: object) =>
    (
      await send(url, {
        method: 'POST',
        path: '/v1/cluster/invitations',
        json,
        headers: bearer(adminTokenOf('secret')),
      })
    ).status;
  expect([await statusOf({ replace: 'node-2' }), await statusOf({ valid_seconds: 86_401 })]).toEqual([400, 400]);
  expect(await statusOf({ replaces: 'node-2' })).toBe(201);
  expect(asked).toEqual(['invite for 3600 s in place of node-2']);
});

test('a foreign page cannot make a member without a secret create one', async () => {
  const asked: string[] = [];
  server = await startInside({ operator: operatorFor(null, asked) });
  // All that a browser sends without asking the server first.
  const headers = { origin: 'http://attacker.example', 'content-type': 'text/plain' };
  for (const body of ['', '{}'])
    await send(server.url, { method: 'POST', path: '/v1/cluster/invitations', headers, body });
  expect(asked).toEqual([]);
});

test('operators change the members over gRPC', async () => {
  const asked: string[] = [];
  const grpc = await startGrpc({ operator: operatorFor(['secret'], asked) });
  const client = new RawClient(grpc.address);
  const calls = [
    ['InviteMember', {}, { token: 'mjt_token', expires_at: '2026-01-01T13:00:00.000Z' }],
    ['RemoveMember', { member: 'node-2' }, {}],
    ['DrainMember', { member: 'node-1' }, {}],
    ['TransferLeader', { member: 'node-3' }, {}],
  ] as const;
  for (const [name, request, response] of calls) {
    expect(await client.call(`manifest.v1.Admin/${name}`, request, bearer(adminTokenOf('secret')))).toMatchObject({
      response,
    });
  }
  client.close();
  await grpc.close();
  expect(asked).toEqual(['invite for 3600 s in place of nobody', 'remove node-2', 'drain node-1', 'lead node-3']);
});

test.each([
  ['Member', 'member_role'],
  ['InviteMemberRequest', 'role'],
])('%s.%s is an enum of all roles, so that generated clients need not guess texts', (message, field) => {
  const values = Object.fromEntries(memberRoles.map((role, i) => [`MEMBER_KIND_${role.toUpperCase()}`, i + 1]));
  expect(schema.lookupType(`manifest.v1.${message}`).fields[field]?.resolve().resolvedType).toMatchObject({ values });
});

test('without a cluster secret, a local program needs the token for writes, which an invitation would reveal', async () => {
  server = await startInside({ authToken: 'of-clients', operator: operatorFor(null) });
  const request = { method: 'POST', path: '/v1/cluster/invitations', json: {} } as const;
  expect(await send(server.url, request)).toMatchObject({ status: 401 });
  expect((await send(server.url, { ...request, headers: bearer('of-clients') })).status).toBeLessThan(300);
});

test('without a cluster secret, a page in a browser on that machine is no operator under a host name of its own', async () => {
  // Nobody configures all names of a member that others reach.
  server = await startInside({ operator: operatorFor(null) }, new FakeRegistry(), '0.0.0.0');
  const { url } = server;
  const statusOf = async (host: string) => (await send(url, { path, headers: { host } })).status;
  expect([await statusOf('localhost:8500'), await statusOf('attacker.example:8500')]).toEqual([200, 403]);
});

test('the derivation of the admin token never changes', () => {
  expect(adminTokenOf('a-secret')).toBe('9gTWGLv4xPKekpEIKnVU-kyALxQe07Jb-e-2EdLrkBs');
});
