import { execFileSync } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { advising } from '../../../harness/advice.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { operatorFor, type RestTestServer, startInside } from '../../../server/api/servers.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember, statusOf, stream } from '../../scripted-member.ts';

const secret = 'a-secret-of-a-cluster-that-only-tests-know';
const refusal = { status: 400, body: { error: 'validation_error', message: 'The cluster would stop.' } };
const asked: string[] = [];
let testServer: RestTestServer;
let folder: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'manifest-member-'));
  const operator = operatorFor([secret], asked);
  const removeMember = async (id: string) => {
    if (id === 'node-9') throw new RegistryError('not_found', 'There is no member "node-9".');
    if (id === 'node-8') throw new RegistryError('outcome_unknown', 'node-8 was not removed within 5 s.');
    await operator.removeMember(id);
  };
  testServer = await startInside({ operator: { ...operator, removeMember } });
});
afterEach(async () => {
  await testServer.close();
  rmSync(folder, { recursive: true });
});

function member(knownSecret: string, ...words: readonly string[]) {
  const file = join(folder, 'secret');
  writeFileSync(file, `${knownSecret}\n`);
  return run([
    'member',
    ...words.slice(0, 1),
    '--url',
    testServer.url,
    '--cluster-secret-file',
    file,
    ...words.slice(1),
  ]);
}

test('operators change the members with the cluster secret', async () => {
  expect(await member(secret, 'remove', 'node-2')).toEqual({
    code: 0,
    out: expect.stringMatching(
      /^node-2 has left the cluster\. It did not respond\. Do not start it again\.\n.*"Replace the secret".*\n.*tolerate.*\n$/,
    ),
    err: '',
  });
  expect((await member(secret, 'transfer-leader', 'node-3')).out).toBe('node-3 leads the cluster.\n');
  expect(asked).toEqual(['remove node-2', 'lead node-3']);
});

test('an invitation is one command on standard output', async () => {
  const { out, err } = await member(secret, 'replace', 'node-2', '--valid-minutes', '5');
  expect(out).toBe('chora-manifest join 10.0.0.1:8503 mjt_token\n');
  expect(err).toMatch(/^To add node-4 in place of node-2, run this on the new machine/);
  expect(asked.at(-1)).toBe('invite for 300 s in place of node-2');
});

test('join does not use an invitation for a data directory that has data', async () => {
  writeFileSync(join(folder, 'data'), '');
  const invitation = `mjt_${'a'.repeat(43)}.${'b'.repeat(32)}`;
  const { code, err } = await run(['join', '127.0.0.1:1', invitation, '--data-dir', folder]);
  expect([code, err]).toEqual([1, expect.stringContaining('is not empty')]);
});

test('join explains how to start the member that a data directory already has', async () => {
  const config = join(folder, 'options.json');
  writeFileSync(config, '{}');
  const invitation = `mjt_${'a'.repeat(43)}.${'b'.repeat(32)}`;
  const { err } = await run(['join', '127.0.0.1:1', invitation, '--data-dir', folder]);
  expect(err).toContain(`chora-manifest serve --config ${config}`);
});

test('join accepts --rejoin, although it does not know the peers yet', async () => {
  writeFileSync(join(folder, 'data'), '');
  const invitation = `mjt_${'a'.repeat(43)}.${'b'.repeat(32)}`;
  const { code, err } = await run(['join', '127.0.0.1:1', invitation, '--data-dir', folder, '--rejoin', 'true']);
  // The data directory is checked after the options.
  expect([code, err]).toEqual([1, expect.stringContaining('is not empty')]);
});

