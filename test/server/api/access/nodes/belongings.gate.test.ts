import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { hashOf } from '../../../../../src/server/api/access/secrets.ts';
import { nodeCriticalSeconds } from '../../../../../src/shared/model/nodes/node-times.ts';
import { useVirtualTime } from '../../../../virtual-time.ts';
import { adminToken } from '../../../security/secured.ts';
import { startMember } from '../../dns/dns-member.ts';
import { type MemberApis, startMemberApis } from '../member-apis.ts';
import { ask, furnish, hosting, program, type Request, startAgent, succeed } from './hosts.ts';

useVirtualTime();

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({ operator: { admin: true } });
  return () => apis.stop();
});

const asAdmin = (...[method, path, body]: Request) => apis.secured.ask(adminToken, method, `/v1${path}`, body);

async function enrol(node: string, nodes = '*') {
  const secret = (await asAdmin('POST', '/node-invitations', { nodes })).body.invitation.split('.')[1];
  return (await asAdmin('POST', '/enrolments', { secret, node, token_hash: hashOf(secret) })).body;
}

async function createSession(url: string, token?: string, more = {}): Promise<string> {
  return (await succeed<{ ID: string }>(url, token, ['PUT', '/session/create', { Checks: [], ...more }])).ID;
}

test("a host with a member's name learns how to get a token without removing that member's services", async () => {
  await succeed(apis.url, 'operator', ['PUT', '/agent/service/register?hosted=node-1', { Name: 'local', Port: 1 }]);
  const { message } = await enrol('node-1');
  await succeed(apis.url, 'operator', ['PUT', '/agent/service/deregister/local?hosted=node-1']);
  expect(message).toContain('token create NAME --node node-1');
});

test("a node with a member's name has its own sessions, but not those of the member's clients", async () => {
  const token = await apis.secured.create('namesake', { node: 'node-1', write_keys: [''] });
  const agent = await startAgent(apis.url, 'node-1', token);
  const sessions = { 403: await createSession(apis.url, 'operator'), 200: await createSession(agent) };
  for (const [status, id] of Object.entries(sessions)) {
    await succeed(apis.url, 'operator', ['PUT', `/kv/${id}?acquire=${id}`, {}]);
    for (const path of [`/session/renew/${id}`, `/kv/${id}`, `/kv/${id}?release=${id}`, `/session/destroy/${id}`])
      expect((await ask(agent, undefined, ['PUT', path, {}])).status, path).toBe(Number(status));
  }
});

test('no host enrols under a name to which something belongs, until that node is removed', async () => {
  await asAdmin('PUT', '/catalog/register', {
    Node: 'Listed',
    Address: '127.0.0.1',
    Service: { Service: 'pg' },
  });
  await asAdmin('POST', '/services', { ...program('pg'), permanent: true, metadata: { manifest_owner_node: 'owner' } });
  await createSession(apis.url, await apis.secured.create('locker', { node: 'locker', write_keys: [''] }));
  await asAdmin('DELETE', '/tokens/locker');
  for (const node of ['listed', 'Owner', 'locker']) {
    expect((await enrol(node)).message, node).toContain('is already registered');
    await asAdmin('DELETE', `/nodes/${node}`);
    expect(await enrol(node)).toHaveProperty('token_name');
  }
});

test('a pattern admits no IP address as a name', async () => {
  expect((await enrol('127.0.0.9')).message).toContain('is an IP address');
  expect(await enrol('127.0.0.9', '127.0.0.9')).toHaveProperty('token_name');
});

test('a name can enrol again after its token has moved to another node', async () => {
  await enrol('db-2');
  await asAdmin('PATCH', '/tokens/host-db-2', { node: 'db-3' });
  expect(await enrol('db-2')).toMatchObject({ token_name: 'host-db-2-2' });
});

test.each(['db-1', 'node-1'])('the removal of %s takes what belongs to it, and nothing else', async (node) => {
  const { url, clock, member, register, stop } = await startMember();
  onTestFinished(stop);
  await succeed(url, undefined, hosting(node));
  await register('pg', 'foreign', `${node}:81`);
  await register('pg', 'owned', '127.0.0.1:81', { metadata: { manifest_owner_node: node } });
  await succeed(url, undefined, ['PUT', `/session/create?hosted=${node}`, { Checks: [] }], { 'x-manifest-node': node });
  const ID = await createSession(url);
  for (let second = 0; second <= nodeCriticalSeconds; second++) await clock.advance(1_000);
  await succeed(url, undefined, ['DELETE', `/nodes/${node}`]);
  expect((await member.registry.getInstances('pg', {})).value).toMatchObject([{ id: 'foreign' }]);
  expect(await succeed(url, undefined, ['GET', '/session/list'])).toMatchObject([{ ID }]);
});

