import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../../../src/client/index.ts';
import { hashOf, newToken } from '../../../../../src/server/api/access/secrets.ts';
import { operations } from '../../../../../src/server/api/operations.ts';
import { reminderOf } from '../../../../../src/shared/model/advice/findings.ts';
import { run } from '../../../../cli/command-line.ts';
import { freePorts } from '../../../../harness/cluster.ts';
import { adminToken, ca, startSecured, temporaryDirectory } from '../../../security/secured.ts';
import { bearer } from '../member-apis.ts';
import { ask, succeed } from '../nodes/hosts.ts';
import { placed, useLimitedReader, webRights } from './fixture.ts';

const cluster = useLimitedReader();

test('exactly these reads are open to limited readers', () => {
  const open = Object.entries(operations).flatMap(([name, operation]) =>
    'forLimitedReaders' in operation ? name : [],
  );
  expect(open.sort().join(' ')).toBe(
    'awaitClaim capabilities directory follow health history instances instancesOfEach list listing mcpMessage readKeys readKeysAtomically readSessions status watch whoAmI',
  );
});

test.each([
  [{ read_services: [] }, 'Name at least one service'],
  [{ read_services: ['Billing'] }, 'Use the name of a service'],
  [{ read_services: ['a'], environments: ['pr-1-on-staging-*'] }, 'further environment'],
  [{ read_services: ['a'], admin: true }, 'cannot be limited'],
  [{ read_services: ['a'], backup: true }, 'cannot be limited'],
])('a token with %j is refused', async (rights, problem) => {
  const answer = await ask(cluster.apis.url, 'operator', ['POST', '/tokens', { name: 'refused', ...rights }]);
  expect(answer).toMatchObject({ status: 400, text: expect.stringContaining(problem) });
});

test('gRPC creates a limited token with a method of its own, and never with an empty limit', async () => {
  const call = (method: string, request: object, token = 'operator') =>
    cluster.apis.client.call(`manifest.v1.${method}`, request, bearer(token));
  const request = { token: { name: 'over-grpc', write: ['web'] } };
  expect(await call('Admin/CreateLimitedToken', request)).toMatchObject({ error: { field: 'read_services' } });
  const created = await call('Admin/CreateLimitedToken', { ...request, read_services: ['billing'] });
  const { token } = Object(created).response.token;
  expect(Object(await call('Cluster/WhoAmI', {}, token)).response).toMatchObject({
    write: ['web'],
    read_services: ['billing'],
  });
});

test('an update of another right keeps the limit, and only its own flag removes it', async () => {
  const { command } = cluster;
  const created = await command(
    'operator',
    'token',
    'create',
    'kept',
    '--read-services',
    'a,b-*',
    '--environment',
    'dev',
  );
  expect(created.err).toBe(
    'Created the token kept (read services a, b-* in development). Save it now: it is not shown again.\n',
  );
  await command('operator', 'token', 'update', 'kept', '--write', 'c');
  expect((await command(created.out.trim(), 'whoami')).out).toContain(
    'write c in development; read services a, b-* in development',
  );
  expect((await command('operator', 'token', 'update', 'kept', '--backup')).err).toContain('cannot be limited');
  expect((await command('operator', 'token', 'update', 'kept', '--clear', 'read-services')).out).not.toContain(
    'read services',
  );
  expect((await command('operator', 'token', 'create', 'both', '--read', '--read-services', 'a')).code).toBe(2);
});

test('a host gets the limit of its invitation', async () => {
  const { secured } = cluster.apis;
  const flags = ['--url', secured.url, '--token', adminToken, '--ca', caFile(), '--json'];
  const invited = await run(['nodes', 'invite', 'db-*', '--read-services', 'billing', ...flags]);
  const [secret, token] = [JSON.parse(invited.out).invitation.split('.')[1], newToken()];
  await secured.ask(null, 'POST', '/v1/enrolments', { secret, node: 'db-1', token_hash: hashOf(token) });
  const identity = await run(['whoami', '--url', secured.url, '--token', token, '--ca', caFile(), '--json']);
  expect(JSON.parse(identity.out)).toMatchObject({
    node: 'db-1',
    read_services: ['billing'],
  });
});

