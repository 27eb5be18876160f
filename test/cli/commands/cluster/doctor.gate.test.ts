import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { checksOf } from '../../../../src/cli/cluster/checks.ts';
import { survey, viewsOf } from '../../../../src/cli/cluster/member-views.ts';
import { finding } from '../../../../src/shared/model/advice/sentences.ts';
import { advising } from '../../../harness/advice.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember, statusOf } from '../../scripted-member.ts';

type Fields = Record<string, unknown>;

let servers: ScriptedMember[];
let urls: string[];
/** Differences from a healthy cluster: in the response of each member, and in what all report about each member. */
let responses: Fields[];
let reported: Fields[];

beforeEach(async () => {
  responses = [];
  reported = [];
  const starting = [0, 1, 2].map((i) =>
    ScriptedMember.start(({ url }) => {
      if (url.pathname !== '/v1/cluster')
        return { status: 404, body: { error: 'not_found', message: 'No such path.' } };
      const members = statusOf().members.map((member, j) => {
        const figures = { sync_ms: 1.94, event_loop_delay_ms: null };
        return { ...member, reachable: true, rest_address: urls[j], figures, ...reported[j] };
      });
      return { body: statusOf('node-1', { node: `node-${i + 1}`, members, failures_tolerated: 1, ...responses[i] }) };
    }),
  );
  servers = await Promise.all(starting);
  urls = servers.map(({ url }) => url);
});
afterEach(() => Promise.all(servers.map((server) => server.stop())));

const doctor = (...words: readonly string[]) => run(['doctor', '--url', servers[0]?.url ?? '', ...words]);

/** The exit code, and all lines that are not "ok". */
async function complaints(): Promise<readonly [number, ...string[]]> {
  const { code, out } = await doctor('-o', 'json');
  const findings: Fields[] = JSON.parse(out);
  return [code, ...findings.flatMap((finding) => (finding.result === 'ok' ? [] : Object.values(finding).join(': ')))];
}

test('checks all members of a healthy cluster from one address', async () => {
  expect(await doctor()).toEqual({
    code: 0,
    err: '',
    out: `CHECK       RESULT  DETAILS
cluster     ok      leader node-1
redundancy  ok      3 voters, one more failure tolerated
versions    ok      0.1.0
node-1      ok      leader, disk write 1.9 ms
node-2      ok      follower, disk write 1.9 ms
node-3      ok      follower, disk write 1.9 ms
`,
  });
});

test('shows a problem that only one member knows', async () => {
  responses[2] = advising('The history of node-3 cannot be stored.');
  expect(await complaints()).toEqual([1, expect.stringMatching(/^node-3: problem: .* cannot be stored\.$/)]);
});

test('does not call a member ok whose disk is slow or hangs', async () => {
  const slow = finding('disk-slow', ['node-2'], 500, false);
  responses = urls.map(() => ({ advice: slow.message, findings: [slow] }));
  reported = [{}, { figures: { sync_ms: 900 } }, { figures: { sync_ms: 56_000 } }];
  expect(await complaints()).toEqual([
    1,
    `cluster: problem: ${slow.message}`,
    'node-2: problem: slow disk: follower, disk write 900.0 ms',
    expect.stringMatching(/^node-3: problem: slow disk: .* disk write 56000.0 ms$/),
  ]);
});

test('blames only the given member if it is far behind', async () => {
  const slow = finding('disk-slow', ['node-1'], 500, false);
  responses = [[slow, finding('far-behind', ['node-1'])], [slow], [slow]].map((findings) => ({ findings }));
  expect(await complaints()).toEqual([
    1,
    `cluster: problem: ${slow.message}`,
    expect.stringMatching(/^node-1: problem: .* is far behind/),
  ]);
});

test('blames the given member if it is the one without a leader', async () => {
  responses[0] = { leader: null, ...advising('Check the firewall.') };
  expect(await complaints()).toEqual([
    1,
    expect.stringMatching(/^node-1: problem: .* has no leader: Check the firewall/),
  ]);
});

