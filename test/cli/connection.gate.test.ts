import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { lastingClientFor } from '../../src/cli/options/connection-options.ts';
import { useIdleClock } from '../client/idle-clock.ts';
import { freePorts } from '../harness/cluster.ts';
import { startGrpc } from '../server/api/servers.ts';
import { run } from './command-line.ts';
import { type PreparedAnswer, recordOf, ScriptedMember } from './scripted-member.ts';

useIdleClock();

const members: ScriptedMember[] = [];

afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.stop()));
});

async function member(answer: PreparedAnswer): Promise<ScriptedMember> {
  const started = await ScriptedMember.start(() => answer);
  members.push(started);
  return started;
}

async function closedPort(): Promise<number> {
  const [port = 0] = await freePorts(1);
  return port;
}

const found = { body: [recordOf('a', 'a-1')] };
const noLeader: PreparedAnswer = {
  status: 503,
  headers: { 'retry-after': '1' },
  body: { error: 'service_unavailable', message: 'No leader.' },
};

describe('a command with several members', () => {
  it('uses another member if one cannot be reached or has no leader', async () => {
    const [cut, whole] = [await member(noLeader), await member(found)];
    const urls = [`http://127.0.0.1:${await closedPort()}`, cut.url, whole.url];
    // The order is random.
    for (let i = 0; i < 4; i++) expect((await run(['list', '--url', urls.join(', ')])).code).toBe(0);
    expect(whole.requests).toHaveLength(4);
  });

  it('uses another member if one does not respond', async () => {
    const [silent, whole] = [await member({ hold: true }), await member(found)];
    expect((await run(['list', '--timeout', '2', '--url', `${silent.url},${whole.url}`])).code).toBe(0);
  });

  it('does not repeat a request that the registry rejected', async () => {
    const rejection = { status: 400, body: { error: 'invalid_parameter', message: 'No.' } };
    const members = [await member(rejection), await member(rejection)];
    expect((await run(['list', '--url', members.map(({ url }) => url).join(',')])).code).toBe(2);
    expect(members.flatMap(({ requests }) => requests)).toHaveLength(1);
  });

  it('asks each member once and shows the problem of each', async () => {
    const [port, cut] = [await closedPort(), await member(noLeader)];
    const { code, err } = await run(['list', '--url', `http://127.0.0.1:${port},${cut.url}`]);
    expect(code).toBe(4);
    expect(err).toContain(`http://127.0.0.1:${port} cannot be reached (ECONNREFUSED).`);
    expect(err).toContain(`${cut.url}: No leader.`);
    expect(cut.requests).toHaveLength(1);
  });
});

