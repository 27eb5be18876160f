import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { inheritedOptionsOf } from '../../../src/server/config/inheritance.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { anonymousOf, schemeOf } from '../../../src/server/config/security.ts';
import { temporaryDirectory } from '../../agent/forward/bench.ts';
import { run } from '../../cli/command-line.ts';
import { ask } from './secured.ts';
import { type Flags, peersOf, placeOf, serving, start } from './started-members.ts';

const onNetwork: Flags = { host: '0.0.0.0', 'peer-host': '127.0.0.1' };
const withToken: Flags = { 'auth-token': 'shared-token-of-this-test-0123456789' };

const optionsWith = (flags: Flags) => readOptions({ flags: { 'data-dir': '/nonexistent', ...flags }, environment: {} });

function accessWith(flags: Flags): string {
  const options = optionsWith(flags);
  return `${schemeOf(options)} ${anonymousOf(options)}`;
}

function filesIn(directory: string): Record<string, string> {
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name));
  return Object.fromEntries(paths.map((path) => [path, statSync(path).isFile() ? readFileSync(path, 'hex') : '']));
}

describe('access that an operator has chosen, or that only one machine has, is kept', () => {
  test.each<[Flags, string]>([
    [{}, 'http write'],
    [{ host: '::1' }, 'http write'],
    [{ host: 'localhost', ...withToken }, 'http read'],
    [{ 'peer-host': '10.0.0.1' }, 'http write'],
    [{ ...onNetwork, secure: 'false' }, 'http write'],
    [{ ...onNetwork, secure: 'false', ...withToken }, 'http read'],
    [{ ...onNetwork, anonymous: 'write', 'dns-port': '8600' }, 'http write'],
    [{ ...onNetwork, anonymous: 'read', ...withToken }, 'http read'],
    [{ ...onNetwork, anonymous: 'none' }, 'http none'],
    [{ ...onNetwork, secure: 'true', anonymous: 'read' }, 'https read'],
  ])('%o gives %s', (flags, access) => {
    expect(accessWith(flags)).toBe(access);
  });

  test.each<Flags>([{ anonymous: 'write' }, { secure: 'false' }])('open data is served with %o', async (choice) => {
    const place = await placeOf('a');
    const url = `http://127.0.0.1:${place['rest-port']}/v1/kv/colour`;
    const before = await serving(place);
    await fetch(url, { method: 'PUT', body: 'green', headers: { connection: 'close' } });
    await before.stop();
    await serving(place, onNetwork, choice);
    expect(await (await fetch(`${url}?raw`)).text()).toBe('green');
  });

  test('a member joins an open cluster on the network while another member is down', async () => {
    const [a, b, c, d] = [await placeOf('a'), await placeOf('b'), await placeOf('c'), await placeOf('d')];
    const open = { ...onNetwork, anonymous: 'write' };
    const [down] = await Promise.all([a, b, c].map((place) => serving(place, peersOf(a, b, c), open)));
    await down?.stop();
    await serving(d, peersOf(a, b, c, d), open, { join: 'true' });
    expect((await fetch(`http://127.0.0.1:${d['rest-port']}/v1/services`)).status).toBe(200);
  });
});