test.each([
  [5, 0, 'n1', 0, 'Without n1: 4 voters, one more failure tolerated. Nothing was changed.'],
  [4, 0, 'n1', 0, 'Without n1: 3 voters, one more failure tolerated.'],
  [4, 1, 'n4', 0, 'Without n4: 3 voters, one more failure tolerated.'],
  [4, 1, 'n1', 0, 'Without n1: 3 voters, no more failures tolerated.'],
  [3, 1, 'n1', 2, 'the cluster would stop. First start n3'],
  [3, 0, 'n9', 3, 'There is no member "n9".'],
  [1, 0, 'n1', 2, 'n1 is the only voting member.'],
  [3, 2, 'n3', 4, 'Fewer than a majority of the members are running'],
])('a dry run with %i voters, %i of them stopped, removes nothing (%s)', async (voters, stopped, id, code, text) => {
  const [template] = statusOf().members;
  const running = voters - stopped;
  const members = Array.from({ length: voters }, (_, i) => ({ ...template, id: `n${i + 1}`, reachable: i < running }));
  const failures_tolerated = running - Math.floor(voters / 2) - 1;
  const scripted = await ScriptedMember.start(() => ({ body: statusOf('n1', { members, failures_tolerated }) }));
  const result = await member(secret, 'remove', id, '--dry-run', '--url', scripted.url);
  await scripted.stop();
  expect([result.code, result.out + result.err]).toEqual([code, expect.stringContaining(text)]);
  expect(scripted.requests.map(({ method }) => method)).toEqual(['GET']);
});

test('a removal states how many failures the cluster tolerates afterwards', async () => {
  const [template] = statusOf().members;
  const members = [1, 2, 3].map((i) => ({ ...template, id: `n${i}`, reachable: true }));
  const scripted = await ScriptedMember.start(() => ({ body: statusOf('n1', { members, failures_tolerated: 1 }) }));
  const { code, out } = await member(secret, 'remove', 'n3', '--url', scripted.url);
  await scripted.stop();
  expect([code, out]).toEqual([0, expect.stringMatching(/\nWithout n3: 2 voters, no failure tolerated\.\n$/)]);
  expect(scripted.requests.map(({ method }) => method)).toEqual(['GET', 'DELETE', 'GET']);
});