test('names a stopped member and the lost redundancy', async () => {
  await servers[2]?.stop();
  reported[2] = { reachable: false };
  responses = [{ failures_tolerated: 0 }, { failures_tolerated: 0 }];
  expect(await complaints()).toEqual([
    1,
    expect.stringMatching(/^node-3: problem: node-1 receives nothing from node-3\. Start it/),
    expect.stringMatching(/^redundancy: problem: 3 voters, no more failures tolerated/),
  ]);
});

test.each([{}, { rest_address: '' }])(
  'names a stopped member once, even if --url has its address (%o)',
  async (known) => {
    await servers[2]?.stop();
    reported[2] = { reachable: false, ...known };
    const { out } = await doctor('--url', urls.join(','));
    expect(out.match(/^\S+(?= +problem)/gm)).toEqual(['node-3']);
  },
);

test('does not take a learner that was given up for a lost voter', async () => {
  await servers[2]?.stop();
  reported[2] = { reachable: false, voter: false };
  expect((await doctor()).out).toMatch(/node-3, which does not vote yet\. .*member remove node-3/);
  expect((await run(['status', '--url', urls[0] ?? ''])).out).toMatch(/node-3 +unreachable \(learner\)/);
});

test('only warns about a stopped replica', async () => {
  await servers[2]?.stop();
  reported[2] = { reachable: false, voter: false, member_role: 'replica' };
  expect(await complaints()).toEqual([
    0,
    expect.stringMatching(/^node-3: warning: node-1 receives nothing from the replica node-3/),
    expect.stringMatching(/^redundancy: warning: 2 voters/),
  ]);
});

test('warns about different versions and too few voters, with exit code 0', async () => {
  reported[2] = { version: '0.2.0', voter: false };
  expect(await complaints()).toEqual([
    0,
    expect.stringMatching(/^redundancy: warning: 2 voters/),
    expect.stringMatching(/^versions: warning: 0\.1\.0 on node-1 and node-2; 0\.2\.0 on node-3\./),
  ]);
});

test('does not take a member of another cluster at an announced address for its own', async () => {
  responses[1] = { cluster_identity: 'beef', term: 99, ...advising('Not about this cluster.') };
  expect(await complaints()).toEqual([0, expect.stringMatching(/^node-2: warning: .* was not checked/)]);
});

test.each([
  [true, ['ok', 'ok']],
  [false, ['warning', 'warning']],
])(
  'in a container: %s, the members that publish their ports on the loopback of the host are %j',
  async (isInContainer, expected) => {
    // The command finds its own member at the first of these addresses, and nothing at the second.
    reported = [{}, { rest_address: urls[0] }];
    await servers[2]?.stop();
    const flags = { url: urls[0] ?? '' };
    const checks = checksOf(await survey(await viewsOf(flags, 60_000), flags, 60_000), {
      isThroughAgent: false,
      isInContainer,
    });
    expect(checks.filter(({ check }) => /^node-[23]$/.test(check)).map(({ result }) => result)).toEqual(expected);
  },
);

test('writes a bundle with the responses of all members, and sends the token only to the given address', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-doctor-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const token = 'a-token-that-only-tests-know';
  expect((await doctor('--token', token, '--bundle', join(folder, 'bundle.json'))).code).toBe(0);
  const bundle = readFileSync(join(folder, 'bundle.json'), 'utf8');
  expect(bundle).not.toContain(token);
  expect(JSON.parse(bundle).members).toMatchObject([1, 2, 3].map((i) => ({ status: { node: `node-${i}` } })));
  const hasToken = servers.map(({ requests }) => requests.some(({ headers }) => headers.authorization));
  expect(hasToken).toEqual([true, false, false]);
});

