import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { redeem } from '../../../../src/consensus/transport/tls/invitations.ts';
import { adminToken, ca, type Secured, startSecured, temporaryDirectory } from '../../../server/security/secured.ts';
import { run } from '../../command-line.ts';
import { type PreparedAnswer, ScriptedMember, type SeenRequest, statusOf } from '../../scripted-member.ts';

async function scripted(answer: (request: SeenRequest) => PreparedAnswer): Promise<ScriptedMember> {
  const member = await ScriptedMember.start(answer);
  onTestFinished(() => member.stop());
  return member;
}

/** Starts a Consul that has only keys. A key that ends with `gone` is deleted before it is read, and one with `hidden` is unreadable. */
function consulWith(keys: readonly string[]): Promise<ScriptedMember> {
  let listed = keys;
  return scripted(({ url, body }) => {
    if (url.pathname === '/v1/catalog/services') return { body: {} };
    if (url.pathname !== '/v1/txn') return { body: url.pathname === '/v1/kv/' ? listed : [] };
    listed = keys.filter((name) => !name.endsWith('gone'));
    const names = (body as { KV: { Key: string } }[]).map(({ KV }) => KV.Key);
    const OpIndex = names.findIndex((name) => /gone$|hidden$/.test(name));
    if (OpIndex >= 0) return { status: 409, body: { Errors: [{ OpIndex }] } };
    return { body: { Results: names.map((Key) => ({ KV: { Key, Value: 'c2VjcmV0', Flags: 0 } })) } };
  });
}