describe('a member on the network without a choice of access', () => {
  test.each<[Flags, string]>([
    [{ host: '0.0.0.0' }, 'https none'],
    [{ host: '::' }, 'https none'],
    [{ host: 'registry.example.com' }, 'https none'],
    [{ host: '10.0.0.1', ...withToken }, 'https none'],
    [{ host: '10.0.0.1', tls: 'auto' }, 'https none'],
    [{ host: '10.0.0.1', tls: 'off' }, 'http none'],
    [{ host: '10.0.0.1', secure: '', anonymous: '' }, 'https none'],
  ])('%o gives %s', (flags, access) => {
    expect(accessWith(flags)).toBe(access);
  });

  test('requires TLS and a token, also after a restart', async () => {
    const place = await placeOf('a');
    await (await serving(place, onNetwork)).stop();
    await serving(place, onNetwork);
    expect((await ask(`https://127.0.0.1:${place['rest-port']}/v1/services`, null)).status).toBe(401);
  });

  test.each<[Flags, string]>([
    [{ 'dns-port': '8600' }, '--dns-allow'],
    [{ storage: 'memory' }, '--cluster-secret-file'],
  ])('with %o names %s, and the option that keeps it open', (flags, option) => {
    expect(() => optionsWith({ ...onNetwork, ...flags })).toThrow(new RegExp(`${option}.*--anonymous write`, 's'));
  });

  test('with a shared token names an option that needs no cluster secret', () => {
    const flags = { ...onNetwork, ...withToken, storage: 'memory' };
    expect(() => optionsWith(flags)).toThrow('set --secure false');
    expect(optionsWith({ ...flags, secure: 'false' }).clusterSecrets).toBeNull();
  });

  test.each<[Flags, string]>([
    [{}, '--anonymous write'],
    [withToken, '--secure false'],
  ])('refuses data that was open with %o, and changes no file', async (before, option) => {
    const { 'cluster-secret': _secret, ...place } = await placeOf('a');
    await (await serving(place, before)).stop();
    const files = filesIn(`${place['data-dir']}`);
    const flags = Object.entries({ ...place, ...before, ...onNetwork }).map(([name, value]) => `--${name}=${value}`);
    const { code, err } = await run(['serve', ...flags]);
    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`set ${option}.*--secure true`, 's'));
    expect(filesIn(`${place['data-dir']}`)).toEqual(files);
  });

  test('refuses data that has no record of its access, and serves it with --secure true', async () => {
    const place = await placeOf('a');
    await (await serving(place)).stop();
    rmSync(join(`${place['data-dir']}`, 'restore.json'));
    await expect(start(place, onNetwork)).rejects.toThrow('--anonymous write');
    await serving(place, onNetwork, { secure: 'true' });
  });

  test.each<[Flags, string]>([
    [{}, 'https'],
    [{ anonymous: 'write' }, 'http'],
  ])('is found by a command with its configuration file, if its own flags are %o', async (flags, scheme) => {
    const [place, config] = [await placeOf('a'), join(temporaryDirectory(), 'manifest.json')];
    writeFileSync(config, JSON.stringify({ ...place, ...onNetwork }));
    await serving(place, onNetwork, flags);
    const { code, out } = await run(['status', '--json', '--config', config]);
    expect([code, out]).toEqual([0, expect.stringContaining(`"${scheme}://localhost:${place['rest-port']}"`)]);
  });

  test('joins a secured cluster', async () => {
    const [a, b] = [await placeOf('a'), await placeOf('b')];
    await serving(a, { secure: 'true' });
    await serving(b, peersOf(a, b), onNetwork, { join: 'true' });
    expect((await ask(`https://127.0.0.1:${b['rest-port']}/v1/services`, null)).status).toBe(401);
  });

  test('joins an open cluster only after a choice', async () => {
    const [a, b] = [await placeOf('a'), await placeOf('b')];
    await serving(a);
    const joining = { ...b, ...peersOf(a, b), ...onNetwork, join: 'true' };
    const refused = await start(joining);
    expect((await refused.failed).message).toMatch(/the member a .*--anonymous write.*--secure true/s);
    await refused.stop();
    await serving(joining, { anonymous: 'write' });
  });
});

test.each<[Flags, object]>([
  [{}, {}],
  [onNetwork, { secure: true }],
  [{ ...onNetwork, secure: 'false' }, { secure: false }],
  [{ ...onNetwork, anonymous: 'write' }, { anonymous: 'write' }],
])('invitations and backups of a member with %o pass on %o', (flags, inherited) => {
  expect(inheritedOptionsOf(optionsWith(flags))).toEqual(inherited);
});