test.each(['url', 'gateway'] as const)('a view at the %s follows each change of what its token sees', async (base) => {
  const { apis } = cluster;
  const name = `changing-${base}`;
  const authToken = await apis.secured.create(name);
  const client = new ManifestClient(apis[base], { authToken });
  onTestFinished(() => client.close());
  const ids = new Set<string>();
  const watching = async () => {
    for await (const event of client.watch({ services: ['billing'], initial: true })) {
      if (event.type === 'compacted') ids.clear();
      else if ('record' in event) ids.add(event.record.id);
    }
  };
  watching().catch(() => {});
  const shown = () => expect.poll(() => [...ids].sort());
  const update = (rights: object) => succeed(apis.url, 'operator', ['PATCH', `/tokens/${name}`, rights]);
  await shown().toEqual(['billing-1', 'secret-1']);

  await update(webRights);
  // This change arrives before the member's timer ends the watch.
  await apis.registry.register(placed('billing', 'secret-late', 'production'));
  await shown().toEqual(['billing-1']);

  await apis.registry.deregister({ name: 'billing', id: 'secret-late' });
  await update({ environments: null });
  await shown().toEqual(['billing-1', 'secret-1']);
});

test('a watch that names only its revision starts over after its token was narrowed', async () => {
  const { apis } = cluster;
  const authToken = await apis.secured.create('narrowed');
  const from = (await apis.registry.list({})).revision;
  await succeed(apis.url, 'operator', ['PATCH', '/tokens/narrowed', webRights]);
  const client = new ManifestClient(apis.url, { authToken });
  onTestFinished(() => client.close());
  expect((await client.watch({ from }).next()).value).toMatchObject({ type: 'compacted' });
});

test('an update that does not change what a token sees lets its watch continue', async () => {
  const { apis } = cluster;
  const authToken = await apis.secured.create('steady', webRights);
  const from = (await apis.registry.list({})).revision;
  await succeed(apis.url, 'operator', ['PATCH', '/tokens/steady', { read_keys: ['app/'] }]);
  const client = new ManifestClient(apis.url, { authToken });
  onTestFinished(() => client.close());
  expect((await client.watch({ from }).next()).value).toMatchObject({ type: 'progress' });
});

test('the status and "token create" name the settings that undo a limit, once a token has one', async () => {
  const [dnsPort] = await freePorts(1);
  const open = await startSecured({ anonymous: 'read', 'dns-port': `${dnsPort}` });
  onTestFinished(() => open.stop());
  await open.create('unlimited');
  expect(reminderOf(await open.member.cluster.status())).toBeNull();
  const flags = ['--url', open.url, '--token', adminToken];
  const { out, err } = await run(['token', 'create', 'web', '--read-services', 'billing', ...flags], {
    environment: { MANIFEST_CA_FILE: caFile() },
  });
  expect(err.match(/^warning: .*$/gm)).toEqual([
    expect.stringContaining('--anonymous none'),
    expect.stringContaining('--dns-allow'),
  ]);
  expect(reminderOf(await open.member.cluster.status())).toMatch(/--anonymous none.*--dns-allow/);
  expect(reminderOf(await cluster.apis.secured.member.cluster.status())).toBeNull();
  expect((await open.ask(out.trim(), 'GET', '/v1/cluster')).body).toMatchObject({ advice: null, findings: [] });
});

test('the commands warn if the right to write every service undoes the limit', async () => {
  const flags = ['--url', cluster.apis.secured.url, '--token', adminToken, '--ca', caFile()];
  const warns = async (line: string) => {
    const { code, err } = await run([...line.split(' '), ...flags]);
    expect(code, err).toBe(0);
    return err.includes("warning: --write '*'");
  };
  expect(await warns('token create narrow --write web-* --read-services a')).toBe(false);
  expect(await warns('token create writer --write *')).toBe(false);
  expect(await warns('token create meant --write * --read-services * --environment staging')).toBe(false);
  expect(await warns('token create wide --write * --read-services a')).toBe(true);
  expect(await warns('token update narrow --add-write *')).toBe(true);
  expect(await warns('token update writer --read-services a')).toBe(true);
  expect(await warns('nodes invite wide-* --write * --read-services a')).toBe(true);
});

function caFile(): string {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  writeFileSync(join(path, 'ca.pem'), ca);
  return join(path, 'ca.pem');
}
