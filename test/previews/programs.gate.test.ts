/** What the TypeScript client and the commands do in a preview. `test_own_registrations.py` has the cases for Python. */

import { EventEmitter } from 'node:events';
import { createServer } from 'node:http';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { ManifestClient } from '../../src/client/index.ts';
import { directoryWith } from '../agent/config/directories.ts';
import { run } from '../cli/command-line.ts';
import { ScriptedMember } from '../cli/scripted-member.ts';
import { type MemberApis, startMemberApis } from '../server/api/access/member-apis.ts';
import { ask, hosting, succeed } from '../server/api/access/nodes/hosts.ts';

const preview = 'pr-12-on-staging';
let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({}, 'write');
  return () => apis.stop();
});

const body = (name: string, id: string, metadata?: object) => ({
  name,
  id,
  version: '1.0.0',
  interfaces: { TCP: '10.0.0.7:80' },
  ...(metadata && { metadata: { ...metadata } }),
});

async function placesOf(name: string): Promise<Record<string, unknown>> {
  const { value } = await apis.registry.getInstances(name, { include_environment: '*' });
  return Object.fromEntries(value.map(({ id, metadata }) => [id, metadata.environment]));
}

/** Sets the variable, and returns a client and the warnings that it logs. */
function programIn(variable: string | undefined, connect = () => new ManifestClient(apis.url)) {
  vi.stubEnv('MANIFEST_ENVIRONMENT', variable);
  const warnings: string[] = [];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)));
  const client = connect();
  onTestFinished(() => {
    client.close();
    spy.mockRestore();
    vi.unstubAllEnvs();
  });
  return { client, warnings };
}

function commandIn(variable: string | undefined, ...words: readonly string[]) {
  // `run` restores the variable.
  vi.stubEnv('MANIFEST_ENVIRONMENT', variable);
  const [command = '', ...rest] = words;
  return run([command, '--url', apis.url, ...rest]);
}

test.each(['rest', 'grpc'])(
  'each way to register over %s uses the preview, unless it names an environment',
  async (name) => {
    const connect = () => (name === 'rest' ? new ManifestClient(apis.url) : new GrpcClient(apis.grpcAddress));
    const { client, warnings } = programIn('PR-12-on-staging', connect);
    const given = body(name, 'once', { owner: 'ann' });
    await client.register(given);
    await client.register(body(name, 'named', { environment: 'staging' }));
    await using kept = await client.keepRegistered(body(name, 'kept'));
    await client.register(body(name, kept.id, { owner: 'bob' }));
    const served = await client.serve({
      name,
      id: 'served',
      version: '1.0.0',
      server: createServer().listen(0),
    });
    expect(await placesOf(name)).toEqual({ once: preview, kept: preview, served: preview, named: 'staging' });
    await served.stop();
    expect(given.metadata).toEqual({ owner: 'ann' });
    expect(warnings.filter((text) => text.includes('environment'))).toEqual([]);
  },
);

test.each([
  [undefined, undefined],
  ['production', undefined],
  ['', 'MANIFEST_ENVIRONMENT is empty'],
])('with the variable %j, a registration is sent as it is given', async (variable, warning) => {
  const member = await ScriptedMember.start(() => ({
    body: { name: 'web', id: 'a', lease_id: 1, heartbeat_interval: 10 },
  }));
  onTestFinished(() => member.stop());
  const { client, warnings } = programIn(variable, () => new ManifestClient(member.url, { discover: false }));
  await client.register(body('unplaced', 'a'));
  expect(member.requests.map((request) => request.body)).toEqual([body('unplaced', 'a')]);
  expect(warnings).toEqual(warning ? [expect.stringContaining(warning)] : []);
});

