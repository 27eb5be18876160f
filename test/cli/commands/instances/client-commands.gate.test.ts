import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { advising } from '../../../harness/advice.ts';
import { run } from '../../command-line.ts';
import { type PreparedAnswer, recordOf, ScriptedMember, type SeenRequest, statusOf } from '../../scripted-member.ts';

let fake: ScriptedMember | null = null;

afterEach(async () => {
  await fake?.stop();
  fake = null;
});

async function registry(answer: PreparedAnswer | ((request: SeenRequest) => PreparedAnswer)): Promise<ScriptedMember> {
  fake = await ScriptedMember.start(typeof answer === 'function' ? answer : () => answer);
  return fake;
}

describe('get', () => {
  it('shows the instances of a service, or one of them', async () => {
    const { url } = await registry(({ url: { searchParams } }) => ({
      body: searchParams.has('instance_id') ? [recordOf('a', 'a-1')] : [recordOf('a', 'a-1'), recordOf('a', 'a-2')],
    }));
    expect((await run(['get', 'a', '--url', url])).out.trimEnd().split('\n')).toHaveLength(3);
    expect(fake?.last.url.pathname).toBe('/v1/services/a/instances');
    expect((await run(['get', 'a', 'a-1', '--url', url])).out.trimEnd().split('\n')).toHaveLength(2);
    expect(fake?.last.url.search).toBe('?instance_id=a-1');
  });

  it('prints a list for a service, even with one instance, and a single record for an instance', async () => {
    const { url } = await registry({ body: [recordOf('a', 'a-1')] });
    expect(JSON.parse((await run(['get', 'a', '-o', 'json', '--url', url])).out)).toEqual([recordOf('a', 'a-1')]);
    expect(JSON.parse((await run(['get', 'a', 'a-1', '-o', 'json', '--url', url])).out)).toEqual(recordOf('a', 'a-1'));
  });

  it('escapes the name in the path', async () => {
    const { url } = await registry({ body: [recordOf('a', 'a-1')] });
    await run(['get', '../cluster?x=', '--url', url]);
    expect(fake?.last.url.pathname).toBe('/v1/services/..%2Fcluster%3Fx%3D/instances');
  });

  it('ends with 3 if the service is not registered', async () => {
    const { url } = await registry({ body: [] });
    expect(await run(['get', 'x', '--url', url])).toEqual({
      code: 3,
      out: '',
      err: "error: No instance of the service 'x' is registered. [service_not_found]\n",
    });
  });
});

