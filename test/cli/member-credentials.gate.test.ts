import { EventEmitter, once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createProgram } from '../../src/cli/program.ts';
import { exitCodes } from '../../src/cli/terminal/exit-codes.ts';
import { newToken } from '../../src/server/api/access/secrets.ts';
import { clusterSecret } from '../harness/cluster.ts';
import {
  adminToken,
  ca,
  instanceOf,
  type Secured,
  startSecured,
  temporaryDirectory,
} from '../server/security/secured.ts';
import { run } from './command-line.ts';

const ignore = (): void => {};
const output = { write: ignore, writeError: ignore, watchReader: ignore, colour: false, isTerminal: false };
const program = await createProgram({ ...output, readInput: () => new Uint8Array(), signals: new EventEmitter() });

function leavesOf(command: Command, parents: readonly string[]): [string, Command][] {
  const words = [...parents, command.name()];
  const below = command.commands.flatMap((each) => leavesOf(each, words));
  // `nodes` has subcommands, and also runs by itself.
  return below.length > 0 && command.name() !== 'nodes' ? below : [[words.join(' '), command], ...below];
}

/**
 * These commands run a member or work with files. A gateway passes on the tokens of its clients, and must not have its own.
 * A host agent gives its token to every program of its machine, so it must not derive one from the cluster secret.
 */
const withoutRegistry = 'dev,serve,setup,join,gateway,agent,recover,secret,member token,ca,completion'.split(',');
const commands = program.commands
  .flatMap((each) => leavesOf(each, []))
  .filter(([name]) => !withoutRegistry.includes(name));

const directory = temporaryDirectory();
const [secretFile, config, services] = ['secret', 'member.json', 'services.json'].map((name) =>
  join(directory.path, name),
) as [string, string, string];
writeFileSync(secretFile, clusterSecret);
writeFileSync(services, JSON.stringify(instanceOf('applied')));

/** A Consul without services. It records the tokens that it receives, so it also stands for any server that is not a member. */
const tokensAtOther: unknown[] = [];
const other = createServer((request, response) => {
  tokensAtOther.push(request.headers.authorization);
  response.setHeader('content-type', 'application/json').end(request.url?.startsWith('/v1/kv/') ? '[]' : '{}');
}).listen(0, '127.0.0.1');
await once(other, 'listening');
const otherUrl = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;

afterAll(() => {
  other.close();
  directory.remove();
});

/** The arguments of the commands that need some, and the exit code if it is not 0. Only an admitted request gets that code. */
const runs: Readonly<Record<string, readonly [args: string, exitCode?: number]>> = {
  register: ['web --version 1.0.0 --interface CLI=web'],
  apply: [services],
  update: ['web web-1 --tag changed'],
  drain: ['web web-1'],
  deregister: ['web web-1'],
  get: ['web'],
  wait: ['web'],
  why: ['web'],
  expect: ['web 1'],
  search: ['invoices'],
  import: [`consul ${otherUrl}`],
  lock: ['taken --no-wait -- true', 7],
  locks: ['revoke free', 3],
  'member invite': ['--valid-minutes 1'],
  'member replace': ['nobody', 3],
  'member revoke': ['0123456789ab', 3],
  'member remove': ['nobody', 3],
  'member drain': ['node-1 --undo'],
  'member transfer-leader': ['node-1'],
  'nodes invite': ['db-1'],
  'nodes revoke': ['0123456789ab', 3],
  'nodes remove': ['nobody', 3],
  snapshot: [`save ${join(directory.path, 'backup')}`],
  'token create': ['made --read'],
  'token update': ['made --backup'],
  'token delete': ['made'],
  watch: ['--initial'],
};

test.each(commands)('%s has all connection options', (_name, command) => {
  const wanted = ['--url', '--ca', '--token', '--token-file', '--config', '--cluster-secret-file'];
  expect(command.options.map(({ long }) => long)).toEqual(expect.arrayContaining(wanted));
});

