import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { enrol, newHostToken } from '../../../src/cli/setup/enrolment.ts';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../src/consensus/transport/tls/client-certificates.ts';
import { leftOnPurpose } from '../../../src/shared/replicated/nodes/departure.ts';
import { TestHost } from '../../agent/services/test-host.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { adminToken, ask, type Secured, startSecured, temporaryDirectory } from '../../server/security/secured.ts';
import { run } from '../command-line.ts';

let member: Secured;
const directory = temporaryDirectory();

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory.path, name), text, { mode: 0o600 });
  return join(directory.path, name);
}

const secretFile = fileWith('secret', clusterSecret);

beforeAll(async () => {
  member = await startSecured();
  return () => member.stop().finally(directory.remove);
});

const nodes = (...words: string[]) =>
  run(['nodes', '--url', member.url, ...words, '--cluster-secret-file', secretFile]);

async function invite(...words: string[]) {
  const { out, err } = await nodes('invite', ...words);
  expect(out, err).toMatch(/^chora-manifest setup \S+:\d+ mnt_\S+\n$/);
  const [, , address = '', invitation = ''] = out.trim().split(' ');
  const use = (node: string, token = newHostToken()) => enrol({ address, invitation, node, token });
  return { id: /invitation (\w+)/.exec(err)?.[1] ?? '', address, invitation, use };
}

function register(name: string) {
  const node = { name, address: '192.0.2.1', meta: {}, version: '1.0.0' };
  return member.ask(adminToken, 'PUT', '/v1/agent/hosted', { node, service: null, checks: [], maintenance: null });
}

async function auditOf(id: string): Promise<unknown[]> {
  const { entries } = (await member.ask(adminToken, 'GET', '/v1/audit')).body;
  return entries.filter(({ target }: { target?: string }) => target?.includes(id)).reverse();
}

test('each host gets a token for its own node, and the audit has each use', async () => {
  const { id, invitation, use } = await invite('db-*', '--write', 'pg,shop', '--uses', '3');
  const names = ['DB-1.example', 'db-1-example'];
  for (const node of names) {
    const token = newHostToken();
    const { members } = await use(node, token);
    expect((await ask(`${members[0]}/v1/whoami`, token)).body).toMatchObject({
      node,
      write: ['pg', 'shop'],
      admin: false,
    });
  }
  expect((await nodes('invitations')).out).toMatch(new RegExp(`${id} +db-\\* +write pg, shop +1 `));
  const uses = names.map((node) => ({
    operation: 'enrol-node',
    target: `${node} (invitation ${id})`,
    result: 'done',
    address: '127.0.0.1',
  }));
  expect(await auditOf(id)).toMatchObject([{ operation: 'invite-nodes' }, ...uses]);
  expect(member.lines.join()).not.toContain(invitation.split('.')[1]);
});

test('a host that has lost the response repeats the last use, which no other host can', async () => {
  const { use } = await invite('once-*');
  const token = newHostToken();
  expect(await use('once-1', token)).toEqual(await use('once-1', token));
  await expect(use('once-2')).rejects.toThrow('is used up');
  await expect(use('once-2', token)).rejects.toThrow('is used up');
});

test('a revoked and an expired invitation report how they have ended', async () => {
  const [revoked, expired] = [await invite('*'), await invite('*', '--expires', '1s')];
  expect(await nodes('revoke', revoked.id)).toMatchObject({ code: 0 });
  await expect(revoked.use('late')).rejects.toThrow(/was revoked.*nodes invite/);
  await expect.poll(async () => (await nodes('invitations')).out).not.toContain(expired.id);
  await expect(expired.use('late')).rejects.toThrow(/expired at 20.*nodes invite/);
  expect((await nodes('revoke', '0'.repeat(12))).err).toContain('No invitation for hosts has this id');
});

test.each([
  ['DELETE', undefined],
  ['PATCH', { admin: false }],
])('an invitation ends for good after a %s of the token that created it', async (method, body) => {
  const name = method.toLowerCase();
  const { use } = await invite('*', '--token', await member.create(name, { admin: true }));
  await member.ask(adminToken, method, `/v1/tokens/${name}`, body);
  await member.ask(adminToken, 'PATCH', `/v1/tokens/${name}`, { admin: true });
  await expect(use('orphan')).rejects.toThrow('the token that created it');
});

test('a wrong pin, a wrong secret and a shortened invitation enrol nobody', async () => {
  const { id, address, invitation } = await invite('*');
  const use = (text: string) => enrol({ address, invitation: text, node: 'pinned', token: newHostToken() });
  await expect(use(invitation.replace(/_\w+/, `_${'0'.repeat(32)}`))).rejects.toThrow('the invitation was not sent');
  await expect(use(invitation.replace(/\w+$/, '0'.repeat(40)))).rejects.toThrow('does not know the invitation');
  await expect(use(invitation.slice(0, -1))).rejects.toThrow('is damaged');
  expect(await auditOf(id)).toHaveLength(1);
});

