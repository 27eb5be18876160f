import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import http2 from 'node:http2';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { status as grpcStatus } from '@grpc/grpc-js';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { hashOf, newToken } from '../../../src/server/api/access/secrets.ts';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';
import { useIdleClock } from '../../client/idle-clock.ts';
import { definitionOf, requestBeside } from '../api/grpc/grpc-calls.ts';
import { adminToken, ask, ca, instanceOf, open, type Secured, startSecured } from './secured.ts';

// A client that takes its member for slow checks it, and asks for a further token to do so.
useIdleClock();

let member: Secured;
beforeAll(async () => {
  member = await startSecured({ 'auth-token': 'shared-by-all-clients' });
  return () => member.stop();
});

const listed = async (name: string) =>
  (await member.ask(adminToken, 'GET', '/v1/tokens')).body.tokens.find((each: { name: string }) => each.name === name);

test('the history names who changed an instance, and who changed a token', async () => {
  const operator = await member.create('operator', { admin: true });
  const { token } = (await member.ask(operator, 'POST', '/v1/tokens', { name: 'web', write: ['web'] })).body;
  expect(token).toMatch(/^mft_[0-9A-Za-z]{40}$/);
  await member.ask(token, 'POST', '/v1/services', instanceOf('web'));
  await member.ask('shared-by-all-clients', 'DELETE', '/v1/services/web/web-1');
  await member.remove('web');
  const { changes } = (await member.ask(operator, 'GET', '/v1/history?name=web')).body;
  expect(changes).toMatchObject([{ actor: '127.0.0.1' }, { actor: 'web (127.0.0.1)' }]);
  expect((await member.ask(operator, 'GET', '/v1/history/tokens')).body.changes.slice(0, 2)).toMatchObject([
    { type: 'deleted', name: 'web', actor: 'admin-token (127.0.0.1)' },
    { type: 'created', name: 'web', write: ['web'], admin: false, actor: 'operator (127.0.0.1)' },
  ]);
});

test('the list shows the last use, and further uses write nothing', async () => {
  const token = await member.create('used');
  expect(await listed('used')).toMatchObject({ last_used_at: null, expires_at: null });
  await member.ask(token, 'GET', '/v1/services');
  await expect.poll(async () => (await listed('used')).last_used_at).toMatch(/^20/);
  const stored = member.member.registry.tokens.find(hashOf(token));
  const timer = vi.spyOn(globalThis, 'setTimeout');
  for (let i = 0; stored && i < 100; i++) member.member.registry.tokens.noteUse(stored);
  const { calls } = timer.mock;
  timer.mockRestore();
  expect([stored?.name, calls]).toEqual(['used', []]);
});

test('a new token with an old name does not bring the old secret back', async () => {
  const old = await member.create('again');
  expect(await member.ask(adminToken, 'POST', '/v1/tokens', { name: 'again', admin: true })).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining('create one with another name') },
  });
  await member.remove('again');
  expect((await member.remove('again')).status).toBe(404);
  const next = await member.create('again');
  expect((await member.ask(next, 'GET', '/v1/whoami')).body).toMatchObject({ name: 'again', kind: 'token' });
  expect((await member.ask(old, 'GET', '/v1/whoami')).body.message).toContain('was deleted');
  expect((await member.ask(next.slice(0, -1), 'GET', '/v1/whoami')).body.message).toContain('is damaged');
});

test.each([
  [{}, 'name'],
  [{ name: 'Web' }, 'name'],
  [{ name: 'admin-token' }, 'name'],
  [{ name: 'a', write: 'web' }, 'write'],
  [{ name: 'a', write: ['*-*'] }, 'write.0'],
  [{ name: 'a', write: [''] }, 'write.0'],
  [{ name: 'a', read: false }, 'read'],
  [{ name: 'a', valid_seconds: 0 }, 'valid_seconds'],
  [{ name: 'a', expires: '1h' }, undefined],
])('%j creates no token', async (body, field) => {
  const response = await member.ask(adminToken, 'POST', '/v1/tokens', body);
  expect([response.status, response.body.field]).toEqual([400, field]);
});

test('a batch renews only the own instances, even if it knows the lease of another one', async () => {
  const token = await member.create('batch', { write: ['a*a', '*-prod'] });
  const names = ['aa', 'aba', 'x-prod', 'a', 'ab', 'x-prod-2'];
  const registered = await Promise.all(names.map((name) => member.member.registry.register(instanceOf(name))));
  const instances = registered.map(({ name, id, lease_id }) => ({ name, id, lease_id }));
  const borrowed = { ...instances[0], lease_id: instances[3]?.lease_id };
  const { body } = await member.ask(token, 'POST', '/v1/heartbeats', { instances: [...instances, borrowed] });
  const failed = [...names.slice(3).map((name) => ({ name, error: 'forbidden' })), { error: 'lease_mismatch' }];
  expect(body).toMatchObject({ renewed: 3, failed });
});