test('a removal does not count a voter that somebody else removed meanwhile', async () => {
  const [template] = statusOf().members;
  let members = [1, 2, 3, 4].map((i) => ({ ...template, id: `n${i}`, reachable: true }));
  const scripted = await ScriptedMember.start(({ method }) => {
    if (method === 'DELETE') members = members.slice(0, 2);
    return { body: statusOf('n1', { members, failures_tolerated: members.length === 4 ? 1 : 0 }) };
  });
  const { code, out } = await member(secret, 'remove', 'n4', '--url', scripted.url);
  await scripted.stop();
  expect([code, out]).toEqual([0, expect.stringMatching(/status" shows how many failures the cluster tolerates now/)]);
});

test('a removal warns if the cluster then needs a drained member', async () => {
  const [template] = statusOf().members;
  const members = [1, 2, 3].map((i) => ({ ...template, id: `n${i}`, reachable: true, drained: i === 2 }));
  const scripted = await ScriptedMember.start(() => ({ body: statusOf('n1', { members, failures_tolerated: 1 }) }));
  const dryRun = async (id: string) => (await member(secret, 'remove', id, '--dry-run', '--url', scripted.url)).out;
  const [other, drained] = [await dryRun('n3'), await dryRun('n2')];
  await scripted.stop();
  expect(other).toContain('Do not stop n2 now');
  expect(drained).not.toContain('Do not stop');
});

test('a member that does not respond delays its own removal only briefly', async () => {
  const suspended = await ScriptedMember.start(() => ({ hold: true }));
  const startedMs = performance.now();
  const { code } = await member(secret, 'remove', 'node-2', '--url', `${suspended.url},${testServer.url}`);
  await suspended.stop();
  expect(code).toBe(0);
  // The command would otherwise wait for 30 s.
  expect(performance.now() - startedMs).toBeLessThan(20_000);
});

test('a refused removal is not sent to a suspended member, which would carry it out later', async () => {
  const suspended = await ScriptedMember.start(({ method }) => (method === 'GET' ? { hangUp: true } : { body: {} }));
  const refusing = await ScriptedMember.start(({ method }) => (method === 'GET' ? { body: statusOf() } : refusal));
  const { code } = await member(secret, 'remove', 'node-2', '--url', `${suspended.url},${refusing.url}`);
  await Promise.all([suspended.stop(), refusing.stop()]);
  expect([code, suspended.last.method]).toEqual([2, 'GET']);
});

test('a removal that one member may have received is not reported as refused', async () => {
  const members = await Promise.all(
    [refusal, { hangUp: true }].map((response) =>
      ScriptedMember.start(({ method }) => (method === 'GET' ? { body: statusOf() } : response)),
    ),
  );
  const { code, err } = await member(secret, 'remove', 'node-2', '--url', members.map(({ url }) => url).join(','));
  await Promise.all(members.map((each) => each.stop()));
  expect([code, err]).toEqual([4, expect.stringMatching(/broke the connection.*\n.*may still/)]);
});

test('errors report what is wrong, without hints that do not help', async () => {
  expect(await member(secret, 'remove', 'node-9')).toMatchObject({
    code: 3,
    err: 'error: There is no member "node-9".\n',
  });
  expect(await member(secret, 'remove', 'node-8')).toMatchObject({
    code: 4,
    err: 'error: node-8 was not removed within 5 s.\n',
  });
  const { code, err } = await member(`another-${secret}`, 'transfer-leader', 'node-3');
  expect([code, err]).toEqual([5, expect.stringMatching(/^error: .*--cluster-secret-file\.\n$/)]);
});

test('a backup that is stopped by a signal leaves no file', async () => {
  const slow = await ScriptedMember.start(() => stream('the beginning'));
  const signals = new EventEmitter();
  const flags = ['--cluster-secret-file', join(folder, 'secret')];
  writeFileSync(join(folder, 'secret'), `${secret}\n`);
  const saving = run(['snapshot', 'save', join(folder, 'backup'), '--url', slow.url, ...flags], { signals });
  await waitFor(() => readdirSync(folder).length > 1 || undefined, { what: 'a file' });
  signals.emit('SIGTERM');
  expect(await saving).toEqual({ code: 1, out: '', err: 'error: stopped by SIGTERM\n' });
  expect(readdirSync(folder)).toEqual(['secret']);
  await slow.stop();
});

test.each(['-', 'pipe'])('a backup is not written to "%s", which it would replace by a file', async (name) => {
  const file = name === '-' ? name : join(folder, name);
  if (name === 'pipe') execFileSync('mkfifo', [file]);
  const { code, out, err } = await run(['snapshot', 'save', file, '--url', testServer.url]);
  expect([code, out, err]).toEqual([
    2,
    '',
    `error: "${file}" is not a regular file. Save the backup to one, and copy it from there.\n`,
  ]);
});

test.each(['data', 'dev'])('in a folder of both serve and dev, finds the secret in .manifest/%s', async (right) => {
  for (const name of ['data', 'dev']) {
    mkdirSync(join(folder, '.manifest', name), { recursive: true });
    writeFileSync(join(folder, '.manifest', name, 'cluster-secret'), name === right ? secret : `other-${secret}`);
  }
  const before = process.cwd();
  process.chdir(folder);
  onTestFinished(() => process.chdir(before));
  expect((await run(['member', 'transfer-leader', 'node-3', '--url', testServer.url])).code).toBe(0);
  expect((await member(`named-${secret}`, 'transfer-leader', 'node-2')).code).toBe(5);
  expect(asked.at(-1)).toBe('lead node-3');
});

test.each([
  ['snapshot save', 2],
  ['member remove', 4],
])('%s refuses addresses of different clusters', async (command, reads) => {
  const members = await Promise.all(
    ['d00d', 'beef'].map((id) => ScriptedMember.start(() => ({ body: statusOf('node-1', { cluster_identity: id }) }))),
  );
  const url = members.map((each) => each.url).join(',');
  const { code, err } = await run([...command.split(' '), join(folder, 'target'), '--url', url]);
  await Promise.all(members.map((each) => each.stop()));
  expect([code, err]).toEqual([1, expect.stringMatching(/different clusters\n.*d00d\n.*beef\n/)]);
  expect(members.flatMap(({ requests }) => requests.map(({ url }) => url.pathname))).toEqual(
    Array(reads).fill('/v1/cluster'),
  );
});

test('a member without a leader is asked after those that have one', async () => {
  const waiting = await ScriptedMember.start(() => ({ body: statusOf(null, { cluster_identity: null }) }));
  const { code } = await member(secret, 'remove', 'node-2', '--url', `${waiting.url},${testServer.url}`);
  await waiting.stop();
  expect([code, waiting.requests.map(({ method }) => method)]).toEqual([0, ['GET', 'GET']]);
});

/** Drains node-2, which the status describes with `own`. The result has the writes that node-1 and node-2 have got. */
async function drainSecond(status: object, own: object, ...flags: readonly string[]) {
  const members = statusOf().members.map((each) => ({
    ...each,
    ...{ reachable: true, rest_address: '' },
    ...(each.id === 'node-2' && own),
  }));
  const start = (node: string) =>
    ScriptedMember.start(() => ({ body: statusOf('node-3', { node, members, ...status }) }));
  const both = await Promise.all([start('node-1'), start('node-2')]);
  const result = await member(secret, 'drain', 'node-2', '--url', both.map(({ url }) => url).join(','), ...flags);
  await Promise.all(both.map((each) => each.stop()));
  return { ...result, writes: both.map(writesOf) };
}

const writesOf = ({ requests }: ScriptedMember) =>
  requests.flatMap(({ method }) => (method === 'GET' ? [] : method)).join();

const withoutFiles = (id: string) => ({
  failures_tolerated: 1,
  ...advising('Files are missing.', { code: 'missing-files', members: [id] }),
});

test.each([
  ['a voter that the cluster can spare', { failures_tolerated: 1 }, {}],
  ['a voter while another member lacks files', withoutFiles('node-20'), {}],
  ['a standby while no failure is tolerated', { failures_tolerated: 0 }, { voter: false, member_role: 'standby' }],
  ['a replica while no failure is tolerated', { failures_tolerated: 0 }, { voter: false, member_role: 'replica' }],
])('drain asks the member itself, and allows the stop of %s', async (_title, status, own) => {
  const out = 'node-2 is drained. You can stop it now.\n';
  expect(await drainSecond(status, own)).toEqual({ code: 0, out, err: '', writes: ['', 'PUT'] });
});

test.each([
  ['the cluster tolerates no failure', { failures_tolerated: 0 }],
  ['it could not start again', withoutFiles('node-2')],
])('drain needs --force for a member that must not stop because %s', async (cause, status) => {
  const [refused, forced] = await Promise.all([drainSecond(status, {}), drainSecond(status, {}, '--force')]);
  expect(refused).toEqual({ code: 9, out: '', err: expect.stringContaining(cause), writes: ['', ''] });
  expect(forced).toMatchObject({ code: 0, out: `node-2 is drained. Do not stop it: ${cause}.\n`, writes: ['', 'PUT'] });
});

test.each([
  ['another voter fails', { body: statusOf('node-3', { node: 'node-2', failures_tolerated: 0 }) }, 'tolerates no'],
  ['its status fails', refusal, 'has not confirmed'],
])('drain is undone and refused if %s meanwhile', async (_, later, text) => {
  let response: typeof later = { body: statusOf('node-3', { node: 'node-2', failures_tolerated: 1 }) };
  const first = response;
  const drained = await ScriptedMember.start(({ method }) => {
    if (method === 'PUT') response = later;
    return method === 'GET' ? response : first;
  });
  const { code, err } = await member(secret, 'drain', 'node-2', '--url', drained.url);
  await drained.stop();
  expect([code, err, writesOf(drained)]).toEqual([9, expect.stringContaining(text), 'PUT,DELETE']);
});

test('drain ends with 9 if the member itself refuses', async () => {
  const body = statusOf('node-3', { node: 'node-2', failures_tolerated: 1 });
  const needed = await ScriptedMember.start(({ method }) => (method === 'PUT' ? refusal : { body }));
  const { code, err } = await member(secret, 'drain', 'node-2', '--url', needed.url);
  await needed.stop();
  expect([code, err]).toEqual([9, expect.stringContaining('The cluster would stop.')]);
});

test('drain allows the stop if no failure is tolerated only for a moment after the change of leader', async () => {
  const tolerated = [1, 1, 0, 0];
  const drained = await ScriptedMember.start(() => ({
    body: statusOf('node-3', { node: 'node-2', failures_tolerated: tolerated.shift() ?? 1 }),
  }));
  const { out } = await member(secret, 'drain', 'node-2', '--url', drained.url);
  await drained.stop();
  expect([out, tolerated]).toEqual(['node-2 is drained. You can stop it now.\n', []]);
});

test('the member that is to be replaced does not issue the invitation, which would end when it stops', async () => {
  const invitation = { token: 'mjt_token', address: '10.0.0.2:8503', node: 'node-4' };
  const start = (node: string) =>
    ScriptedMember.start(({ method }) => ({ body: method === 'GET' ? statusOf('node-1', { node }) : invitation }));
  const members = await Promise.all([start('node-1'), start('node-2')]);
  const { err } = await member(secret, 'replace', 'node-1', '--url', members.map(({ url }) => url).join(','));
  await Promise.all(members.map((each) => each.stop()));
  expect(members.map(({ last }) => last.method)).toEqual(['GET', 'POST']);
  expect(err).toContain('while the member at 10.0.0.2:8503 keeps running');
});

test('--config also names the address of the member, unless --url or MANIFEST_URL does', async () => {
  const config = join(folder, 'config.json');
  const { hostname: host, port } = new URL(testServer.url);
  writeFileSync(config, JSON.stringify({ host, 'rest-port': Number(port), 'cluster-secret': secret }));
  const words = ['member', 'transfer-leader', 'node-3'];
  expect((await run([...words, '--config', config])).code).toBe(0);
  expect((await run(words, { environment: { MANIFEST_CONFIG: config } })).code).toBe(0);
  const other = 'http://127.0.0.1:2';
  expect((await run([...words, '--config', config, '--url', other])).err).toContain(other);
  expect((await run([...words, '--config', config], { environment: { MANIFEST_URL: other } })).err).toContain(other);
});

test('a backup replaces no other file, and needs an existing directory', async () => {
  const file = join(folder, 'secret');
  writeFileSync(file, secret);
  const save = (target: string) =>
    run(['snapshot', 'save', target, '--url', testServer.url, '--cluster-secret-file', file]);
  expect(await save(file)).toMatchObject({ code: 2, err: expect.stringContaining('exists and is not a backup') });
  expect(await save(join(folder, 'a', 'b'))).toMatchObject({ code: 2, err: expect.stringContaining('no directory') });
});

test('a removal that one member could not confirm is not reported as a wrong name by the next one', async () => {
  const body = { error: 'outcome_unknown', message: 'The removal of node-9 was not confirmed.' };
  const first = await ScriptedMember.start(({ url }) =>
    url.pathname === '/v1/cluster' ? { body: statusOf() } : { status: 504, body },
  );
  const second = await ScriptedMember.start(({ url }) =>
    url.pathname === '/v1/cluster'
      ? { body: statusOf() }
      : { status: 404, body: { error: 'not_found', message: 'There is no member "node-9".' } },
  );
  const { code, err } = await member(secret, 'remove', 'node-9', '--url', `${first.url},${second.url}`);
  await Promise.all([first.stop(), second.stop()]);
  expect([code, err]).toEqual([4, `error: ${body.message}\n`]);
});

test('a backup whose connection breaks reports the failure, and leaves no file', async () => {
  const server = createServer((_request, response) => response.write('part', () => response.destroy()));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { code, err } = await run(['snapshot', 'save', join(folder, 'backup'), '--url', url]);
  expect([code, err]).toEqual([4, expect.stringContaining('the member stopped sending the backup')]);
  expect(readdirSync(folder)).toEqual([]);
});

test('other programs can change the members with the token that "member token" prints', async () => {
  const file = join(folder, 'secret');
  writeFileSync(file, secret);
  const { out } = await run(['member', 'token', '--cluster-secret-file', file]);
  const headers = { authorization: `Bearer ${out.trim()}` };
  expect((await fetch(`${testServer.url}/v1/cluster/leader/node-3`, { method: 'PUT', headers })).ok).toBe(true);
  expect(asked.at(-1)).toBe('lead node-3');
});

test('if --url names only the member that is to be removed, another member of its cluster is asked', async () => {
  const start = (node: string, more = {}) =>
    ScriptedMember.start(() => ({ body: statusOf('node-1', { node, ...more }) }));
  const others = await Promise.all([start('node-2', { cluster_identity: 'beef' }), start('node-3')]);
  const members = statusOf().members.map((each, i) => ({ ...each, rest_address: others[i - 1]?.url ?? '' }));
  const leaving = await start('node-1', { members });
  const { code } = await member(secret, 'remove', 'node-1', '--url', leaving.url);
  const all = [leaving, ...others];
  await Promise.all(all.map((each) => each.stop()));
  expect([code, ...all.map(({ last }) => last.method)]).toEqual([0, 'GET', 'GET', 'DELETE']);
});

test('a backup is not read from a pipe', async () => {
  execFileSync('mkfifo', [join(folder, 'pipe')]);
  const { code, err } = await run(['snapshot', 'inspect', join(folder, 'pipe')]);
  expect([code, err]).toEqual([2, expect.stringContaining('Write the backup to a file first')]);
});

test.each([[['remove', 'node-2', '--dry-run']], [['drain', 'node-2']]])(
  '%j does not rely on the old list of members that a removed one has',
  async (words) => {
    const body = statusOf(
      null,
      advising('node-1 was removed from the cluster. Stop it.', { code: 'removed', members: ['node-1'] }),
    );
    const removed = await ScriptedMember.start(() => ({ body }));
    const { code, err } = await member(secret, ...words, '--url', removed.url);
    await removed.stop();
    expect([code, err]).toEqual([4, expect.stringContaining('node-1 was removed from the cluster')]);
  },
);

test.each([
  ['node-1', true, 'GET'],
  ['node-2', false, 'GET,DELETE,GET'],
])('remove keeps an intact voter while the others need one that lost files (%s)', async (id, isRefused, methods) => {
  const members = statusOf().members.map((each) => ({ ...each, reachable: true, rest_address: '' }));
  const body = statusOf('node-3', {
    node: 'node-3',
    members,
    ...advising('Do not restart node-2, because …', { code: 'missing-files', members: ['node-2'] }),
  });
  const asked = await ScriptedMember.start(() => ({ body }));
  const { code, err } = await member(secret, 'remove', id, '--url', asked.url);
  await asked.stop();
  expect(asked.requests.map(({ method }) => method).join()).toBe(methods);
  expect([code !== 0, err.includes('node-2 could not start again')]).toEqual([isRefused, isRefused]);
});

test('a member that has just started is asked after one that has received reports from the others', async () => {
  const heard = statusOf().members.map((each) => ({ ...each, reachable: true, last_contact_ms: 5 }));
  const started = await ScriptedMember.start(() => ({ body: statusOf() }));
  const other = await ScriptedMember.start(() => ({
    body: statusOf('node-1', { node: 'node-2', members: heard, failures_tolerated: 1 }),
  }));
  const { out } = await member(secret, 'remove', 'node-2', '--dry-run', '--url', `${started.url},${other.url}`);
  await Promise.all([started.stop(), other.stop()]);
  expect(out).toContain('Without node-2: 2 voters');
});