test('register and apply use a preview from the variable, unless they are given an environment', async () => {
  const flags = ['--version', '1.0.0', '--interface', 'CLI=cli', '--permanent'];
  const entries = [{ name: 'cli', interfaces: { CLI: 'cli' } }, body('cli', 'in-file', { environment: 'staging' })];
  const directory = directoryWith({
    'own.json': entries,
    'consul.hcl': 'service { name = "from-consul" port = 80 meta { team = "a" } }',
  });
  const outcomes = [
    await commandIn(preview, 'register', 'cli', '--id', 'plain', ...flags),
    await commandIn(preview, 'register', 'cli', '--id', 'named', '--environment', 'staging', ...flags),
    await commandIn(preview, 'apply', `${directory}/own.json`),
    await commandIn(preview, 'apply', `${directory}/consul.hcl`),
  ];
  for (const { code, err } of outcomes) expect([code, err]).toEqual([0, '']);
  const wanted = { plain: preview, named: 'staging', [`cli-${preview}`]: preview, 'in-file': 'staging' };
  expect(await placesOf('cli')).toEqual(wanted);
  expect(Object.values(await placesOf('from-consul'))).toEqual([preview]);
  expect((await commandIn(preview, 'apply', `${directory}/consul.hcl`)).out).toContain('unchanged');
  expect((await commandIn('', 'register', 'cli', ...flags)).err).toContain('MANIFEST_ENVIRONMENT is empty');
});

test('a preview shares its locks, and gets one notice about that', async () => {
  const { client, warnings } = programIn(preview);
  await client.withLock('own', { environment: preview }, () => {});
  expect(warnings).toEqual([]);
  for (const name of ['migrate', 'report'])
    await client.withLock(name, async () =>
      expect(await client.locks({ name })).toEqual([expect.not.objectContaining({ environment: preview })]),
    );
  expect(warnings).toEqual([expect.stringContaining('shares its locks')]);
  for (const variable of [preview, 'staging']) {
    const { err } = await commandIn(variable, 'lock', 'migrate', '--', 'true');
    expect(err.includes('shares its locks'), err).toBe(variable === preview);
  }
});

test("a member logs one notice for a preview's token that writes keys", async () => {
  const { secured } = apis;
  for (const environment of [preview, 'staging']) {
    const token = await secured.create(`keys-${environment}`, {
      write: ['*'],
      write_keys: ['a/'],
      environments: [environment],
    });
    for (const key of ['one', 'two']) expect((await secured.ask(token, 'PUT', `/v1/kv/a/${key}`, {})).status).toBe(200);
  }
  expect(secured.lines.filter((line) => line.includes('writes keys'))).toEqual([expect.stringContaining(preview)]);
});

test('a nearly right key gets a warning that names the right key, and a right key gets none', async () => {
  const nearlyRight = {
    capitals: { MANIFEST_ENVIRONMENT: preview },
    hyphen: { 'manifest-environment': preview },
    mistyped: { manifest_enviroment: preview },
    inherited: { MANIFEST_ENVIRONMENT: preview, environment: 'staging' },
    empty: { manifest_environment: '' },
  };
  const right = {
    proper: { manifest_environment: preview },
    template: { manifest_environment: '', environment: 'production' },
    repeated: { MANIFEST_ENVIRONMENT: 'staging', environment: 'staging' },
    unrelated: { manifest_version: '2', manifest_envelope: 'a' },
  };
  const warned: string[] = [];
  for (const [name, Meta] of Object.entries({ ...nearlyRight, ...right })) {
    await succeed(apis.url, undefined, ['PUT', '/agent/service/register', { Name: `key-${name}`, Meta }]);
    const { text } = await ask(apis.url, undefined, ['POST', '/services', body(`native-${name}`, 'a', Meta)]);
    if (text.includes('Did you mean \\"environment\\"')) warned.push(name);
  }
  expect(warned).toEqual([...Object.keys(nearlyRight), 'proper']);
  const node = { name: 'h1', address: '127.0.0.1', meta: { manifest_environment: preview }, version: '1.0.0' };
  await succeed(apis.url, undefined, hosting('h1', null, { node }));

  const { out } = await commandIn(undefined, 'doctor');
  const ofMeta = out.split('\n').filter((line) => /\bmeta\b/.test(line));
  const named = ofMeta
    .join()
    .match(/\bkey-\w+|native-proper|node h1/g)
    ?.sort();
  expect(named).toEqual([...Object.keys(nearlyRight).map((name) => `key-${name}`), 'native-proper', 'node h1'].sort());
  expect(out).not.toContain('undefined');
});