test('a deleted token ends its watches, streams and long polls, and those of others go on', async () => {
  const token = await member.create('watcher', { write: ['watched'] });
  const { revision } = await member.member.registry.register(instanceOf('watched'));
  const session = http2.connect(`https://${member.grpc}`, { ca });
  onTestFinished(() => session.destroy());
  const begin = async (method: string, message: object) => {
    const { path, requestSerialize, requestStream } = definitionOf(`manifest.v1.Registry/${method}`);
    const stream = requestBeside(session, path.slice(1), { authorization: `Bearer ${token}` });
    stream[requestStream ? 'write' : 'end'](withPrefix(requestSerialize(message)));
    await once(stream, 'data');
    return { status: once(stream, 'trailers').then(([trailers]) => Number(trailers['grpc-status'])) };
  };
  const streams = [
    await begin('Watch', {}),
    await begin('HeartbeatStream', { instances: [{ name: 'watched', id: 'watched-1' }] }),
  ];
  const [own, other] = await Promise.all([token, adminToken].map((each) => open(`${member.url}/v1/watch`, each)));
  const poll = ask(`${member.url}/v1/services/watched/instances?index=${revision}&wait=300s`, token);
  await expect.poll(() => member.member.watchers).toBe(4);
  await member.remove('watcher');
  expect(await text(own as IncomingMessage)).toMatch(/"error":"unauthorized","message":"The token was deleted/);
  for (const { status } of streams) expect(await status).toBe(grpcStatus.UNAUTHENTICATED);
  expect((await poll).status).toBe(401);
  await expect.poll(() => member.member.watchers).toBe(1);
  other?.destroy();
});

test('a watch ends when its token expires', async () => {
  const watch = await open(`${member.url}/v1/watch`, await member.create('short', { valid_seconds: 60 }));
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
  onTestFinished(() => void vi.useRealTimers());
  expect(await text(watch)).toContain('The token expired at');
});

test('a request that is complete after its token was deleted changes nothing', async () => {
  const authorization = `Bearer ${await member.create('slow', { write: ['*'] })}`;
  const headers = { authorization, 'content-type': 'application/json', expect: '100-continue' };
  const sent = request(`${member.url}/v1/services`, { method: 'POST', headers, ca, agent: false });
  await once(sent, 'continue');
  await member.remove('slow');
  const [response] = await once(sent.end(JSON.stringify(instanceOf('late'))), 'response');
  expect(response.resume().statusCode).toBe(401);
  expect((await member.member.registry.getInstances('late', {})).value).toEqual([]);
});

test('a member that is behind asks the leader before it believes what it knows of a token', async () => {
  const member = await startSecured();
  onTestFinished(() => member.stop());
  const { tokens } = member.member.registry;
  // To note the use of a token, a member catches up a moment later, which would use up a mock.
  vi.spyOn(tokens, 'noteUse').mockReturnValue();
  const catchUp = vi.spyOn(tokens, 'catchUp');
  const token = newToken();
  catchUp.mockImplementationOnce(
    async () => void (await tokens.create({ name: 'new', write: ['*'], admin: false }, hashOf(token), '')),
  );
  expect((await member.ask(token, 'POST', '/v1/services', instanceOf('early'))).status).toBe(201);

  vi.spyOn(tokens, 'isUpToDate', 'get').mockReturnValue(false);
  catchUp.mockImplementationOnce(() => tokens.delete('new', ''));
  expect((await member.ask(token, 'GET', '/v1/services?consistency=stale')).status).toBe(200);
  expect((await member.ask(token, 'DELETE', '/v1/services/early/early-1')).status).toBe(401);
});

test('all rejections are counted, and a few are logged', async () => {
  const own = await startSecured({ anonymous: 'read' });
  onTestFinished(() => own.stop());
  const token = await own.create('reader');
  await Promise.all(Array.from({ length: 30 }, (_, i) => own.ask(i < 10 ? token : null, 'POST', '/v1/services', {})));
  const { body } = await own.ask(null, 'GET', '/v1/metrics');
  expect(body).toContain('manifest_access_denied_total{error="unauthorized"} 20\n');
  expect(body).toContain('manifest_access_denied_total{error="forbidden"} 10\n');
  expect(own.lines.filter((line) => line.includes('rejected a request'))).toHaveLength(10);
});

test('a token counts also where anybody may write, so that it can be tried before the switch', async () => {
  const own = await startSecured({ anonymous: 'write' });
  onTestFinished(() => own.stop());
  const statusWith = async (token: string | null) =>
    (await own.ask(token, 'POST', '/v1/services', instanceOf('b'))).status;
  const tokens = [null, 'of-a-proxy', await own.create('a', { write: ['a'] }), newToken()];
  const statuses = [];
  for (const token of tokens) statuses.push(await statusWith(token));
  expect(statuses).toEqual([201, 200, 403, 401]);
});

test('a call whose token was replaced meanwhile is repeated once with the new one', async () => {
  const tokens = [
    newToken(),
    await member.create('replacement', { write: ['web'] }),
    newToken(),
    newToken(),
    adminToken,
  ];
  const client = new ManifestClient(member.url, {
    ca,
    authToken: () => tokens.shift() ?? '',
    retries: 0,
    discover: false,
  });
  onTestFinished(() => client.close());
  expect(await client.register(instanceOf('web'))).toMatchObject({ name: 'web' });
  await expect(client.register(instanceOf('web'))).rejects.toMatchObject({ code: 'unauthorized' });
});
