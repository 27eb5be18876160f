import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { followTokenFile } from '../../src/agent/token-file.ts';
import { run } from '../cli/command-line.ts';
import { filesBelow, follow, read, typeScriptImports } from '../structure/imports.ts';
import { SteppedTime, scriptedMember, temporaryDirectory } from './forward/bench.ts';

function fileWith(name: string, text: string): string {
  const file = join(temporaryDirectory(), name);
  writeFileSync(file, text);
  return file;
}

test.each([
  [[], 'set MANIFEST_URL'],
  [['--url', 'http://localhost:8500'], 'the agent itself'],
  [['--url', '10.0.0.1:8500'], 'is no URL'],
  [['--node', 'a b'], '--node'],
  [['--token-file', '/no/such/file'], 'cannot be read (ENOENT)'],
])('the agent does not start with %j', async (args, text) => {
  expect(await run(['agent', ...args])).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});

test.each([
  ['MANIFEST_ENVIRONMENT', 'stagign', 'You may mean "staging"'],
  ['MANIFEST_ENVIRONMENT', 'all', 'MANIFEST_ENVIRONMENT must be'],
  ['MANIFEST_DEFAULT_ENVIRONMENT', 'al', 'can only be "all"'],
])('neither a start nor a reload accepts %s=%s', async (name, value, text) => {
  for (const args of [[], ['--dry-run'], ['--check-restart-of', `${process.pid}`]]) {
    vi.stubEnv(name, value);
    expect(await run(['agent', ...args])).toMatchObject({ code: 2, err: expect.stringContaining(text) });
  }
});

test.each([
  [{}, /^$/],
  [{ MANIFEST_ENVIRONMENT: 'prod' }, /^Lookups .* stay in production\.$/],
  [{ MANIFEST_ENVIRONMENT: 'Stage' }, /^Services .* in staging\.,Lookups .* stay in staging\.$/],
  [{ MANIFEST_ENVIRONMENT: 'dev', MANIFEST_DEFAULT_ENVIRONMENT: 'all' }, /in development\.,Lookups .* find all/],
  [{ MANIFEST_ENVIRONMENT: '' }, /^Warning: MANIFEST_ENVIRONMENT is empty[^,]*, so the host has no environment/],
  [{ MANIFEST_DEFAULT_ENVIRONMENT: 'staging' }, /^Warning: .* set MANIFEST_ENVIRONMENT\.$/],
])('a dry run says what the variables %j do', async (variables, expected) => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const { code, out } = await run(['agent', '--node', 'web-4', '--dry-run']);
  expect([code, String(out.match(/^.*environment.*$/gim) ?? '')]).toEqual([0, expect.stringMatching(expected)]);
});

test('a taken port names Consul as the likely cause', async () => {
  const [taker, member] = [await scriptedMember(), await scriptedMember()];
  const file = fileWith('ports.hcl', `ports { http = ${new URL(taker.url).port}, dns = -1 }`);
  const { code, err } = await run(['agent', '--url', member.url, '--config-file', file, '--log-level', 'silent']);
  expect([code, err]).toEqual([
    1,
    expect.stringMatching(/the port is in use\nhint: Consul's agent probably still runs/),
  ]);
});

test('a dry run needs no member', async () => {
  const file = fileWith('web.hcl', 'service { name = "web" }');
  const { code, out } = await run(['agent', '--config-file', file, '--node', 'web-4', '--dry-run']);
  expect([code, out]).toEqual([0, expect.stringMatching(/^node web-4 at .*\nweb +web +web\.hcl/s)]);
});

test.each([
  ['a valid file', 'service { name = "web" }', 0],
  ['a setting that the agent only warns about', 'connect { enabled = true }', 0],
  ['a broken file', 'service { name = "web" port = ', 2],
])('the check before a reload judges %s as a start would', async (_file, text, code) => {
  const [file, { url }] = [fileWith('web.hcl', text), await scriptedMember()];
  const result = await run(['agent', '--url', url, '--config-file', file, '--check-restart-of', `${process.pid}`]);
  expect([result.code, result.err.includes(file)]).toEqual([code, code !== 0]);
});

test.each([
  ['Define fewer services', { services: Array.from({ length: 1_001 }, (_, at) => ({ name: `web-${at}` })) }, []],
  ['set client_addr to an address of this machine', { client_addr: '192.0.2.77' }, []],
  ['ports.http and ports.dns are both 8600', { ports: { http: 8600 } }, []],
  ['cannot use the data directory', {}, ['--data-dir', import.meta.filename]],
])('a dry run fails where a start would: %s', async (text, config, args) => {
  const file = fileWith('agent.json', JSON.stringify(config));
  const { code, err } = await run(['agent', '--config-file', file, '--dry-run', ...args]);
  expect([code, err]).toEqual([1, expect.stringContaining(text)]);
});

test('a dry run warns of quotes in the token file, and does not show the token', async () => {
  const { out } = await run(['agent', '--token-file', fileWith('token', '"hush-hush"'), '--dry-run']);
  expect(out).toMatch(/^node .*line 1: the quotes are part of the value/s);
  expect(out).not.toContain('hush');
});

test('the token follows its file, and each time that the file is unusable is reported once', () => {
  const [file, time] = [fileWith('token', 'first\n'), new SteppedTime()];
  const causes: (string | null)[] = [];
  const token = followTokenFile(file, time, { onMistake() {}, onProblem: (cause) => causes.push(cause) });
  const tokens = ['', '', 'second', 'two words'].map((text) => {
    writeFileSync(file, text);
    time.nowMs += 1_000;
    return token();
  });
  expect(tokens).toEqual(['first', 'first', 'second', 'second']);
  expect(causes).toEqual([expect.stringContaining('no token'), null, expect.stringContaining('a space')]);
});

test('the agent loads no server, no storage and no other command', () => {
  const modules = filesBelow('src').filter((file) => file.endsWith('.ts'));
  const imports = modules.flatMap((file) => typeScriptImports(file, read(`src/${file}`)));
  const { loaded } = follow(['cli/commands/agent.ts'], imports);
  expect(loaded).toContain('agent/forward/forwarder.ts');
  const heavy =
    /^(fastify|@grpc\/|protobufjs|level|undici|(member|consensus)\/|server\/(?!config\/)|cli\/commands\/(?!agent))/;
  expect(loaded.filter((name) => heavy.test(name))).toEqual([]);
});