describe('at a secured member', () => {
  let member: Secured;
  let folder: string;
  let staging: string;
  const as = (token: string, line: string, input = '') =>
    run([...line.split(' '), '--url', member.url, '--ca', join(folder, 'ca.pem'), '--token', token], { input });
  const create = async (line: string) => (await as(adminToken, `token create ${line}`)).out.trim();
  const register = (token: string, id: string, environment: string) =>
    as(token, `register web --id ${id} --version 1.0.0 --interface CLI=web --environment ${environment}`);

  beforeAll(async () => {
    const directory = temporaryDirectory();
    folder = directory.path;
    writeFileSync(join(folder, 'ca.pem'), ca);
    member = await startSecured();
    staging = await create('staging --write * --environment staging --environment development,staging');
    return () => member.stop().finally(directory.remove);
  });

  test.each(['token list', 'token history', 'whoami'])('%s shows the environments', async (command) => {
    const { out } = await as(command === 'whoami' ? staging : adminToken, command);
    expect(out).toMatch(/write \*.*(staging, development|development, staging)/);
  });

  test('register, drain and apply name the environment that the token may not change', async () => {
    await register(adminToken, 'live', 'production');
    const entry = (id: string, environment: string) => ({
      name: 'web',
      id,
      interfaces: { CLI: 'web' },
      metadata: { environment },
    });
    const services = [entry('new', 'production'), entry('own', 'staging')];
    const applied = await as(staging, 'apply -', JSON.stringify({ services }));
    expect(applied.out).toBe('rejected web/new\ncreated web/own\n');
    for (const outcome of [
      applied,
      await register(staging, 'new', 'production'),
      await as(staging, 'drain web live'),
    ]) {
      expect(outcome).toMatchObject({ code: 5, err: expect.stringMatching(/production.*\[forbidden\]/) });
    }
  });

  test('import copies the instances of the environments of its token, and names the others', async () => {
    const entries = ['production', 'staging'].map((environment) => ({
      Node: { Node: 'n1', Address: '127.0.0.1' },
      Service: { ID: environment, Service: 'shop', Address: '', Port: 80, Tags: [], Meta: { environment } },
      Checks: [],
    }));
    const bodies: Record<string, unknown> = {
      '/v1/catalog/services': { shop: [] },
      '/v1/health/service/shop': entries,
    };
    const consul = await scripted(({ url }) => ({ body: bodies[url.pathname] ?? [] }));
    const { code, out, err } = await as(staging, `import consul ${consul.url}`);
    expect(out).toMatch(/production .* failed\n.*staging .* copied\n/);
    expect([code, err]).toEqual([5, expect.stringMatching(/production on 127.0.0.1: .*environment/)]);
  });

  test('a token has its rights on sources, which need a right on services', async () => {
    const token = await create('sync --source prod-a,lab-* --write web');
    expect((await as(token, 'whoami')).out).toContain('write web; hold sources prod-a, lab-*');
    expect((await as(adminToken, 'token create idle --source prod-a')).err).toContain("add --write 'PATTERN'");
  });

  test('a token has its rights on keys, and import copies only the keys that it may write', async () => {
    const token = await create('keys --read-keys a,b --write-keys app/');
    for (const { out } of [await as(token, 'whoami'), await as(adminToken, 'token list')]) {
      expect(out).toContain('read keys "a,b"; write keys "app/"');
    }
    const consul = await consulWith(['app/a', 'app/hidden', 'other']);
    const without = await as(staging, `import consul ${consul.url}`);
    expect([without.code, without.err]).toEqual([5, expect.stringMatching(/keys \(3\).* may not write them/)]);
    expect(consul.requests.filter(({ method }) => method !== 'GET')).toEqual([]);
    const { code, err } = await as(token, `import consul ${consul.url}`);
    expect([code, err]).toEqual([5, expect.stringContaining('Copied keys (1): "app/a"')]);
    expect(err).toMatch(/"other". Your token of Manifest may not.*\n.*"app\/hidden". CONSUL_HTTP_TOKEN may not/);
  });

  test('import succeeds although a key is deleted meanwhile', async () => {
    const consul = await consulWith(['a', 'gone']);
    const { code, err } = await as(adminToken, `import consul ${consul.url}`);
    expect([code, err]).toEqual([0, expect.stringContaining('Copied keys (1): "a"')]);
  });

  test.each([
    { status: 403, body: 'Permission denied' },
    { body: [], headers: { 'x-consul-results-filtered-by-acls': 'true' } },
  ])('import fails if Consul lists its keys as %j, unless it has --no-keys', async (listing) => {
    const consul = await scripted(({ url }) => (url.pathname === '/v1/kv/' ? listing : { body: {} }));
    expect((await as(adminToken, `import consul ${consul.url}`)).code).toBe(5);
    expect((await as(adminToken, `import consul ${consul.url} --no-keys`)).code).toBe(0);
  });

  test('import names every prepared query that it leaves behind', async () => {
    const queries = [...'abcdefg'].map((Name) => ({ Name }));
    const consul = await scripted(({ url }) => ({ body: url.pathname === '/v1/query' ? queries : {} }));
    const { err } = await as(adminToken, `import consul ${consul.url} --no-keys`);
    expect(err).toContain('prepared queries (7): "a", "b", "c", "d", "e", "f", "g".');
  });

  test('import fails for a key that the member refuses, and copies the other keys', async () => {
    const consul = await consulWith(['a', 'b'.repeat(5_000), 'c']);
    const { code, err } = await as(adminToken, `import consul ${consul.url}`);
    expect([code, err]).toEqual([1, expect.stringMatching(/Copied keys \(2\).*error: not all keys were copied/s)]);
    expect(err).not.toContain('c2VjcmV0');
  });

  test('a token for backups saves a backup and nothing more, and the audit names it', async () => {
    const token = await create('nightly --backup');
    expect((await as(token, 'whoami')).out).toMatch(/nightly .*backup/);
    expect((await as(token, `snapshot save ${join(folder, 'backup')}`)).code).toBe(0);
    for (const command of ['token list', 'member invite', 'member invitations', 'audit']) {
      expect((await as(token, command)).code, command).toBe(5);
    }
    expect((await as(adminToken, 'audit --since 1h')).out).toMatch(/ nightly +127.0.0.1 +\S+ +done\n/);
  });

  test('invitations are listed until they are revoked, used, or their token is deleted', async () => {
    const token = await create('contractor --admin');
    const invite = async (creator: string) => (await member.ask(creator, 'POST', '/v1/cluster/invitations', {})).body;
    const [orphan, revoked, used] = [await invite(token), await invite(adminToken), await invite(adminToken)];
    const ids = async () =>
      JSON.parse((await as(adminToken, 'member invitations -o json')).out).map(({ id }: { id: string }) => id);
    const use = (invitation: typeof used) =>
      redeem(invitation.address, invitation.token, () => ({ address: '127.0.0.1:1' }));
    expect(await ids()).toEqual([orphan.id, revoked.id, used.id]);
    await as(adminToken, 'token delete contractor');
    await expect(use(orphan)).rejects.toThrow(/token that created it was deleted/);
    expect((await as(adminToken, `member revoke ${revoked.id}`)).code).toBe(0);
    await expect(use(revoked)).rejects.toThrow(/does not accept the invitation/);
    await use(used);
    expect(await ids()).toEqual([]);
    expect((await as(adminToken, `member revoke ${used.id}`)).code).toBe(3);
    expect((await as(adminToken, 'audit')).out).toMatch(
      new RegExp(`use-invitation .*${used.id}.* admin-token .* done`),
    );
  });
});