describe('the exit code', () => {
  it.each([
    ['validation_error', 400, 2],
    ['invalid_version', 422, 2],
    ['dependency_not_found', 422, 2],
    ['payload_too_large', 413, 2],
    ['unauthorized', 401, 5],
    ['forbidden', 403, 5],
    ['service_not_found', 404, 3],
    ['service_gone', 410, 3],
    ['lease_mismatch', 409, 1],
    ['rate_limit_exceeded', 429, 4],
    ['internal_error', 500, 1],
    ['service_unavailable', 503, 4],
  ])('for the error %s (status %i) is %i', async (error, status, code) => {
    const { url } = await member({ status, headers: { 'retry-after': '1' }, body: { error, message: 'Some words.' } });
    const outcome = await run(['list', '--url', url]);
    expect(outcome.code).toBe(code);
    expect(outcome.out).toBe('');
    expect(outcome.err).toMatch(new RegExp(`^error: Some words\\. \\[${error}\\]\n`));
  });

  it('is 4 for a write with an unknown outcome, with a hint how to find out', async () => {
    const { url } = await member({ hangUp: true });
    const { code, err } = await run(['deregister', 'a', 'a-1', '--url', url]);
    expect(code).toBe(4);
    expect(err).toContain('it may have been carried out');
    expect(err).toContain(`hint: run "chora-manifest list --url ${url}"`);
  });

  it('is 4 if nothing listens, with a hint how to start a registry', async () => {
    const url = `http://127.0.0.1:${await closedPort()}`;
    const { code, err } = await run(['list', '--url', url]);
    expect(code).toBe(4);
    expect(err).toContain(
      `\nhint: run "chora-manifest status --url ${url}" to see the members, or run "chora-manifest dev"`,
    );
    expect((await run(['status', '--url', url])).err).toContain('addresses, or run "chora-manifest dev"');
    const withVariable = await run(['list'], { environment: { MANIFEST_URL: url } });
    expect(withVariable.err).toContain('\nhint: run "chora-manifest status" to see the members');
  });

  it.each(['list', 'status'])(
    'is 4 if %s meets a local server that fails, without a hint to start another',
    async (command) => {
      for (const answer of [{ ...noLeader, headers: {} }, { hangUp: true }]) {
        const { code, err } = await run([command, '--url', (await member(answer)).url]);
        expect(code).toBe(4);
        expect(err).not.toContain('chora-manifest dev');
      }
    },
  );

  it('is 4 if nothing listens at a member elsewhere, without a hint to start a registry on this machine', async () => {
    // This name never resolves (RFC 6761).
    const url = 'http://node-1.invalid:8500,http://localhost:1';
    for (const command of ['list', 'status']) {
      const { code, err } = await run([command], { environment: { MANIFEST_URL: url } });
      expect(code).toBe(4);
      expect(err).toMatch(/\nhint: .*members/);
      expect(err).not.toContain('chora-manifest dev');
    }
  });

  it('is 4 if a command for operators reaches nobody, with a hint to name the member', async () => {
    const environment = { MANIFEST_URL: `http://127.0.0.1:${await closedPort()}` };
    const { code, err } = await run(['member', 'replace', 'node-2'], { environment });
    expect(code).toBe(4);
    expect(err).toContain('\nhint: set --url to the REST address of a member that runs');
  });

  it('is 4 if a member has no leader, without a hint to start another registry', async () => {
    const { url } = await member(noLeader);
    const { code, err } = await run(['list', '--timeout', '1', '--url', url]);
    expect(code).toBe(4);
    expect(err).toMatch(/to see the members\n$/);
  });

  it('is 4 if there is no response in time', async () => {
    const { url } = await member({ hold: true });
    const { code, err } = await run(['list', '--timeout', '1', '--url', url]);
    expect(code).toBe(4);
    expect(err).toContain(`${url} did not respond within 1000 ms.`);
  });

  it.each<[string, PreparedAnswer]>([
    ['a page', { foreign: true, body: '<html>' }],
    ['a redirection', { foreign: true, status: 302, headers: { location: 'http://127.0.0.1:1/login' }, body: {} }],
    ['other JSON', { foreign: true, body: { pets: 2 } }],
    ['an error of another API', { foreign: true, status: 404, body: { message: 'None.' } }],
  ])('is 1 if the server is not a registry and sends %s', async (_what, answer) => {
    const { url } = await member(answer);
    for (const command of ['list', 'status', 'get a']) {
      const { code, out, err } = await run([...command.split(' '), '--url', url]);
      expect({ code, out }).toEqual({ code: 1, out: '' });
      expect(err).toContain('registry');
      expect(err).toContain('hint: set --url to the REST address of a member');
      expect(err).not.toContain('    at ');
    }
  });

  it.each([['list'], ['watch'], ['register', 'a', '--version', '1.0.0', '--interface', 'CLI=a']])(
    'is 1 at the gRPC port: %s',
    async (...command) => {
      const grpc = await startGrpc();
      const { code, out, err } = await run([...command, '--url', `http://${grpc.address}`]);
      await grpc.close();
      expect({ code, out }).toEqual({ code: 1, out: '' });
      expect(err).toContain(`http://${grpc.address} does not speak HTTP/1.1. It may be the gRPC port`);
    },
  );

  it.each<[string, PreparedAnswer]>([
    ['a page', { body: '<html>' }],
    ['a redirection', { status: 302, headers: { location: 'http://127.0.0.1:1/' }, body: {} }],
  ])('is 1 if the response to a deregistration is %s', async (_what, answer) => {
    const { url } = await member(answer);
    const { code, out, err } = await run(['deregister', 'a', 'a-1', '--url', url]);
    expect({ code, out }).toEqual({ code: 1, out: '' });
    expect(err).toContain('not as a registry does');
  });

  it.each([
    ['--url', 'http://user:secret@localhost:1', 'without user name, password'],
    [
      '--url',
      'localhost:8500',
      '--url (or MANIFEST_URL): The address of a member must be like "http://localhost:8500"',
    ],
    ['--url', 'localhost:8510', 'must be like "http://localhost:8500", not "localhost:8510".'],
    ['--url', 'ftp://host', 'not "ftp://host"'],
    ['--url', ' , ', 'Name at least one member'],
    ['--timeout', 'long', '--timeout must be a time such as 500ms'],
    ['--timeout', '0', '--timeout must be a time such as 500ms'],
    ['--timeout', '30d', '--timeout must be at most 24d'],
  ])('is 2 for %s "%s"', async (flag, value, message) => {
    const { code, err } = await run(['list', flag, value]);
    expect(code).toBe(2);
    expect(err).toContain(message);
    expect(err).not.toContain('secret');
  });

  it('is not 2 for an empty MANIFEST_URL, which counts as not set', async () => {
    const { code, err } = await run(['list', '--timeout', '1'], { environment: { MANIFEST_URL: '' } });
    expect(err).not.toContain('Name at least one member');
    expect(code).not.toBe(2);
  });

  it('for a wrong token comes with a hint how to set it', async () => {
    const { url } = await member({ status: 401, body: { error: 'unauthorized', message: 'No token.' } });
    expect((await run(['deregister', 'a', 'b', '--url', url])).err).toContain(
      'hint: set the token with MANIFEST_AUTH_TOKEN or --token-file',
    );
  });
});

// Heartbeats would fail until the command starts again, and the registry would remove the instance.
it('a command that runs for a long time reads the token again', async () => {
  const { url, requests } = await member({ body: { message: 'Done.', deregistered_at: '' } });
  const directory = mkdtempSync(join(tmpdir(), 'manifest-token-'));
  const tokenFile = join(directory, 'token');
  writeFileSync(tokenFile, 'old\n');
  const client = await lastingClientFor({ url, tokenFile });
  const sent = async () => {
    await client.deregister({ name: 'a', id: 'a-1' });
    return requests.findLast(({ method }) => method === 'DELETE')?.headers.authorization;
  };
  expect(await sent()).toBe('Bearer old');
  writeFileSync(tokenFile, 'new\n');
  expect(await sent()).toBe('Bearer new');
  rmSync(directory, { recursive: true });
  expect(await sent()).toBe('Bearer new');
  client.close();
});
