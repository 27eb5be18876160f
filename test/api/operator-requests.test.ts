import { afterEach, expect, test } from 'vitest';
import { adminGuard, adminTokenOf, writeGuard } from '../../src/api/access.ts';
import { memberRoles } from '../../src/model/member-role.ts';
import { schema } from '../../src/wire/schema.ts';
import { operationsFor, type RestFace, startGrpc, startInFront, startInside } from './faces.ts';
import { FakeRegistry } from './fake-registry.ts';
import { RawClient } from './grpc/grpc-calls.ts';
import { errorOf, send } from './http.ts';

let face: RestFace | undefined;
afterEach(() => face?.close());

const path = '/v1/snapshot';
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

test('operators get a backup with the token of any secret of the cluster, and clients do not', async () => {
  face = await startInside({ authToken: 'of-clients', operations: operationsFor(['old', 'new']) });
  for (const secret of ['old', 'new']) {
    const answer = await send(face.url, { path, headers: bearer(adminTokenOf(secret)) });
    expect([answer.status, answer.text]).toEqual([200, 'a backup']);
  }
  for (const headers of [{}, bearer('of-clients'), bearer('old'), bearer(adminTokenOf('other'))]) {
    const answer = await send(face.url, { path, headers });
    expect([answer.status, errorOf(answer)]).toMatchObject([401, { error: 'unauthorized' }]);
  }
});

test('operators change the members, and clients do not', async () => {
  const asked: string[] = [];
  face = await startInside({ authToken: 'of-clients', operations: operationsFor(['secret'], asked) });
  const { url } = face;
  const requests = [
    { method: 'DELETE', path: '/v1/cluster/members/node-2' },
    { method: 'PUT', path: '/v1/cluster/leader/node-3' },
    { method: 'PUT', path: '/v1/cluster/drained/node-1' },
    { method: 'DELETE', path: '/v1/cluster/drained/node-1' },
  ] as const;
  for (const request of requests) {
    expect(await send(url, { ...request, headers: bearer('of-clients') })).toMatchObject({ status: 401 });
    expect(await send(url, { ...request, headers: bearer(adminTokenOf('secret')) })).toMatchObject({ status: 204 });
  }
  expect(asked).toEqual(['remove node-2', 'lead node-3', 'drain node-1', 'undrain node-1']);
});

test.each([
  ['DELETE', '/v1/cluster/members/node-2', 'dry_run'],
  ['PUT', '/v1/cluster/drained/node-1', 'undo'],
  ['DELETE', '/v1/cluster/drained/node-1', 'dry_run'],
  ['PUT', '/v1/cluster/leader/node-3', 'dry_run'],
] as const)('%s %s rejects the unknown parameter %s, and changes nothing', async (method, path, field) => {
  const asked: string[] = [];
  face = await startInside({ operations: operationsFor(['secret'], asked) });
  const headers = bearer(adminTokenOf('secret'));
  const answer = await send(face.url, { method, path: `${path}?${field}=true`, headers });
  expect(asked).toEqual([]);
  expect([answer.status, errorOf(answer)]).toMatchObject([400, { error: 'invalid_parameter', field }]);
});

test('operators invite members, and clients do not', async () => {
  const asked: string[] = [];
  face = await startInside({ operations: operationsFor(['secret'], asked) });
  const { url } = face;
  const statusOf = async (json: object, token = adminTokenOf('secret')) =>
    (await send(url, { method: 'POST', path: '/v1/cluster/invitations', json, headers: bearer(token) })).status;
  expect(await statusOf({}, 'of-clients')).toBe(401);
  expect([await statusOf({ replace: 'node-2' }), await statusOf({ valid_seconds: 86_401 })]).toEqual([400, 400]);
  expect(await statusOf({ replaces: 'node-2' })).toBe(201);
  expect(asked).toEqual(['invite for 3600 s in place of node-2']);
});