describe.each([
  ['a token for all requests', {}],
  ['a token for writes', { anonymous: 'read' }],
])('at a member with TLS and %s', (_case, flags) => {
  let member: Secured;
  beforeAll(async () => {
    member = await startSecured(flags);
    writeFileSync(
      config,
      JSON.stringify({ secure: true, 'rest-port': member.restPort, 'cluster-secret-file': secretFile }),
    );
  });
  afterAll(() => member.stop());

  /** Returns the samples that the alert `ManifestTokenRejected` reads, and those of the denied requests. */
  const rejections = async (): Promise<readonly string[]> =>
    (await member.ask(adminToken, 'GET', '/v1/metrics')).body.match(/^.*(status="401"|code="16"|denied_total\{).*$/gm);

  test.each([
    ['a wrong token', newToken(), 'GET', '/v1/whoami'],
    ['no token', null, 'DELETE', '/v1/services/web/web-1'],
  ])('a request with %s counts as rejected', async (_name, token, method, path) => {
    const before = await rejections();
    await member.ask(token, method, path);
    expect((await rejections()).filter((sample) => !before.includes(sample))).toEqual([
      expect.stringContaining('status="401"'),
      expect.stringContaining('denied_total{error="unauthorized"}'),
    ]);
  });

  test.each(['token list', 'deregister web web-1', 'status'])('%s prefers a flag to the variables', async (words) => {
    const tokenFile = join(directory.path, 'admin.token');
    writeFileSync(tokenFile, adminToken, { mode: 0o600 });
    const reader = await member.create(`reader-${words.split(' ')[0]}`);
    for (const flags of [
      ['--token', adminToken],
      ['--token-file', tokenFile],
    ]) {
      for (const environment of [
        { MANIFEST_AUTH_TOKEN: reader },
        { MANIFEST_AUTH_TOKEN_FILE: `${tokenFile}.missing` },
      ]) {
        await member.ask(adminToken, 'POST', '/v1/services', instanceOf('web'));
        const args = [...words.split(' '), '--url', member.url, '--cluster-secret-file', secretFile, ...flags];
        const { code, err } = await run(args, { environment });
        expect(code, err).toBe(0);
      }
    }
  });

  test('an admin command does not replace the token of a flag by that of a variable', async () => {
    const caFile = join(directory.path, 'ca.pem');
    writeFileSync(caFile, [ca].flat().join('\n'));
    const list = async (token: string, environment: Record<string, string>) =>
      (await run(['token', 'list', '--url', member.url, '--ca', caFile, '--token', token], { environment })).code;
    expect(await list(adminToken, { MANIFEST_AUTH_TOKEN: await member.create('apps', { write: ['*'] }) })).toBe(0);
    expect(await list('wrong', { MANIFEST_AUTH_TOKEN: adminToken })).toBe(exitCodes.unauthorized);
    expect(await list('wrong', { MANIFEST_CONFIG: config })).toBe(exitCodes.unauthorized);
  });

  // `mcp` takes over the standard input of the process. It gets its client in the same way as `wait`, and so do the syncs,
  // which need another system.
  test.each(commands.map(([name]) => name).filter((name) => name !== 'mcp' && !name.startsWith('sync ')))(
    '%s needs only MANIFEST_CONFIG, and counts as no rejected token',
    async (name) => {
      await member.ask(adminToken, 'POST', '/v1/services', instanceOf('web'));
      if (name === 'lock') await member.ask(adminToken, 'PUT', '/v1/locks/taken/claims/0123456789abcdef', {});
      const [args = '', exitCode = 0] = runs[name] ?? [];
      const rejectedBefore = await rejections();
      const signals = new EventEmitter();
      const { code, out, err } = await run(`${name} ${args}`.trim().split(' '), {
        environment: { MANIFEST_CONFIG: config },
        signals,
        onWrite: (out) => name === 'watch' && out.includes('web-1') && signals.emit('SIGINT'),
      });
      // On a busy machine, `doctor` rightly finds a slow lease clock. Its report still shows that it was admitted.
      if (name === 'doctor') expect(out).toMatch(/^node-1 .* leader/m);
      else expect(code, out + err).toBe(exitCode);
      expect(await rejections()).toEqual(rejectedBefore);
    },
  );

  test('the cluster secret is enough beside an address, and the token of the user has priority', async () => {
    const whoami = ['whoami', '--url', member.url, '--cluster-secret-file', secretFile];
    expect((await run(whoami)).out).toContain('admin-token');
    const environment = { MANIFEST_AUTH_TOKEN: await member.create('reader') };
    expect((await run(whoami, { environment })).out).toMatch(/^reader /m);
  });

  test.each(['list', 'status'])('without the CA, %s does not advise starting a registry', async (name) => {
    const { code, err } = await run([name, '--url', member.url]);
    expect([code, err]).toEqual([4, expect.stringContaining('hint: give the CA with --ca.')]);
    expect(err).not.toContain('chora-manifest dev');
  });
});

test('a server that does not ask for a token as a member does gets none', async () => {
  for (const command of [['list'], ['deregister', 'web', 'web-1'], ['status']]) {
    await run([...command, '--url', otherUrl, '--cluster-secret-file', secretFile]);
  }
  expect(new Set(tokensAtOther)).toEqual(new Set([undefined]));
});

test('a MANIFEST_CONFIG that cannot be read does not stop a client, but --config does', async () => {
  const member = await startSecured({ 'allow-plaintext': 'true', anonymous: 'read' });
  onTestFinished(member.stop);
  const [list, missing] = [['list', '--url', `http://127.0.0.1:${member.restPort}`], join(directory.path, 'missing')];
  expect((await run(list, { environment: { MANIFEST_CONFIG: missing } })).code).toBe(0);
  expect((await run([...list, '--config', missing])).code).toBe(2);
});