describe('register', () => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-register-'));
  const created = (request: SeenRequest): PreparedAnswer => ({
    status: 201,
    body: { ...(request.body as object), lease_id: 1, heartbeat_interval: 10 },
  });

  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  it('sends what the flags specify and prints the id of the instance', async () => {
    const { url } = await registry(created);
    const { code, out } = await run([
      ...['register', 'billing', '--id', 'b-1', '--version', '2.1.0', '--url', url],
      ...['--interface', 'REST=http://h:1/?a=b', '--interface', 'CLI=billing', '--tag', 'core', '--tag', 'money'],
      ...['--dependency', 'orchestrator', '--description', 'Invoices', '--environment', 'production'],
      ...['--region', 'eu-1', '--owner', 'team-money'],
      ...[
        '--metadata',
        '{"region": "eu", "tags": ["overruled"]}',
        '--heartbeat-interval',
        '2.5',
        '--remove-after',
        '9',
      ],
    ]);
    expect({ code, out }).toEqual({ code: 0, out: 'b-1\n' });
    expect(fake?.last.body).toEqual({
      name: 'billing',
      id: 'b-1',
      version: '2.1.0',
      interfaces: { REST: 'http://h:1/?a=b', CLI: 'billing' },
      metadata: {
        region: 'eu-1',
        owner: 'team-money',
        description: 'Invoices',
        environment: 'production',
        tags: ['core', 'money'],
        dependencies: ['orchestrator'],
      },
      ttl: { heartbeat_interval: 2.5, remove_after: 9 },
    });
  });

  it('sends all of --metadata, also what has an option of its own', async () => {
    const { url } = await registry(created);
    const metadata = { owner: 'team-money', tags: ['core'], dependencies: ['ledger'], zone: 'b' };
    await run(['register', 'a', '--metadata', JSON.stringify(metadata), '--region', 'eu-1', '--url', url]);
    expect(fake?.last.body).toMatchObject({ metadata: { ...metadata, region: 'eu-1' } });
  });

  it('mentions heartbeats on a terminal', async () => {
    const { url } = await registry(created);
    const args = ['register', 'a', '--id', 'a-1', '--version', '1.0.0', '--interface', 'CLI=a', '--url', url];
    expect((await run(args)).err).toBe('');
    const { out, err } = await run(args, { isTerminal: true });
    expect(out).toBe('a-1\n');
    expect(err).toContain('sends no heartbeats');
    expect(err).toContain('--keep-alive');
  });

  it('generates the id, so that a second attempt does not register another instance', async () => {
    let attempts = 0;
    const answer = (request: SeenRequest) => (attempts++ === 0 ? { hangUp: true } : created(request));
    const other = await ScriptedMember.start(answer);
    const { url } = await registry(answer);
    const { code, out } = await run(['register', 'billing', '--version', '1.0.0', '--url', `${other.url},${url}`]);
    const ids = [other.last.body, fake?.last.body].map((body) => (body as { id: string }).id);
    await other.stop();
    expect(code).toBe(0);
    expect(ids[0]).toMatch(/^billing-[0-9a-f]{8}$/);
    expect(new Set([...ids, out.trim()]).size).toBe(1);
  });

  it('reads the whole record from a file, or from standard input', async () => {
    const { url } = await registry(created);
    const file = join(mkdtempSync(join(tmpdir(), 'manifest-record-')), 'record.json');
    writeFileSync(file, JSON.stringify(recordOf('a', 'from-file')));
    expect((await run(['register', '--file', file, '--url', url])).out).toBe('from-file\n');
    const input = JSON.stringify(recordOf('a', 'from-input'));
    expect((await run(['register', '--file', '-', '--url', url], { input })).out).toBe('from-input\n');
    expect(fake?.last.body).toEqual(recordOf('a', 'from-input'));
  });

  it('reads a file that begins with a byte order mark, as PowerShell writes it', async () => {
    const { url } = await registry(created);
    const input = `\uFEFF${JSON.stringify(recordOf('a', 'a-1'))}`;
    expect((await run(['register', '--file', '-', '--url', url], { input })).out).toBe('a-1\n');
  });

  it('replaces values from the file by those of the options, so that several instances can share a file', async () => {
    const { url } = await registry(created);
    const input = JSON.stringify({
      ...recordOf('a', 'a-1'),
      interfaces: { REST: 'http://shared:9000', CLI: 'a' },
      metadata: { zone: 'b', tags: ['core'] },
    });
    const options = [
      '--id',
      'a-2',
      '--interface',
      'REST=http://second:9000',
      '--tag',
      'canary',
      '--remove-after',
      '90',
    ];
    expect((await run(['register', '--file', '-', ...options, '--url', url], { input })).out).toBe('a-2\n');
    expect(fake?.last.body).toEqual({
      ...recordOf('a', 'a-2'),
      interfaces: { REST: 'http://second:9000', CLI: 'a' },
      metadata: { zone: 'b', tags: ['canary'] },
      ttl: { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 90 },
    });
  });

  it.each<[string, string[], string]>([
    ['two names', ['a', 'b'], 'too many arguments: "b"'],
    ['a command without --keep-alive', ['a', '--', 'true'], 'add --keep-alive before --'],
    ['--keep-alive without a command', ['a', '--keep-alive'], '--keep-alive needs a command'],
    ['a command without --', ['a', '--keep-alive', 'node', 'server.js'], 'hint: write -- before the command'],
    [
      'options of a command without --',
      ['a', '--keep-alive', 'python3', '-m', 'x'],
      'hint: write -- before the command',
    ],
    ['--keep-alive without a name', ['--keep-alive', '--', 'true'], 'NAME is missing'],
    ['no name', ['--version', '1.0.0'], 'NAME is missing'],
    ['a name and a file', ['a', '--file', '-'], 'use either NAME or --file'],
    ['an interface without a type', ['a', '--interface', 'http://h'], '--interface must be TYPE=ADDRESS'],
    ['an interface twice', ['a', '--interface', 'CLI=a', '--interface', 'CLI=b'], 'repeated for the same type'],
    ['metadata that is not JSON', ['a', '--metadata', '{'], '--metadata is not valid JSON'],
    ['metadata in the form of a filter', ['a', '--metadata', 'zone=b'], `such as '{"zone": "b"}', not "zone=b"`],
    ['metadata twice', ['a', '--metadata', '{"a": 1}', '--metadata', '{"b": 2}'], 'cannot be repeated'],
    ['tags with commas', ['a', '--tag', 'b,c'], 'repeat it: --tag b --tag c'],
    ['dependencies with commas', ['a', '--dependency', 'b, c'], 'repeat it: --dependency b --dependency c'],
    ['metadata that is a list', ['a', '--metadata', '[]'], '--metadata must be a JSON object'],
    ['a time that is a word', ['a', '--remove-after', 'soon'], '--remove-after must be a number of seconds'],
    ['a file that is not there', ['--file', '/nowhere/at/all.json'], '--file /nowhere/at/all.json cannot be read'],
    ['an input that is no record', ['--file', '-'], '--file - is not valid JSON'],
  ])('refuses %s before it sends a request', async (_what, args, message) => {
    const { url } = await registry(created);
    const { code, out, err } = await run(['register', ...args, '--url', url], { input: 'not json' });
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toContain(message);
    expect(fake?.requests).toEqual([]);
  });

  it('shows what the registry does not like, with 2', async () => {
    const body = {
      error: 'validation_error',
      message: 'interfaces must have at least one interface',
      field: 'interfaces',
    };
    const { url } = await registry({ status: 400, body });
    const { code, err } = await run(['register', 'a', '--version', '1.0.0', '--url', url]);
    expect({ code, err }).toEqual({ code: 2, err: `error: ${body.message} [validation_error]\n` });
  });
});