test.each([
  ['fix-crash-on-login-on-staging', 'has "-on-" only once'],
  [`${preview}.or-base`, 'Only the label of a lookup'],
])('the refusal of the name %s states the rule that it breaks', async (environment, rule) => {
  await expect(apis.registry.register(body('web', 'a', { environment }))).rejects.toThrow(rule);
});

test.each([
  ['some services', { write: ['seen'], read_services: ['seen'] }, true],
  ['another preview', { write: ['*'], read_services: ['*'], environments: ['pr-99-on-staging'] }, true],
  ['the whole preview', { write: ['*'], read_services: ['*'], environments: ['end-*-on-staging'] }, false],
  ['everything', { write: ['*'] }, false],
])('the clean-up with a token that reads %s warns exactly if instances remain', async (title, rights, remains) => {
  const environment = 'end-1-on-staging';
  for (const name of ['seen', 'unseen']) await apis.registry.register(body(name, 'a', { environment }));
  const MANIFEST_AUTH_TOKEN = await apis.secured.create(title.replaceAll(' ', '-'), rights);
  const words = ['deregister', '--environment', environment, '--all', '--url', apis.url];
  const { code, err } = await run(words, { environment: { MANIFEST_AUTH_TOKEN } });
  expect([code, err.includes('instances may remain'), 'a' in (await placesOf('unseen'))]).toEqual([
    0,
    remains,
    remains,
  ]);
  expect(err).not.toContain('unseen');
});

test.each([
  'fix-crash-on-login-on-staging',
  'feature/x-on-Staging-qa',
  `${preview}.or-base`,
  'pr-12-on-production',
  'runs-on-metal',
  'stagign',
])('with the invalid variable %s, a registration without an environment is refused', async (variable) => {
  const name = `invalid-${variable.replace(/\W/g, '-').toLowerCase()}`;
  const flags = ['--version', '1.0.0', '--interface', 'CLI=cli', '--permanent'];
  const registerIn = async (environment?: string) => {
    const id = environment ?? 'none';
    const directory = directoryWith({
      'own.json': [body(name, `file-${id}`, { environment })],
      'consul.json': { service: { name, id: `consul-${id}`, port: 80, meta: { environment } } },
    });
    return [
      await commandIn(variable, 'register', name, ...flags, ...(environment ? ['--environment', environment] : [])),
      await commandIn(variable, 'apply', `${directory}/own.json`),
      await commandIn(variable, 'apply', `${directory}/consul.json`),
    ];
  };
  for (const { code, err } of await registerIn())
    expect([code, err.includes('MANIFEST_ENVIRONMENT must be')], err).toEqual([2, true]);
  expect(Object.keys(await placesOf(name))).toHaveLength(0);
  for (const { code, err } of await registerIn('staging')) expect(code, err).toBe(0);
});

test.each([
  [preview, false],
  ['staging-qa', true],
])(
  'the advice to deregister the instance of production, for a registration in %s, is %s',
  async (environment, isGiven) => {
    await apis.registry.register(body('taken', 'a', { environment: 'production' }));
    const message = await apis.registry.register(body('taken', 'a', { environment })).catch(String);
    expect(message).toContain('another id');
    expect(String(message).includes(`the preview ${preview}`)).toBe(environment === preview);
    expect(String(message).includes('deregister')).toBe(isGiven);
  },
);