test('a foreign page cannot make a member without a secret create one', async () => {
  const asked: string[] = [];
  face = await startInside({ operations: operationsFor(null, asked) });
  // All that a browser sends without asking the server first.
  const headers = { origin: 'http://attacker.example', 'content-type': 'text/plain' };
  for (const body of ['', '{}'])
    await send(face.url, { method: 'POST', path: '/v1/cluster/invitations', headers, body });
  expect(asked).toEqual([]);
});

test('operators change the members over gRPC, and clients do not', async () => {
  const asked: string[] = [];
  const grpc = await startGrpc({ authToken: 'of-clients', operations: operationsFor(['secret'], asked) });
  const client = new RawClient(grpc.address);
  const calls = [
    ['InviteMember', {}, { token: 'mjt_token', expires_at: '2026-01-01T13:00:00.000Z' }],
    ['RemoveMember', { member: 'node-2' }, {}],
    ['DrainMember', { member: 'node-1' }, {}],
    ['TransferLeader', { member: 'node-3' }, {}],
  ] as const;
  for (const [name, request, response] of calls) {
    const call = (token: string) => client.call(`manifest.v1.Admin/${name}`, request, bearer(token));
    expect(await call('of-clients')).toMatchObject({ error: { code: 'unauthorized' } });
    expect(await call(adminTokenOf('secret'))).toMatchObject({ response });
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

test('says whether the cluster secret is missing or another one', () => {
  const check = adminGuard(['secret'], writeGuard(null));
  expect(() => check(undefined, '10.0.0.1')).toThrow(/requires the admin token.* Name the file/);
  expect(() => check(`Bearer ${adminTokenOf('old')}`, '10.0.0.1')).toThrow(/^The admin token is wrong/);
});

test('without a cluster secret, operators are those on the machine of the member', () => {
  const check = adminGuard(null, writeGuard(null));
  for (const address of ['127.0.0.1', '::1', '::ffff:127.0.0.1']) expect(() => check(undefined, address)).not.toThrow();
  for (const address of ['10.0.0.1', '::ffff:10.0.0.1', 'fe80::1']) {
    expect(() => check(undefined, address)).toThrow(/only allowed from the machine of the member/);
  }
});

test('without a cluster secret, the only address of a member is on its machine, too', () => {
  const check = adminGuard(null, writeGuard(null));
  expect(() => check(undefined, '10.0.0.1', '10.0.0.1')).not.toThrow();
  expect(() => check(undefined, '10.0.0.2', '10.0.0.1')).toThrow(/only allowed from the machine of the member/);
  // The connection was closed.
  expect(() => check(undefined, undefined, undefined)).toThrow(/only allowed from the machine of the member/);
});

test('without a cluster secret, a local program needs the token for writes, which an invitation would reveal', async () => {
  face = await startInside({ authToken: 'of-clients', operations: operationsFor(null) });
  const request = { method: 'POST', path: '/v1/cluster/invitations', json: {} } as const;
  expect(await send(face.url, request)).toMatchObject({ status: 401 });
  expect((await send(face.url, { ...request, headers: bearer('of-clients') })).status).toBeLessThan(300);
});

test('without a cluster secret, a page in a browser on that machine is no operator under a host name of its own', async () => {
  // Nobody configures all names of a member that others reach.
  face = await startInside({ operations: operationsFor(null) }, new FakeRegistry(), '0.0.0.0');
  const { url } = face;
  const statusOf = async (host: string) => (await send(url, { path, headers: { host } })).status;
  expect([await statusOf('localhost:8500'), await statusOf('attacker.example:8500')]).toEqual([200, 403]);
});

test('the derivation of the admin token never changes', () => {
  expect(adminTokenOf('a-secret')).toBe('9gTWGLv4xPKekpEIKnVU-kyALxQe07Jb-e-2EdLrkBs');
});

test('a gateway does nothing for operators', async () => {
  face = await startInFront();
  expect(await send(face.url, { path })).toMatchObject({ status: 404 });
});