test('a taken name and a name outside the pattern take no use, and "nodes remove" frees a name', async () => {
  const { use } = await invite('web-*', '--uses', '2');
  const first = newHostToken();
  await use('web-1', first);
  await register('web-2');
  await expect(use('WEB-1')).rejects.toThrow(/already has a token.*nodes remove WEB-1/);
  await expect(use('web-2')).rejects.toThrow('is already registered');
  await expect(use('mail')).rejects.toThrow('for nodes named "web-*", and this node is named "mail"');
  expect((await nodes('remove', 'web-1')).out).toContain('The token host-web-1 is deleted');
  expect((await member.ask(first, 'GET', '/v1/whoami')).status).toBe(401);
  expect((await nodes('remove', 'web-1')).err).toContain('There is no node');
  await use('web-1');
});

const isValid = async (token: string) => (await member.ask(token, 'GET', '/v1/whoami')).status === 200;
const startHost = (nodeName: string, token: string) =>
  new TestHost(member, { nodeName, tokens: { agent: token, default: token } }).start();

test('a host that has left at its shutdown returns with its token, until another host takes its name', async () => {
  const { use } = await invite('ip-*', '--uses', '3');
  const [first, second] = [newHostToken(), newHostToken()];
  await use('IP-1', first);
  const host = await startHost('IP-1', first);
  await host.services.leave();
  await host.restart();
  await expect(use('ip-1')).rejects.toThrow('is already registered');
  await host.services.leave();
  await member.ask(adminToken, 'PATCH', '/v1/tokens/host-ip-1', { add_write: ['pg'] });
  await use('ip-1', second);
  expect([await isValid(first), await isValid(second)]).toEqual([false, true]);
  await expect(use('ip-1')).rejects.toThrow('already has a token');
});

test('"consul leave" ends an enrolled token, and no token that an admin has created', async () => {
  const { use } = await invite('left-*', '--uses', '2');
  const [enrolled, created] = [newHostToken(), await member.create('left-2', { node: 'left-2' })];
  await use('left-1', enrolled);
  expect(await (await startHost('left-1', enrolled)).put('leave')).toBe(200);
  expect(await (await startHost('left-2', created)).put('leave')).toBe(200);
  expect([await isValid(enrolled), await isValid(created)]).toEqual([false, true]);
  await expect(use('left-2')).rejects.toThrow('already has a token');
});

test("another token cannot end a node's token by giving the reason of a departure", async () => {
  const token = newHostToken();
  await (await invite('kept')).use('kept', token);
  const { name, id } = (await register('kept')).body;
  const path = `/v1/services/${name}/${id}?reason=${encodeURIComponent(leftOnPurpose)}`;
  expect((await member.ask(await member.create('writer', { write: ['*'] }), 'DELETE', path)).status).toBeLessThan(300);
  expect(await isValid(token)).toBe(true);
});

test('"nodes remove" leaves a live node its token', async () => {
  const token = await member.create('alive', { node: 'alive' });
  await register('alive');
  expect((await nodes('remove', 'alive')).err).toContain('has not stopped sending heartbeats');
  expect((await member.ask(token, 'GET', '/v1/whoami')).status).toBe(200);
});

test.each([{ admin: true }, { backup: true }, { sources: ['*'] }, { uses: 0 }, { nodes: '**' }, { ca: 'a key' }])(
  'no invitation has %o',
  async (fields) => {
    expect((await member.ask(adminToken, 'POST', '/v1/node-invitations', { nodes: '*', ...fields })).status).toBe(400);
  },
);

test("with the operator's own certificate, the host gets the CA that the operator trusts", async () => {
  const ca = clientAuthorities(['of the company']);
  const { cert, key } = issueClientPortCertificate('of the company', ['127.0.0.1', 'localhost']);
  const own = await startSecured({ 'tls-cert': fileWith('cert', cert), 'tls-key': fileWith('key', key) });
  onTestFinished(() => own.stop());
  const { use } = await invite('*', '--url', own.url, '--ca', fileWith('ca', ca));
  expect((await use('own')).ca).toBe(ca);
});

test('a cluster without TLS enrols hosts too', async () => {
  const open = await startSecured({ secure: 'false' });
  onTestFinished(() => open.stop());
  const { use } = await invite('*', '--url', `http://127.0.0.1:${open.restPort}`);
  expect(await use('plain')).toEqual({ ca: undefined, members: [expect.stringMatching(/^http:/)] });
});
