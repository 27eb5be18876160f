import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { hashOf } from '../../../../src/api/access/secrets.ts';
import { nodeCriticalSeconds } from '../../../../src/model/nodes/node-times.ts';
import { adminToken } from '../../../server/security/secured.ts';
import { startMember } from '../../dns/dns-member.ts';
import { type MemberApis, startMemberApis } from '../member-apis.ts';
import { ask, furnish, hosting, program, type Request, startAgent, succeed } from './hosts.ts';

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
  await asAdmin('PUT', '/catalog/register', { Node: 'Listed', Address: '127.0.0.1', Service: { Service: 'pg' } });
  await asAdmin('POST', '/services', { ...program('pg'), metadata: { manifest_owner_node: 'owner' } });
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