test.each(['another node', 'no node'])('a node cannot confirm the handover of a leader of %s', async (owner) => {
  const { name: node, token } = await furnish(apis);
  const ofLeader = owner === 'no node' ? 'operator' : (await furnish(apis)).token;
  const name = `${node}-elected`;
  const path = `/services/${name}/program`;
  const registration: Request = ['POST', '/services', { ...program(name), candidate: true, confirms_handover: true }];
  await succeed(apis.url, ofLeader, registration);
  const { leader_token } = await succeed<{ leader_token: number }>(apis.url, ofLeader, ['GET', path]);
  await succeed(apis.url, 'operator', ['DELETE', path]);
  expect((await ask(apis.url, token, registration)).status).toBe(owner === 'no node' ? 201 : 403);
  const confirmation: Request = ['POST', `${path}/resign`, { leader_token, stopped: true }];
  expect((await ask(apis.url, token, confirmation)).status).toBe(403);
  expect(await succeed(apis.url, ofLeader, confirmation)).toMatchObject({ resigned: true });
  await succeed(apis.url, token, registration);
});

test('a node without an agent keeps its token while its program or its session lives', async () => {
  const token = await apis.secured.create('bare', { node: 'bare', write: ['*'], write_keys: [''] });
  await succeed(apis.url, token, ['POST', '/services', program('live')]);
  const id = await createSession(apis.url, token, { TTL: '60s' });
  expect((await asAdmin('DELETE', '/nodes/bare')).body.message).toMatch(`instance live/program and session ${id}`);
  await succeed(apis.url, token, ['DELETE', '/services/live/program']);
  expect((await asAdmin('DELETE', '/nodes/bare')).body.message).toMatch(`session ${id}`);
  for (const verb of ['renew', 'destroy']) await succeed(apis.url, token, ['PUT', `/session/${verb}/${id}`]);
  expect((await asAdmin('DELETE', '/nodes/bare')).body).toEqual({ deleted_tokens: ['bare'] });
});

test("an agent does not lend a shared token for the locks of another live node's session", async () => {
  const token = await apis.secured.create('shared', { write: ['*'], write_keys: [''] });
  const [own, other] = [await startAgent(apis.url, 'holder', token), await startAgent(apis.url, 'lender', token)];
  const id = await createSession(own);
  const put = (verb: string): Request => ['PUT', `/kv/shared?${verb}=${id}`, {}];
  expect(await succeed(own, undefined, put('acquire'))).toBe(true);
  for (const verb of ['release', 'acquire']) expect((await ask(other, undefined, put(verb))).status, verb).toBe(403);
  expect(await succeed(own, undefined, ['GET', '/kv/shared'])).toMatchObject([{ Session: id }]);
  for (const verb of ['release', 'acquire']) expect(await succeed(other, token, put(verb))).toBe(true);
  expect(await succeed(other, undefined, ['DELETE', '/kv/shared'])).toBe(true);
});

test("a token that is limited to a node later keeps the sessions that it has created in that node's name", async () => {
  const token = await apis.secured.create('patroni', { write: ['*'], write_keys: [''] });
  for (const node of ['primary', 'replica']) await succeed(apis.url, token, hosting(node));
  // Like a session from before feature level 11, each of these has only the name of its node.
  const sessions = [
    [200, await createSession(apis.url, token, { Node: 'primary' })],
    [403, await createSession(apis.url, token, { Node: 'replica' })],
    [403, await createSession(apis.url, 'operator', { Node: 'primary' })],
  ] as const;
  await asAdmin('PATCH', '/tokens/patroni', { node: 'primary' });
  for (const [status, id] of sessions) {
    await succeed(apis.url, 'operator', ['PUT', `/kv/${id}?acquire=${id}`, {}]);
    const writes = ['', `?acquire=${id}`, `?release=${id}`].map((query) => `/kv/${id}${query}`);
    for (const path of [`/session/renew/${id}`, ...writes, `/session/destroy/${id}`])
      expect((await ask(apis.url, token, ['PUT', path, {}])).status, path).toBe(status);
  }
});