describe('deregister', () => {
  it('removes one instance and prints a confirmation', async () => {
    const { url } = await registry({ body: { message: 'Done.', deregistered_at: '' } });
    expect(await run(['deregister', 'a', 'a-1', '--url', url])).toEqual({
      code: 0,
      out: 'deregistered a/a-1\n',
      err: '',
    });
    expect(fake?.requests[0]).toMatchObject({ method: 'DELETE', url: { pathname: '/v1/services/a/a-1' } });
    const { out } = await run(['deregister', 'a', 'a-1', '-o', 'json', '--url', url]);
    expect(JSON.parse(out)).toEqual({ name: 'a', id: 'a-1', deregistered: true });
  });

  it('carries the token of --token, or of the variable', async () => {
    const { url } = await registry({ body: { message: 'Done.', deregistered_at: '' } });
    await run(['deregister', 'a', 'a-1', '--url', url], { environment: { MANIFEST_AUTH_TOKEN: 'from-variable' } });
    expect(fake?.last.headers.authorization).toBe('Bearer from-variable');
    await run(['deregister', 'a', 'a-1', '--url', url, '--token', 'from-flag']);
    expect(fake?.last.headers.authorization).toBe('Bearer from-flag');
    await run(['deregister', 'a', 'a-1', '--url', url]);
    expect(fake?.last.headers.authorization).toBeUndefined();
  });

  it('reads the token from a file, which a flag names before a variable does', async () => {
    const { url } = await registry({ body: { message: 'Done.', deregistered_at: '' } });
    const directory = mkdtempSync(join(tmpdir(), 'manifest-token-'));
    const [file, empty] = [join(directory, 'token'), join(directory, 'empty')];
    writeFileSync(file, 'from-file\n');
    writeFileSync(empty, '\n');
    const tokenOf = async (flags: readonly string[], environment: Record<string, string> = {}) => {
      const { err } = await run(['deregister', 'a', 'a-1', '--url', url, ...flags], { environment });
      return err || fake?.last.headers.authorization;
    };
    expect(await tokenOf(['--token-file', file])).toBe('Bearer from-file');
    expect(await tokenOf(['--token-file', file], { MANIFEST_AUTH_TOKEN: 'x' })).toBe('Bearer from-file');
    expect(await tokenOf([], { MANIFEST_AUTH_TOKEN_FILE: file })).toBe('Bearer from-file');
    expect(await tokenOf(['--token', 'from-flag'], { MANIFEST_AUTH_TOKEN_FILE: file })).toBe('Bearer from-flag');
    expect(await tokenOf(['--token-file', 'c0ffee'.repeat(8)])).not.toContain('c0ffee');
    expect(await tokenOf(['--token-file', empty])).toContain('the file is empty');
    expect(await tokenOf(['--token-file', join(directory, 'none')])).toContain('the file cannot be read');
    rmSync(directory, { recursive: true });
  });

  it('needs both a name and an id', async () => {
    const { code, err } = await run(['deregister', 'a']);
    expect(code).toBe(2);
    expect(err).toContain("missing required argument 'ID'");
  });
});