test.each([
  ['--admin --environment staging', /admin token cannot be limited/],
  ['--read --environment staging', /limits only writes/],
])('token create refuses %s', async (flags, message) => {
  const member = await scripted(() => ({}));
  const { code, err } = await run(['token', 'create', 'a', ...flags.split(' '), '--url', member.url]);
  expect([code, err, member.requests]).toEqual([2, expect.stringMatching(message), []]);
});

test('whoami shows the environments of each rule that a JWT matches', async () => {
  const grants = [{ write: ['*'], environments: ['staging'] }, { write: ['web'] }];
  const body = { kind: 'workload', name: 'ci', write: ['*', 'web'], admin: false, grants, expires_at: null };
  const member = await scripted(() => ({ body: { ...body, read_keys: ['a/'] } }));
  expect((await run(['whoami', '--url', member.url])).out).toContain(' write * in staging; write web; read keys "a/" ');
});

test('audit reads pages up to --limit, and escapes the text of clients', async () => {
  const entry = {
    at: 'now',
    operation: 'invite',
    identity: 'a\u001b[2J\n\u202e',
    address: '::1',
    member: 'a',
    result: 'done',
    count: 1,
  };
  const member = await scripted(({ url }) => ({
    body: { entries: Array(Number(url.searchParams.get('limit'))).fill(entry), next: 7 },
  }));
  const { out, err } = await run(['audit', '--limit', '1001', '--url', member.url]);
  expect(member.requests.map(({ url }) => url.search)).toEqual(['?limit=1000', '?limit=1&before=7']);
  expect([out.trimEnd().split('\n').length, out.includes('\u001b'), out.includes('\u202e')]).toEqual([
    1002,
    false,
    false,
  ]);
  expect(err).toContain('Raise --limit');
});

test('the commands for invitations ask every member, and fail if a member does not respond', async () => {
  const addresses: string[] = [];
  const start = (node: string, id: string) =>
    scripted(({ url }) => {
      const members = statusOf().members.map((each, i) => ({ ...each, rest_address: addresses[i] ?? '' }));
      const invitations = [{ id, node: 'node-4', role: 'voter', created_by: 'ops', expires_at: 'soon' }];
      return {
        body: url.pathname === '/v1/cluster' ? statusOf('node-1', { node, members }) : { member: node, invitations },
      };
    });
  const [first, second] = [await start('node-1', 'aaaaaaaaaaaa'), await start('node-2', 'bbbbbbbbbbbb')];
  addresses.push(first.url, second.url);
  const command = (...words: string[]) => run(['member', ...words, '--url', first.url]);
  expect(await command('invitations')).toEqual({
    code: 4,
    out: expect.stringMatching(/aaaaaaaaaaaa .*node-1.*\nbbbbbbbbbbbb .*node-2/),
    err: expect.stringContaining('node-3 does not respond'),
  });
  expect((await command('revoke', 'bbbbbbbbbbbb')).code).toBe(0);
  expect(second.last.method).toBe('DELETE');
  expect(await command('revoke', 'cccccccccccc')).toMatchObject({
    code: 4,
    err: expect.stringContaining('may still be open'),
  });
  expect(await command('revoke', 'mjt_secret')).toMatchObject({ code: 2, err: expect.not.stringContaining('mjt_') });
});