test.each([
  [preview, 'production', 'is in production'],
  [preview, undefined, 'is in production'],
  [preview, preview, undefined],
  ['staging', 'production', 'is in production'],
])('with the variable %s, a call by id to an instance in %s is refused: %s', async (variable, environment, refusal) => {
  await apis.registry.register(body('by-id', 'a', { environment }));
  for (const command of ['drain', 'deregister']) {
    const { code, err } = await commandIn(variable, command, 'by-id', 'a');
    const lines = err.split('\n').filter((line) => line.includes('MANIFEST_ENVIRONMENT'));
    expect([code, lines], command).toEqual(refusal ? [2, [expect.stringContaining(`by-id/a ${refusal}`)]] : [0, []]);
  }
  if (refusal) await apis.registry.deregister({ name: 'by-id', id: 'a' });
});

test.each([
  [preview, true],
  ['feature/x-on-staging', false],
  ['staging', true],
])('whether a host agent accepts the variable %s is %s', async (variable, isAccepted) => {
  const { code, out, err } = await commandIn(variable, 'agent', '--node', 'web-4', '--dry-run');
  expect([code === 0, (out + err).includes('MANIFEST_ENVIRONMENT must be')]).toEqual([isAccepted, !isAccepted]);
  expect(out).not.toContain('ignores MANIFEST_ENVIRONMENT');
});

test("register --keep-alive does not wait for a preview's instance that has its id", async () => {
  await apis.registry.register(body('held', 'a', { environment: preview }));
  const signals = new EventEmitter();
  const onError = (err: string) => void (err.includes('registered held/a') && signals.emit('SIGTERM'));
  const line = `register held --id a --version 1.0.0 --interface CLI=cli --environment production --url ${apis.url}`;
  const { err } = await run([...line.split(' '), '--keep-alive', '--', 'sleep', '60'], { signals, onError });
  expect(err).toContain('registered held/a');
  expect(err).not.toContain('replaces it after');
});

test("the manual's token for the base's lock takes that lock, and changes no instance of the base", async () => {
  const authToken = await apis.secured.create('pr-12-lock', { write: ['migrate'] });
  const { client } = programIn(preview, () => new ManifestClient(apis.url, { authToken }));
  await apis.registry.register(body('of-base', 'a', { environment: 'staging' }));
  expect(await client.withLock('migrate', () => 'held')).toBe('held');
  await expect(client.deregister({ name: 'of-base', id: 'a' })).rejects.toMatchObject({ code: 'forbidden' });
});

test('get in a preview also finds its instances, and wait counts only those that the preview reaches', async () => {
  const places = {
    'job-own': [undefined, 'production', 'staging', preview],
    'job-only': [preview],
    'job-base': ['production', 'staging'],
    'job-other': ['production', 'pr-13-on-staging'],
  };
  for (const [name, environments] of Object.entries(places)) {
    for (const environment of environments)
      await apis.registry.register(body(name, environment ?? 'none', { environment }));
    const found = environments.filter((each) => each !== 'pr-13-on-staging').map((each) => `${name}/${each ?? 'none'}`);
    const { out } = await commandIn(preview, 'get', name, '-o', 'name');
    expect(out.trim().split('\n').sort()).toEqual(found.sort());
    const waitFor = async (count: number, timeout: string) =>
      (await commandIn(preview, 'wait', name, '--count', String(count), '--timeout', timeout)).code;
    const reached = name === 'job-other' ? 0 : 1;
    if (reached > 0) expect(await waitFor(reached, '20s'), name).toBe(0);
    expect(await waitFor(reached + 1, '0.1s'), name).toBe(6);
  }
  const getIn = async (variable: string, ...words: string[]) =>
    (await commandIn(variable, 'get', 'job-own', ...words, '-o', 'name')).out;
  expect(await getIn(preview, '--environment', 'production')).toBe('job-own/production\n');
  expect(await getIn(preview, 'staging')).toBe('job-own/staging\n');
  expect((await getIn('staging')).trim().split('\n')).toHaveLength(3);
  const named = await commandIn(preview, 'wait', 'job-other', '--environment', 'production');
  expect([named.code, named.err.includes('warning')]).toEqual([0, false]);
});
