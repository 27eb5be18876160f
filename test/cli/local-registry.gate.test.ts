import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { HostAgent } from '../../src/agent/host-agent.ts';
import { scriptedMember, temporaryDirectory } from '../agent/forward/bench.ts';
import { useIdleClock } from '../client/idle-clock.ts';
import { clusterSecret, freePorts } from '../harness/cluster.ts';
import { patienceMs } from '../harness/wait-for.ts';
import { adminToken, ca, type Secured, startSecured } from '../server/security/secured.ts';
import { type Outcome, run } from './command-line.ts';

let members: readonly [Secured, Secured, Secured];
let reader: string;

useIdleClock();

beforeAll(async () => {
  const ports = await freePorts(3);
  const peers = ports.map((port, at) => `m${at}=127.0.0.1:${port}`).join();
  const start = (at: number) => startSecured({ peers, 'node-id': `m${at}`, 'peer-port': `${ports[at]}` });
  members = await Promise.all([start(0), start(1), start(2)]);
  reader = await members[0].create('host', { read: true, write: ['manifest-agent'] });
});

afterAll(() => Promise.all(members.map(({ stop }) => stop())));

/** A machine with its own /etc, on which a free port stands for the default port 8500. */
async function machine(defaultUrl?: string) {
  const root = temporaryDirectory();
  const [defaultPort = 0, otherPort = 0] = await freePorts(2);
  const { addOption } = Command.prototype;
  const spy = vi.spyOn(Command.prototype, 'addOption').mockImplementation(function (this: Command, option) {
    if (option.long === '--url') option.default(defaultUrl ?? `http://127.0.0.1:${defaultPort}`);
    return addOption.call(this, option);
  });
  onTestFinished(() => spy.mockRestore());
  const write = (name: string, content: object): void => {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), JSON.stringify(content));
  };
  return {
    otherPort,
    installMember(secret: object = { 'cluster-secret': clusterSecret }): void {
      write('etc/manifest/manifest.json', { secure: true, 'rest-port': members[0].restPort, ...secret });
    },
    async startAgent(http = defaultPort): Promise<void> {
      write('etc/consul.d/agent.json', {
        node_name: `h${http}`,
        advertise_addr: '127.0.0.1',
        ports: { http, dns: -1 },
      });
      const readConfig = () => readConfiguration({ directories: [join(root, 'etc/consul.d')] });
      const access = { urls: [members[0].url], ca, token: () => reader };
      const [config, log] = [await readConfig(), pino({ level: 'silent' })];
      const agent = new HostAgent({ ...access, config, readConfig, dataDirectory: join(root, 'data'), log });
      await agent.start();
      onTestFinished(() => agent.stop());
    },
    run(line: string, environment: Record<string, string> = {}): Promise<Outcome> {
      vi.stubEnv('CHORA_MANIFEST_ROOT', root);
      return run(line.split(' '), { environment });
    },
  };
}

test.each([
  ['status', 'm2'],
  ['list', 'manifest'],
  ['token list', 'host'],
  ['nodes invite db-* --write pg', 'mnt_'],
  ['member token', adminToken],
  ['ca', 'BEGIN CERTIFICATE'],
])('"%s" finds the member of its machine', async (line, shown) => {
  const here = await machine();
  here.installMember();
  expect((await here.run(line)).out).toContain(shown);
});

test('finds a member that serves TLS at the default address', async () => {
  const here = await machine(`http://127.0.0.1:${members[0].restPort}`);
  here.installMember();
  expect((await here.run('token list')).out).toContain('host');
});

test('beside an agent, only commands that need more rights go to the member', async () => {
  const here = await machine();
  here.installMember();
  await here.startAgent();
  expect((await here.run('token list')).out).toContain('host');
  expect(JSON.parse((await here.run('whoami -o json')).out)).toMatchObject({ name: 'host' });
});

test("keeps the user's own token", async () => {
  const here = await machine();
  here.installMember();
  expect((await here.run('list', { MANIFEST_AUTH_TOKEN: reader })).code).toBe(0);
  expect((await here.run('token list', { MANIFEST_AUTH_TOKEN: reader })).err).toContain('admin');
});

test('sends no found secret to a given address, or to another cluster at the default address', async () => {
  const other = await scriptedMember((_, response) =>
    response
      .writeHead(401, { 'content-type': 'application/json' })
      .end(JSON.stringify({ error: 'unauthorized', message: 'Send a token.', details: { node: 'm0' } })),
  );
  const here = await machine(other.url);
  here.installMember();
  await here.run(`nodes invitations --url ${other.url}`);
  await here.run('token list', { MANIFEST_URL: other.url });
  await here.run('token list');
  expect(other.requests.map(({ headers }) => headers.authorization)).toEqual([undefined, undefined, undefined]);
});

test('names a configuration that it cannot use, unless an agent serves the command', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const here = await machine();
  here.installMember({ 'cluster-secret-file': temporaryDirectory() });
  expect((await here.run('list')).code).not.toBe(0);
  expect(String(warn.mock.calls)).toMatch(/manifest\.json is not used.*as root/);
  await here.startAgent(here.otherPort);
  expect((await here.run('list')).code).toBe(0);
});

test('through an agent, doctor has no warning about a healthy secured cluster', async () => {
  const here = await machine();
  await here.startAgent();
  await vi.waitFor(async () => {
    const checks: readonly { readonly result: string }[] = JSON.parse((await here.run('doctor -o json')).out);
    expect(checks).toMatchObject(Array(6).fill({ result: 'ok' }));
  }, patienceMs);
});