test('writes a bundle with the errors if no member responds', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-doctor-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await servers[0]?.stop();
  const file = join(folder, 'bundle.json');
  expect(await run(['doctor', '--url', urls[0] ?? '', '--bundle', file])).toMatchObject({
    code: 4,
    err: expect.stringContaining('no member responded'),
  });
  expect(JSON.parse(readFileSync(file, 'utf8')).members).toEqual([{ address: urls[0], error: expect.any(String) }]);
});

test('a bundle replaces an earlier bundle, but no other file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-doctor-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'manifest.json');
  expect([(await doctor('--bundle', file)).code, (await doctor('--bundle', file)).code]).toEqual([0, 0]);
  writeFileSync(file, '{"node-id": "node-1"}');
  expect(await doctor('--bundle', file)).toMatchObject({ code: 2, err: expect.stringContaining('is not a bundle') });
  expect(readFileSync(file, 'utf8')).toBe('{"node-id": "node-1"}');
});

test('does not mention tolerated failures without a leader', async () => {
  reported = servers.map(() => ({ role: 'waiting' }));
  responses = servers.map(() => ({ leader: null, failures_tolerated: 0, ...advising('Restore a backup.') }));
  expect(await complaints()).toEqual([
    1,
    'cluster: problem: Restore a backup.',
    ...[1, 2, 3].map((i) => expect.stringMatching(`^node-${i}: warning: waiting`)),
  ]);
});

test('status ends with the next step if all members run and no failure is tolerated', async () => {
  const status = async () => (await run(['status', '--url', urls[0] ?? ''])).out;
  responses[0] = { failures_tolerated: 0 };
  reported[2] = { version: '0.2.0' };
  expect(await status()).toMatch(/\n\nNext step: Wait until all members are up to date\./);
  reported[2] = { voter: false, member_role: 'replica' };
  expect(await status()).toMatch(/\n\nNext step: The cluster stops if either voter fails\./);
});