describe('status', () => {
  /** No program can listen at this port. */
  const stoppedUrl = 'http://127.0.0.1:2';

  it('shows the leader, and how far each member has got', async () => {
    const { url } = await registry({ body: statusOf() });
    const { code, out } = await run(['status', '--url', url]);
    expect(code).toBe(0);
    expect(out.trimEnd().split('\n')).toEqual([
      '2 of 3 members, leader node-1, no more failures tolerated',
      'feature level 5',
      '',
      'MEMBER  ROLE         TERM  COMMIT  APPLIED  LAG  UPTIME  VERSION  REST',
      'node-1  leader       4     120     118      2    1h02m   0.1.0    http://127.0.0.1:1',
      'node-2  follower     4     120     118      2    1h02m   0.1.0    http://127.0.0.1:2',
      'node-3  unreachable  4     120     118      ?    ?       0.1.0    http://127.0.0.1:3',
      '',
      'Next step: Restart node-3, or restore the connection. If its data is lost, replace it: run "chora-manifest member replace node-3 --cluster-secret-file FILE".',
    ]);
  });

  it('lists the services that need attention', async () => {
    const problem = {
      service: 'ledger',
      kind: 'missing',
      verdict: { state: 'missing', needs_attention: true, serving: 0, failed: 0 },
      instances: 0,
      instances_up: 0,
      instances_expired: 0,
      since: '2026-01-01T11:50:00.000Z',
      dependents: ['a', 'b', 'c', 'd'],
      dependents_total: 5,
    };
    const other = { ...problem, service: 'web', kind: 'unhealthy', instances: 3, instances_up: 2, since: null };
    const verdict = { state: 'degraded', needs_attention: true, serving: 2, failed: 1 };
    const unhealthy = { ...other, verdict, dependents: [], dependents_total: 0 };
    const expired = { ...unhealthy, service: 'shop', kind: 'expired', instances: 2, instances_expired: 1 };
    const problems = [problem, unhealthy, expired];
    const failed_regions = [
      { region: 'eu-2', instances: 50, instances_left: 3, services: 4 },
      { region: 'eu-3', instances: 5, instances_left: 0, services: 4 },
    ];
    const totals = { at: '2026-01-01T12:00:00.000Z', instances: 3, instances_up: 2, problems_total: 12 };
    const overview = { ...totals, failed_regions, problems };
    const status = statusOf('node-1', { failures_tolerated: 1 });
    let shown: object = overview;
    const member = await registry(({ url }) => ({ body: url.pathname === '/v1/cluster' ? status : shown }));
    const linesOf = async () => (await run(['status', '--url', member.url])).out.trimEnd().split('\n');
    const lines = await linesOf();
    expect(lines.slice(0, 12).concat(lines.slice(-1))).toEqual([
      'ledger is missing, web is partly down, shop is partly down, and 9 more services are in trouble.',
      '2 of 3 instances up, 12 services need attention',
      'region eu-2: 50 of 53 instances failed, 4 services affected',
      'region eu-3: no instance up, 4 services affected',
      '',
      'SERVICE  PROBLEM      UP      FOR     NEEDED BY',
      'ledger   missing      0 of 0  10m00s  a, b, c and 2 more',
      'web      partly down  2 of 3  ?       -',
      'shop     partly down  2 of 3  ?       -',
      'and 9 more',
      '',
      '2 of 3 members, leader node-1, one more failure tolerated',
      'Next step: Restart node-3, or restore the connection. If its data is lost, replace it: run "chora-manifest member replace node-3 --cluster-secret-file FILE".',
    ]);
    const unserved = { interfaces: ['dns', 'consul'], states: ['maintenance'] };
    const [first] = overview.problems;
    shown = { ...overview, problems: first ? [{ ...first, kind: 'unserved', unserved }] : [] };
    expect((await linesOf()).join('\n')).toContain("no instance in DNS or Consul's API (in maintenance)");
    shown = { ...overview, instances_up: 3, problems: [], problems_total: 0 };
    expect((await linesOf()).at(-3)).toBe('3 of 3 instances up, no service needs attention');
    shown = { ...shown, instances_up: 1, instances_unknown: 2 };
    expect((await linesOf()).at(-3)).toBe(
      '1 of 3 instances up, 2 are unknown and wait for their next heartbeat or check, no service needs attention',
    );
    shown = { ...shown, failures_known_since: '2026-01-01T12:00:00.000Z' };
    expect((await linesOf()).at(-3)).toMatch(/^Failures before 2026-01-01T12:00:00.000Z can be missing/);
  });

  it('ends with 4 when nobody leads, and still shows the members', async () => {
    const { url } = await registry({ body: statusOf(null) });
    const { code, out, err } = await run(['status', '--url', url]);
    expect({ code, err }).toEqual({ code: 4, err: 'error: node-1 has no leader\n' });
    expect(out).toContain('2 of 3 members, no leader\n');
    expect(out).toContain('node-2');
  });

  it.each([
    ['d00d', true],
    ['other', false],
  ])('names a member with a leader if the given one is cut off: cluster %s', async (cluster_identity, isNamed) => {
    const working = await ScriptedMember.start(() => ({
      body: statusOf('node-2', { node: 'node-3', cluster_identity }),
    }));
    onTestFinished(() => working.stop());
    const status = statusOf(null);
    const members = status.members.map((member) => ({ ...member, rest_address: working.url }));
    const { url } = await registry({ body: { ...status, members } });
    const { code, err } = await run(['status', '--url', url]);
    const more = `, but the cluster works without it: its leader is node-2
hint: to reach the cluster, use --url ${working.url}`;
    expect({ code, err }).toEqual({ code: 4, err: `error: node-1 has no leader${isNamed ? more : ''}\n` });
  });

  it('reports that the member waits, not that the cluster has no leader', async () => {
    const status = statusOf(null);
    const members = status.members.map((member) => (member.id === 'node-1' ? { ...member, role: 'waiting' } : member));
    const { url } = await registry({ body: { ...status, members } });
    const { code, out } = await run(['status', '--url', url]);
    expect(code).toBe(4);
    expect(out).toContain('1 of 3 members, node-1 is waiting\n');
  });

  it('shows the response of a member that has a leader, and warns about the others', async () => {
    const cutOff = { ...statusOf(null), node: 'node-2', term: 9, ...advising('No connection to node-1.') };
    const members = await Promise.all([cutOff, statusOf()].map((body) => ScriptedMember.start(() => ({ body }))));
    const [other, working] = members.map(({ url }) => url);
    const { code, out, err } = await run(['status', '--url', [other, stoppedUrl, working].join()]);
    await Promise.all(members.map((member) => member.stop()));
    expect(code).toBe(0);
    expect(out).toContain('2 of 3 members, leader node-1, no more failures tolerated');
    expect(err.split('\n')).toEqual([
      `warning: node-2 (${other}) has no leader: No connection to node-1.`,
      `warning: ${stoppedUrl} cannot be reached (ECONNREFUSED).`,
      '',
    ]);
  });

  it('reports only once that another member has no leader', async () => {
    const electing = { ...statusOf(null), node: 'node-2', ...advising('no leader: the members are electing one') };
    const members = await Promise.all([electing, statusOf()].map((body) => ScriptedMember.start(() => ({ body }))));
    const urls = members.map(({ url }) => url);
    const { err } = await run(['status', '--url', urls.join()]);
    await Promise.all(members.map((member) => member.stop()));
    expect(err).toBe(`warning: node-2 (${urls[0]}) has no leader: the members are electing one\n`);
  });

  it('shows the response of a member that takes part when nobody leads', async () => {
    const removed = {
      ...statusOf(null),
      node: 'node-9',
      term: 9,
      ...advising('node-9 was removed from the cluster.', { code: 'removed', members: ['node-9'] }),
    };
    const bodies = [removed, { ...statusOf(null), ...advising('no leader: start node-2') }];
    const members = await Promise.all(bodies.map((body) => ScriptedMember.start(() => ({ body }))));
    const { out, err } = await run(['status', '--url', members.map(({ url }) => url).join()]);
    await Promise.all(members.map((member) => member.stop()));
    expect(out).toContain('no leader: start node-2');
    expect(err).toContain('): node-9 was removed from the cluster.');
  });

  it('shows the advice of every member, because some problems are known to one member only', async () => {
    const advice = 'The clock of node-3 differs.';
    const statuses = [null, '--peers lacks node-3.', advice, advice].map((text, index) => ({
      ...statusOf(),
      node: `node-${index + 1}`,
      ...(text && advising(text)),
    }));
    const members = await Promise.all(statuses.map((body) => ScriptedMember.start(() => ({ body }))));
    const [first, second, third, fourth] = members.map(({ url }) => url);
    const errors = async (urls: readonly unknown[]) => (await run(['status', '--url', urls.join()])).err;
    const [warnings, repeated] = [await errors([first, second]), await errors([third, fourth])];
    await Promise.all(members.map((member) => member.stop()));
    expect(warnings).toBe(`warning: node-2 (${second}): --peers lacks node-3.\n`);
    expect(repeated).toBe('');
  });

  it('ends with 4 if no member responds, and does not advise to run the same command', async () => {
    const { code, out, err } = await run(['status', '--url', `${stoppedUrl},${stoppedUrl}/`]);
    expect({ code, out }).toEqual({ code: 4, out: '' });
    expect(err).toContain(`${stoppedUrl} cannot be reached (ECONNREFUSED).`);
    expect(err).toContain('hint: check that the members are running');
    expect(err).not.toContain('manifest status');
  });

  it('prints the response of the member as JSON', async () => {
    const { url } = await registry({ body: statusOf() });
    expect(JSON.parse((await run(['status', '-o', 'json', '--url', url])).out)).toMatchObject(statusOf());
  });

  it('colours the leader at a terminal, and nothing elsewhere', async () => {
    const { url } = await registry({ body: statusOf() });
    expect((await run(['status', '--url', url], { colour: true })).out).toContain('\u001b[32mleader     ');
    expect((await run(['status', '--url', url])).out).not.toContain('\u001b');
  });

  it('sends the token, for proxies that need one', async () => {
    const { url } = await registry({ body: statusOf() });
    await run(['status', '--token', 'opensesame', '--url', url]);
    expect(fake?.last.headers.authorization).toBe('Bearer opensesame');
  });

  it('asks the registry that MANIFEST_URL names', async () => {
    const { url } = await registry({ body: statusOf() });
    expect((await run(['status'], { environment: { MANIFEST_URL: `${url}/` } })).code).toBe(0);
    expect(fake?.requests[0]?.url.pathname).toBe('/v1/cluster');
  });
});
