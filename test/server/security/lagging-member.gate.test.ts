import { once } from 'node:events';
import http2 from 'node:http2';
import { text } from 'node:stream/consumers';
import { status as grpcStatus } from '@grpc/grpc-js';
import { afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { hashOf } from '../../../src/server/api/access/secrets.ts';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';
import type { StoredToken } from '../../../src/shared/replicated/access/tokens.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { messageFor, methods } from '../api/all-operations.ts';
import { decode, queryOf } from '../api/dns/dns-member.ts';
import { requestBeside } from '../api/grpc/grpc-calls.ts';
import { adminToken, ca, instanceOf, open, type Secured, startSecured } from './secured.ts';

const target = { name: 'rate', id: 'rate-1' };
const instance = { ...instanceOf(target.name), metadata: { environment: 'production' } };
const noLeader = new RegistryError('service_unavailable', 'No leader.');

let member: Secured;
let token: string;

beforeAll(async () => {
  member = await startSecured();
  token = await member.create('app', { write: ['*'], sources: ['*'], write_keys: [''], admin: true });
  for (const each of [instance, instanceOf('geo')]) await member.member.registry.register(each);
  // To note the use of a token, a member catches up a moment later.
  member.member.registry.tokens.noteUse = () => {};
  return () => member.stop();
});
afterEach(() => void vi.restoreAllMocks());

/** Lets the member know the token with its earlier rights, until it catches up. */
function lagWith(earlier: Partial<StoredToken>) {
  const { tokens } = member.member.registry;
  const current = tokens.find(hashOf(token)) as StoredToken;
  const none = { write: [], sources: [], write_keys: [], admin: false };
  const find = vi.spyOn(tokens, 'find').mockReturnValue({ ...current, ...none, ...earlier, updates: -1 });
  const apply = () => find.mockRestore();
  return { apply, catchUp: vi.spyOn(tokens, 'catchUp').mockImplementation(async () => apply()) };
}

async function deniedCount(): Promise<number> {
  const { body } = await member.ask(adminToken, 'GET', '/v1/metrics');
  return Number(/denied_total\{error="forbidden"\} (\d+)/.exec(body)?.[1]);
}

const ofGeo = { write: ['geo'] };
const ofStaging = { write: ['*'], environments: ['staging'] } as const;
const readsGeo = { read_services: ['geo'] };
const batch = { instances: [{ name: 'geo', id: 'geo-1' }, target] };
const heartbeatPath = '/v1/services/rate/rate-1/heartbeat';

test.each<[string, string, Partial<StoredToken>, unknown?]>([
  ['PUT', heartbeatPath, ofGeo, {}],
  ['PUT', heartbeatPath, ofStaging, {}],
  ['POST', '/v1/heartbeats', ofGeo, batch],
  ['POST', '/v1/heartbeats', ofStaging, { instances: [target] }],
  ['POST', '/v1/services', ofGeo, instance],
  ['PUT', '/v1/agent/service/register', ofGeo, { Name: 'rate', ID: 'of-consul' }],
  ['PUT', '/v1/kv/rate', { write_keys: ['geo'] }, 'value'],
  ['PUT', '/v1/locks/rate/claims/0123456789abcdef', ofGeo, {}],
  ['GET', '/v1/services/rate', readsGeo],
  ['GET', '/v1/services/rate?consistency=stale', readsGeo],
  ['GET', '/v1/health/service/rate?stale', readsGeo],
])('%s %s is not forbidden by the earlier rights %j', async (method, path, earlier, body) => {
  const deniedBefore = await deniedCount();
  const { catchUp } = lagWith(earlier);
  const send = () => member.ask(token, method, path, body);
  catchUp.mockRejectedValueOnce(noLeader);
  expect((await send()).status).toBeOneOf([500, 503]);
  expect(JSON.stringify((await send()).body)).toContain('have changed. Send the request again');
  expect((await send()).status).toBeLessThan(300);
  expect(await deniedCount()).toBe(deniedBefore);
});

test.each<[string, string, Partial<StoredToken>, unknown?]>([
  ['PUT', heartbeatPath, {}, {}],
  ['GET', '/v1/tokens', {}],
  ['GET', '/v1/metrics', readsGeo],
])('%s %s waits for a right that the token did not have at all', async (method, path, earlier, body) => {
  lagWith(earlier);
  expect((await member.ask(token, method, path, body)).status).toBeLessThan(300);
});

test.each(methods.filter(({ operation }) => operation.lane === 'heartbeat' && operation.right === 'write'))(
  'gRPC $path is not forbidden by earlier rights',
  async ({ id, path, requestSerialize }) => {
    const { catchUp } = lagWith(ofGeo);
    const session = http2.connect(`https://${member.grpc}`, { ca });
    onTestFinished(() => session.destroy());
    const stream = requestBeside(session, path.slice(1), { authorization: `Bearer ${token}` });
    stream.end(withPrefix(requestSerialize(messageFor(id, target))));
    const [headers] = await once(stream, 'response');
    expect(Number(headers['grpc-status'])).not.toBe(grpcStatus.PERMISSION_DENIED);
    expect(await text(stream)).not.toContain('forbidden');
    expect(catchUp).toHaveBeenCalledOnce();
  },
);

test('a list is not filtered by rights that have changed while the read caught up', async () => {
  const { apply } = lagWith(readsGeo);
  const { registry } = member.member;
  const list = registry.list.bind(registry);
  vi.spyOn(registry, 'list').mockImplementationOnce(async (...args) => {
    apply();
    return list(...args);
  });
  expect((await member.ask(token, 'GET', '/v1/services')).status).toBe(503);
});

test('what the known rights allow, a wrong token and a hidden DNS name wait for no leader', async () => {
  const { catchUp } = lagWith({ ...ofGeo, ...readsGeo });
  vi.spyOn(member.member.registry.tokens, 'isUpToDate', 'get').mockReturnValue(false);
  expect((await member.ask(token, 'PUT', '/v1/services/geo/geo-1/heartbeat', {})).status).toBe(204);
  expect((await member.ask(token, 'GET', '/v1/services/geo?consistency=stale')).status).toBe(200);
  // This query could also mean a hidden service with the name `qa.geo`.
  expect((await member.ask(token, 'GET', '/v1/query/qa.geo/execute?stale')).status).toBe(200);
  expect((await member.ask('wrong', 'PUT', heartbeatPath, {})).status).toBe(401);
  const query = queryOf('rate.service.consul').toString('base64url');
  const response = await open(`${member.url}/v1/dns-query?dns=${query}`, token);
  expect(decode(Buffer.concat(await response.toArray()))).toMatchObject({ rcode: 'NXDOMAIN' });
  expect(catchUp).not.toHaveBeenCalled();
});

test('a batch with many forbidden heartbeats catches up once, and counts as one rejection', async () => {
  const limited = await member.create('of-geo', ofGeo);
  const deniedBefore = await deniedCount();
  const catchUp = vi.spyOn(member.member.registry.tokens, 'catchUp');
  const instances = [...batch.instances, { name: 'rate', id: 'rate-2' }];
  const { body } = await member.ask(limited, 'POST', '/v1/heartbeats', { instances });
  expect(body).toMatchObject({ renewed: 1, failed: [{ error: 'forbidden' }, { error: 'forbidden' }] });
  expect([catchUp.mock.calls.length, await deniedCount()]).toEqual([1, deniedBefore + 1]);
});