test('status ends with the next step for a stopped member', async () => {
  const status = async () => (await run(['status', '--url', urls[0] ?? ''])).out;
  expect(await status()).not.toContain('Next step');
  reported[2] = { reachable: false };
  expect(await status()).toMatch(/\n\nNext step: Restart node-3, .* "chora-manifest member replace node-3 .*\n$/);
  responses[0] = advising('node-1 cannot save backups.');
  expect(await status()).toContain('\n\nnode-3 does not respond. node-1 cannot save backups.\n');
  expect(await status()).toMatch(/\n\nNext step: Restart node-3, .* "chora-manifest member replace node-3 .*\n$/);
});

test('without a majority, doctor and status point to the recovery, because no member can be replaced', async () => {
  await Promise.all(servers.slice(1).map((server) => server.stop()));
  reported = [{}, { reachable: false }, { reachable: false }];
  responses[0] = { leader: null, failures_tolerated: 0, cluster_identity: 'cafe' };
  const { out } = await doctor();
  expect(out).toContain('lost for good, see "Recover from a lost majority"');
  expect(out).not.toMatch(/member replace|Do not stop another|node-1 +ok/);
  expect((await run(['status', '--url', urls[0] ?? ''])).err).toContain(
    'lost for good, see "Recover from a lost majority"',
  );
});

test('also points to the recovery if only the earlier voters of an interrupted change lack a majority', async () => {
  await servers[2]?.stop();
  reported = [{}, {}, { reachable: false }];
  const advice = 'no leader: fewer than a majority of the members are running and connected.';
  responses[0] = responses[1] = { leader: null, failures_tolerated: 0, ...advising(advice, { code: 'no-majority' }) };
  const { out } = await doctor();
  expect(out).toContain('lost for good, see "Recover from a lost majority"');
  expect(out).not.toContain('member replace');
});

test('also checks a member that the given one does not know', async () => {
  const members = statusOf().members.map((member, i) => ({ ...member, rest_address: urls[i] }));
  responses[0] = { leader: null, members: members.slice(0, 2) };
  expect(await complaints()).toEqual([1, expect.stringMatching(/^node-1: problem: .* has no leader/)]);
});

test('status shows whom a learner replaces', async () => {
  reported[2] = { voter: false, replaces: 'node-2' };
  expect((await run(['status', '--url', urls[0] ?? ''])).out).toMatch(/node-3 +follower \(learner, replaces node-2\)/);
});

test.each(['status', 'doctor'])('%s uses the address in the --config file of a member', async (command) => {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-doctor-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'manifest.json');
  writeFileSync(file, JSON.stringify({ 'rest-port': Number(new URL(urls[0] ?? '').port) }));
  expect(await run([command, '--config', file])).toMatchObject({ code: 0, out: expect.stringContaining('node-3') });
});

test('status begins with the removal of the member that responds, and does not advise a restore', async () => {
  const members = statusOf().members.map((member) => ({ ...member, reachable: false, rest_address: '' }));
  const advice = 'node-4 was removed from the cluster. Stop it, and delete its data directory.';
  responses[0] = {
    node: 'node-4',
    leader: null,
    members,
    ...advising(advice, { code: 'removed', members: ['node-4'] }),
  };
  expect(await run(['status', '--url', urls[0] ?? ''])).toEqual({
    code: 4,
    out: `node-4 was removed and is no longer a member\n\n${advice}\n`,
    err: 'error: node-4 has no leader\n',
  });
});

test.each([null, 'node-2'])('status prefers any member to a removed one with the leader %s', async (leader) => {
  responses[0] = {
    leader,
    term: 9,
    ...advising('node-1 was removed from the cluster.', { code: 'removed', members: ['node-1'] }),
  };
  responses[1] = { leader: null };
  expect(JSON.parse((await run(['status', '--url', urls.slice(0, 2).join(), '-o', 'json'])).out).node).toBe('node-2');
});

test('status of a member that waits to join does not describe a cluster that it does not know', async () => {
  responses[0] = { node: 'node-4', leader: null, cluster_identity: null, ...advising('Waiting for the leader.') };
  const { out } = await run(['status', '--url', urls[0] ?? '']);
  expect(out).toBe('node-4 is waiting to join a cluster\n\nWaiting for the leader.\n');
});

test('does not advise starting a member that runs a cluster of its own', async () => {
  reported[2] = { reachable: false };
  responses[2] = { cluster_identity: 'beef' };
  expect(await complaints()).toEqual([1, expect.stringMatching(/^node-3: problem: .* belongs to another cluster\./)]);
});

test('status prints a reminder once, although several members have it', async () => {
  const findings = [finding('granting-paused', [], 30)];
  for (const withReminder of [[{ findings }], [{}]]) {
    responses = [...withReminder, { findings }, { findings }];
    const { out, err } = await run(['status', '--url', urls.join()]);
    expect((out + err).match(/after a restore/g)).toHaveLength(1);
  }
});

test('a reminder for the next start is a warning, and hides no problem of its member', async () => {
  const reminder = finding('peers-reminder', ['node-2'], '--peers node-1=10.0.0.1:8503,node-2=10.0.0.2:8503');
  responses[1] = { findings: [reminder] };
  expect(await complaints()).toEqual([0, `node-2: warning: ${reminder.message}`]);
  responses[1] = { findings: [...advising('The disk of node-2 is slow.').findings, reminder] };
  expect(await complaints()).toEqual([1, expect.stringMatching(/^node-2: problem: .*: The disk of node-2 is slow\.$/)]);
});

test('status and doctor report that a member without a leader answers from its disk', async () => {
  const fromDisk = finding('serving-from-disk', ['node-1'], '2026-03-02T14:02:11.204Z', 9 * 60_000);
  responses[0] = { leader: null, findings: [finding('no-majority', ['node-2', 'node-3'], false), fromDisk] };
  const { out } = await run(['status', '--url', urls[0] ?? '']);
  expect(out.split('\n')[1]).toBe(fromDisk.message);
  expect(out).toContain('which is 9 min old');
  responses[1] = responses[2] = { leader: null };
  expect(await complaints()).toContain(`node-1: warning: ${fromDisk.message}`);
});
