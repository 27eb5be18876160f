import { beforeEach, describe, expect, test } from 'vitest';
import type { RaftStatus } from '../../../src/consensus/raft/types.ts';
import { diskReserveBytes } from '../../../src/consensus/storage/disk-reserve.ts';
import type { MemberReport } from '../../../src/consensus/transport/transport.ts';
import type { MemberFacilities } from '../../../src/member/context/facilities.ts';
import type { MemberContext } from '../../../src/member/context/member-context.ts';
import { sharedOptions } from '../../../src/member/context/shared-options.ts';
import { LocalCluster, type ObservedParts } from '../../../src/member/status/local-cluster.ts';
import { RecentClients, xdsQuietMs } from '../../../src/member/status/recent-clients.ts';
import { XdsOmissions } from '../../../src/member/status/xds-omissions.ts';
import { CallReportStore } from '../../../src/projections/history/call-report-store.ts';
import { RefusalRecord } from '../../../src/projections/history/refusal-record.ts';
import type { Clock } from '../../../src/shared/base/clock.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { adviceOf } from '../../../src/shared/model/advice/findings.ts';
import { finding } from '../../../src/shared/model/advice/sentences.ts';
import { loadFigures } from '../../../src/shared/model/figures.ts';
import { sourcePutOf } from '../../../src/shared/model/sources/instance-puts.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { defaultSourceTimes } from '../../../src/shared/replicated/sources/sources.ts';
import { entry, hashOf, MachineDriver, registration } from '../../harness/machine-driver.ts';
import { codesOf } from '../../shared/model/advice/codes.ts';
import { testContext } from '../test-context.ts';

const raftOf = (parts: Partial<RaftStatus>): RaftStatus => ({
  id: 'b',
  term: 3,
  role: 'follower',
  leaderId: 'a',
  votedFor: null,
  commitIndex: 90,
  lastIndex: 95,
  stableIndex: 95,
  appliedIndex: 88,
  logStart: { index: 0, term: 0 },
  snapshotIndex: 0,
  membership: { voters: ['c', 'a', 'b'], votersOutgoing: [], learners: ['d'], learnersNext: [], joined: [] },
  termOpened: false,
  quorumContactAgeTicks: null,
  roomBytes: 0,
  leaderContactAgeTicks: 0,
  vouches: true,
  servingAgeTicks: 0,
  transferTarget: null,
  progress: [],
  ...parts,
});

const reportOf = (parts: Partial<MemberReport> = {}): MemberReport => ({
  type: 'member-report',
  role: 'leader',
  leaderId: 'a',
  term: 3,
  commitIndex: 100,
  appliedIndex: 100,
  version: '1.0.0',
  uptimeSeconds: 7,
  restAddress: 'http://a',
  grpcAddress: 'a:1',
  heapLimitBytes: 4e9,
  wallMs: 1_700_000_000_000,
  fingerprint: 0,
  leadsSinceMs: 0,
  load: [],
  snapshotIndex: 0,
  snapshotBytes: 0,
  snapshotWallMs: 0,
  cutOff: false,
  unconnected: [],
  diskAlmostFull: false,
  featureLevel: latestLevel,
  optionDigests: [],
  failovers: 0,
  restarting: [],
  dataFindings: [],
  clientFindings: [],
  busiestClient: '',
  refusedHeartbeats: [],
  replaces: '',
  drained: false,
  ...parts,
});

let nowMs: number;
let raft: RaftStatus;
let caughtUpAtMs: number | null;
let founding: ObservedParts['founding'];
let machine: MachineDriver;
/** The state after an entry that is being applied in slices. */
let whole: MachineDriver;
let watchers: number;
let checks: { probeProblem: string | null };
let snapshot: ObservedParts['snapshots']['current'];
let rejectedHeartbeats: RecentClients;
let rejectedXdsClients: RecentClients;
let omissions: XdsOmissions;
let unconnected: string | null;
let pauses: number;
let context: MemberContext;
let cluster: LocalCluster;

const load = {
  heartbeats_per_second: 12.5,
  writes_per_second: 0,
  commit_ms: null,
  sync_ms: 1.9,
  event_loop_delay_ms: 1.2,
};

const change = (facilities: Partial<MemberFacilities>) => Object.assign(context.facilities, facilities);
const alerts = () => codesOf(cluster.alerts);
const codes = async () => codesOf((await cluster.status()).findings);

beforeEach(() => {
  nowMs = caughtUpAtMs = 1_000;
  raft = raftOf({});
  founding = {
    isServing: true,
    findings: [],
    clusterIdentity: 'd00d',
    founders: [],
    isRestored: false,
    isWaiting: () => false,
  };
  snapshot = unconnected = null;
  watchers = 8;
  checks = { probeProblem: null };
  pauses = 0;
  rejectedHeartbeats = new RecentClients(() => nowMs);
  rejectedXdsClients = new RecentClients(() => nowMs, xdsQuietMs);
  omissions = new XdsOmissions(() => nowMs);
  whole = machine = new MachineDriver();
  const after: Clock['after'] = (delayMs, work) => {
    pauses++;
    return systemClock.after(delayMs, work);
  };
  const clock = { ...systemClock, after, monotonicMs: () => nowMs, wallMs: () => 1_700_000_000_000 };
  const addresses = { restAddress: 'http://b', grpcAddress: 'b:1' };
  context = testContext({
    settings: { nodeId: 'b', version: '2.0.0', ...addresses, heapLimitBytes: 2e9, optionDigests: [1] },
    facilities: { clock, memoryBytes: () => 118_000_000 },
    raft: { status: () => raft, standing: () => raft },
    state: machine.state,
    wholeState: async () => whole.state,
  });
  context.facilities.transport.problemWith = (peer) =>
    peer === unconnected ? { kind: 'unanswered', message: 'it does not answer' } : null;
  const watchersOf = async () => [{ client: '10.0.0.9', sinceMs: 1_700_000_000_000 }];
  // The tests replace these values.
  const changing = {
    founding: () => founding,
    replica: () => ({ caughtUpAtMs, writeAgeMs: 0 }),
    snapshots: () => ({ current: snapshot, reserveBytes: diskReserveBytes(snapshot?.sizeBytes ?? 0) }),
    watches: () => ({ watchers, watchersOf }),
  };
  const parts = {
    leases: { report: null },
    load: { take: () => load, synced() {} },
    quotas: { rejection: null },
    keys: { fullness: 0 },
    sessions: { fullness: 0 },
    locks: { fullness: 0 },
    checks,
    rejectedHeartbeats,
    rejectedXdsClients,
    replacements: { findingsAt: () => [] },
    slowGateways: new RecentClients(() => nowMs),
    local: { refusals: new RefusalRecord(), callReports: new CallReportStore(), subscribers: { omissions } },
  };
  for (const [name, get] of Object.entries(changing)) Object.defineProperty(parts, name, { get });
  cluster = new LocalCluster(context, parts as unknown as ObservedParts);
});

describe('the status of the cluster', () => {
  test('reports that nothing is granted during the pause after a restore', async () => {
    expect(await codes()).not.toContain('granting-paused');
    // Only a restored state gets its first term after an entry that is not in its log.
    machine.state.skip(1);
    machine.state.apply(
      2,
      entry('', { type: 'open-term', term: 1, coldStart: true, featureLevel: latestLevel }, machine),
    );
    expect(machine.state.isGrantingPaused).toBe(true);
    expect(await codes()).toContain('granting-paused');
  });

  test('names every member by id, itself from itself and the others from what they reported', async () => {
    nowMs = 5_400;
    cluster.heard('a', reportOf());
    const { cluster_id, node, leader, term, members } = await cluster.status();
    expect({ cluster_id, node, leader, term }).toEqual({ cluster_id: 'test', node: 'b', leader: 'a', term: 3 });
    expect(members.map(({ id, role, voter, reachable }) => [id, role, voter, reachable])).toEqual([
      ['a', 'leader', true, true],
      ['b', 'follower', true, true],
      ['c', 'unreachable', true, false],
      ['d', 'unreachable', false, false],
    ]);
    expect(members[0]).toEqual({
      id: 'a',
      role: 'leader',
      reachable: true,
      last_contact_ms: 0,
      voter: true,
      member_role: 'voter',
      replaces: '',
      drained: false,
      term: 3,
      commit_index: 100,
      applied_index: 100,
      lag: 0,
      version: '1.0.0',
      uptime_seconds: 7,
      rest_address: 'http://a',
      grpc_address: 'a:1',
      figures: null,
    });
    expect(members[1]).toMatchObject({ version: '2.0.0', uptime_seconds: 4, rest_address: 'http://b' });
    expect(members[2]).toMatchObject({ term: 0, lag: null, version: '' });
  });

  test('has the time since the last report of each other member, even after its process has ended', async () => {
    cluster.heard('a', reportOf());
    nowMs += 700;
    cluster.exited('a');
    const { members } = await cluster.status();
    expect(members.map(({ last_contact_ms }) => last_contact_ms)).toEqual([700, null, null, null]);
  });

  test("reports how far each member is behind the leader's commit, and nothing where nobody knows it", async () => {
    cluster.heard('c', reportOf({ role: 'follower', appliedIndex: 40 }));
    const lags = async () => (await cluster.status()).members.map(({ lag }) => lag);
    expect(await lags()).toEqual([null, null, null, null]);
    cluster.heard('a', reportOf());
    expect(await lags()).toEqual([0, 12, 60, null]);
    cluster.heard('c', reportOf({ role: 'follower', appliedIndex: 101 }));
    expect((await lags())[2]).toBe(0);
    raft = raftOf({ leaderId: null });
    expect(await lags()).toEqual([null, null, null, null]);
  });

  test('shows a member that was silent for 3.5 s as unreachable, with its last report', async () => {
    cluster.heard('a', reportOf());
    nowMs += 3_500;
    expect((await cluster.status()).members[0]).toMatchObject({ role: 'leader', reachable: true });
    nowMs += 1;
    expect((await cluster.status()).members[0]).toMatchObject({
      role: 'unreachable',
      reachable: false,
      applied_index: 100,
    });
  });

  test('shows members that take part in no cluster yet as waiting', async () => {
    founding = { ...founding, isServing: false, isWaiting: (peer) => peer !== 'c' };
    const roles = async () => (await cluster.status()).members.map(({ role, reachable }) => [role, reachable]);
    const [waiting, unreachable] = [
      ['waiting', true],
      ['unreachable', false],
    ];
    expect(await roles()).toEqual([waiting, waiting, unreachable, waiting]);
    founding = { ...founding, isServing: true };
    cluster.heard('a', reportOf());
    expect(await roles()).toEqual([['leader', true], ['follower', true], unreachable, waiting]);
  });

  test('the directory agrees with the status about peers that are heard, silent, unknown or waiting', async () => {
    const expectAgreement = async () => {
      const { leader, members } = await cluster.status();
      const listed = members.map(({ id, voter, reachable, rest_address }) => ({ id, voter, reachable, rest_address }));
      expect(cluster.directory()).toEqual({ leader, members: listed });
    };
    cluster.heard('c', reportOf({ role: 'follower', restAddress: 'http://c' }));
    nowMs += 4_000;
    cluster.heard('a', reportOf());
    await expectAgreement();
    founding = { ...founding, isServing: false, isWaiting: () => true };
    await expectAgreement();
    raft = raftOf({ role: 'leader', leaderId: 'b' });
    await expectAgreement();
    expect(cluster.directory().leader).toBeNull();
  });

  test('shows no numbers of the old data directory for a peer that waits with a new one', async () => {
    cluster.heard('c', reportOf({ role: 'follower' }));
    nowMs += 4_000;
    founding = { ...founding, isWaiting: (peer) => peer === 'c' };
    expect((await cluster.status()).members[2]).toMatchObject({
      role: 'waiting',
      term: 0,
      applied_index: 0,
      lag: null,
    });
  });

  test.each([
    ['candidate', 3, 'leader'],
    ['pre-candidate', 2, 'leader'],
    // It has stepped down, and this member does not know yet.
    ['follower', 3, 'follower'],
    ['candidate', 4, 'candidate'],
  ] as const)('shows the leader of term 3 that last reported as %s in term %d as %s', async (role, term, shown) => {
    cluster.heard('a', reportOf({ role, term, leaderId: null }));
    expect((await cluster.status()).members[0]).toMatchObject({ id: 'a', role: shown });
  });

  test('reports since when the leader leads', async () => {
    const since = async () => (await cluster.status()).leader_since;
    expect(await since()).toBeNull();
    cluster.heard('a', reportOf({ leadsSinceMs: 1_700_000_000_123 }));
    expect(await since()).toBe('2023-11-14T22:13:20.123Z');
    // The last report is older than the election.
    raft = raftOf({ term: 4 });
    expect(await since()).toBeNull();
    raft = raftOf({ leaderId: 'b', role: 'leader' });
    context.leadsSinceMs = 1_700_000_001_000;
    expect(await since()).toBe('2023-11-14T22:13:21.000Z');
  });

  test('counts the failures that the cluster tolerates by the voters that can vote now', async () => {
    const tolerated = async () => (await cluster.status()).failures_tolerated;
    expect(await tolerated()).toBe(0);
    cluster.heard('a', reportOf());
    // A learner.
    cluster.heard('d', reportOf());
    expect(await tolerated()).toBe(0);
    cluster.heard('c', reportOf());
    expect(await tolerated()).toBe(1);
    founding = { ...founding, isWaiting: (peer) => peer === 'c' };
    nowMs += 3_501;
    cluster.heard('a', reportOf());
    expect(await tolerated()).toBe(0);
    // Both groups of voters have to agree while the membership changes.
    raft = raftOf({
      membership: {
        voters: ['a', 'b', 'd'],
        votersOutgoing: ['a', 'b', 'c'],
        learners: [],
        learnersNext: [],
        joined: [],
      },
    });
    cluster.heard('d', reportOf());
    expect(await tolerated()).toBe(0);
  });

  test('does not count a voter that is far behind the leader or does not follow it', async () => {
    const tolerated = async () => (await cluster.status()).failures_tolerated;
    raft = raftOf({ appliedIndex: 50_000, stableIndex: 50_000 });
    cluster.heard('a', reportOf({ commitIndex: 50_000, appliedIndex: 50_000 }));
    cluster.heard('c', reportOf({ role: 'follower', appliedIndex: 45_000 }));
    expect(await tolerated()).toBe(1);
    cluster.heard('c', reportOf({ role: 'follower', appliedIndex: 30_000 }));
    expect(await tolerated()).toBe(0);
    cluster.heard('c', reportOf({ role: 'pre-candidate', appliedIndex: 50_000, leaderId: null }));
    expect(await tolerated()).toBe(0);
    raft = raftOf({ appliedIndex: 50_000, leaderId: null });
    expect(await tolerated()).toBe(1);
  });

  test('reports that writes fail if too few disks respond, although there is a leader', async () => {
    const findingsWith = async (syncMs: Readonly<Record<string, number>>) => {
      nowMs += 4_000;
      caughtUpAtMs = nowMs;
      for (const [id, ms] of Object.entries(syncMs)) {
        cluster.heard(id, reportOf({ load: loadFigures.map((name) => (name === 'sync_ms' ? ms : 0)) }));
      }
      cluster.tick();
      return codes();
    };
    expect(await findingsWith({ a: 2, c: 9_000, d: 9_000 })).not.toContain('writes-blocked');
    expect(await findingsWith({ a: 9_000, c: 9_000 })).toMatch(/^writes-blocked a c(;|$)/);
    expect(await findingsWith({ a: 9_000 })).toMatch(/^writes-blocked a(;|$)/);
  });

  test('does not count a voter that follows the leader and cannot send to it', async () => {
    const tolerated = async () => (await cluster.status()).failures_tolerated;
    cluster.heard('a', reportOf());
    cluster.heard('c', reportOf({ role: 'follower' }));
    expect(await tolerated()).toBe(1);
    cluster.heard('c', reportOf({ role: 'follower', cutOff: true }));
    expect(await tolerated()).toBe(0);
    cluster.heard('c', reportOf({ role: 'follower' }));
    // The leader confirms no reads of this member.
    nowMs += 4_001;
    for (const id of ['a', 'c']) cluster.heard(id, reportOf());
    expect(await tolerated()).toBe(0);
    caughtUpAtMs = nowMs;
    expect(await tolerated()).toBe(1);
  });

  test('names two other members that cannot reach each other, and counts only one of them', async () => {
    const view = async () => [await codes(), (await cluster.status()).failures_tolerated];
    raft = raftOf({ leaderId: 'b', role: 'leader' });
    const report = reportOf({ role: 'follower', leaderId: 'b', uptimeSeconds: 30 });
    cluster.heard('a', { ...report, unconnected: ['c'] });
    cluster.heard('c', { ...report, uptimeSeconds: 29 });
    expect(await view()).toEqual(['', 0]);
    cluster.heard('c', report);
    expect(await view()).toEqual(['members-apart a c', 0]);
    cluster.heard('a', report);
    expect(await view()).toEqual(['', 1]);
  });

  test('does not report the connection to a member that has stopped', async () => {
    cluster.heard('a', reportOf({ uptimeSeconds: 90, unconnected: ['c'] }));
    expect(alerts()).toBe('');
  });

  test('names a slow disk or a slow process, and what to do if it is that of the leader', () => {
    const slow = new Set(['sync_ms']);
    const timesOf = (ms: number) => ({ load: loadFigures.map((name) => (slow.has(name) ? ms : 0)) });
    const alertsWhen = (ofLeader: number, ofFollower: number, seconds = 10) => {
      for (let second = 0; second < seconds; second++) {
        nowMs += 1_000;
        caughtUpAtMs = nowMs;
        cluster.heard('a', reportOf(timesOf(ofLeader)));
        cluster.heard('c', reportOf({ role: 'follower', ...timesOf(ofFollower) }));
        cluster.tick();
      }
      return alerts();
    };
    expect(alertsWhen(499, 499)).toBe('');
    expect(alertsWhen(500, 500, 9)).toBe('');
    expect(alertsWhen(20, 500)).toBe('disk-slow c');
    expect(cluster.alerts[0]?.message).not.toContain('transfer-leader');
    expect(alertsWhen(500, 500)).toBe('disk-slow a');
    slow.add('event_loop_delay_ms');
    expect(alertsWhen(20, 500)).toBe('process-slow c');
    expect(alertsWhen(500, 500)).toBe('process-slow a');
    expect(cluster.alerts[0]?.message).toContain('transfer-leader');
    // An election never ends while the disks of a majority hang.
    raft = raftOf({ leaderId: null });
    slow.delete('event_loop_delay_ms');
    expect(alertsWhen(20, 9_000)).toBe('electing; disk-slow c');
  });

  test('counts a voter that has just started', async () => {
    caughtUpAtMs = null;
    cluster.heard('a', reportOf());
    expect(cluster.ownReport().cutOff).toBe(false);
    nowMs += 4_001;
    expect(cluster.ownReport().cutOff).toBe(true);
  });

  test('reports that the cluster often loses its leader, whichever members took over', () => {
    cluster.heard('a', reportOf({ failovers: 2 }));
    cluster.tookOver();
    expect(alerts()).toBe('');
    cluster.tookOver();
    expect(alerts()).toBe('frequent-failovers');
    // This can be the reason.
    cluster.heard('a', reportOf({ failovers: 2, uptimeSeconds: 30, unconnected: ['c'] }));
    cluster.heard('c', reportOf({ uptimeSeconds: 30 }));
    expect(alerts()).toBe('members-apart a c; frequent-failovers');
    nowMs += 600_000;
    caughtUpAtMs = nowMs;
    expect([alerts(), cluster.ownReport().failovers]).toEqual(['', 0]);
  });

  test('names a member that restarts again and again, even after the leaders have restarted that noticed it', () => {
    const restart = () => {
      cluster.heard('c', reportOf({ uptimeSeconds: 60 }));
      cluster.exited('c');
      cluster.heard('c', reportOf({ uptimeSeconds: 1 }));
    };
    for (let time = 0; time < 3; time++) restart();
    expect(alerts()).toBe('');
    restart();
    expect(alerts()).toBe('frequent-restarts c');
    expect(cluster.ownReport().restarting).toEqual(['c']);
    // That member learns it from the others.
    cluster.heard('a', reportOf({ restarting: ['b'] }));
    expect(alerts()).toBe('frequent-restarts b c');
    cluster.heard('a', reportOf());
    nowMs += 600_000;
    caughtUpAtMs = nowMs;
    expect(alerts()).toBe('');
  });

  test('has the figures of all members, as they were measured last', async () => {
    snapshot = { index: 7, sizeBytes: 4_096, wallMs: 1_700_000_000_000 };
    cluster.heard('a', reportOf({ load: [1, 2, 3, 4, 5, 6, 7, Number.NaN] }));
    cluster.tick();
    watchers = 9;
    cluster.tick();
    const figures = async () => (await cluster.status()).members.map((member) => member.figures);
    const own = {
      ...load,
      watchers: 8,
      memory_bytes: 118_000_000,
      log_entries: 95,
      snapshot_at: '2023-11-14T22:13:20.000Z',
      snapshot_bytes: 4_096,
      snapshot_index: 7,
    };
    expect(await figures()).toEqual([
      {
        heartbeats_per_second: 1,
        writes_per_second: 2,
        commit_ms: 3,
        sync_ms: 4,
        event_loop_delay_ms: 5,
        watchers: 6,
        memory_bytes: 7,
        log_entries: null,
        snapshot_at: null,
        snapshot_bytes: 0,
        snapshot_index: 0,
      },
      own,
      null,
      null,
    ]);
    nowMs += 3_501;
    cluster.tick();
    expect(await figures()).toEqual([null, { ...own, watchers: 9 }, null, null]);
  });

  test('names the member that serves a watcher, and has all times by the clock of the leader', async () => {
    const times = async () => [(await cluster.status()).at, ...(await cluster.watchers('web'))];
    const watcher = { member: 'b', client: '10.0.0.9', since: '2023-11-14T22:13:20.000Z' };
    expect(await times()).toEqual(['2023-11-14T22:13:20.000Z', watcher]);
    cluster.heard('a', reportOf({ wallMs: 1_700_000_000_000 - 600_000 }));
    expect(await times()).toEqual(['2023-11-14T22:03:20.000Z', { ...watcher, since: '2023-11-14T22:03:20.000Z' }]);
  });

  test('keeps the load of all members for two minutes, with gaps where it is unknown', async () => {
    const latest = async () => {
      const { members } = await cluster.figures();
      return Object.fromEntries(Object.entries(members).map(([id, values]) => [id, values.watchers.slice(-4)]));
    };
    const none = [null, null, null, null];
    expect(await latest()).toEqual({ a: none, b: [null, null, null, 8], c: none, d: none });
    watchers = 9;
    expect((await latest()).b).toEqual([null, null, null, 8]);
    nowMs += 1_000;
    cluster.heard('a', reportOf({ load: [1, 2, 3, 4, 5, 6, 7] }));
    expect(await latest()).toEqual({ a: [null, null, null, 6], b: [null, null, 8, 9], c: none, d: none });
    // The process was paused.
    nowMs += 2_000;
    expect((await latest()).b).toEqual([8, 9, null, 9]);
    nowMs += 119_000;
    const { to, interval_seconds, members } = await cluster.figures();
    expect({ to, interval_seconds }).toEqual({ to: '2023-11-14T22:13:20.000Z', interval_seconds: 1 });
    expect(members.b?.watchers).toEqual([9, ...Array.from({ length: 118 }, () => null), 9]);
  });

  test('adds up the heartbeats and writes of all members', async () => {
    cluster.heard('a', reportOf({ load: [1.5, 2] }));
    cluster.heard('c', reportOf({ load: [10, Number.NaN] }));
    const { heartbeats_per_second, writes_per_second, members } = await cluster.figures();
    const own = members.b;
    expect(heartbeats_per_second.slice(-2)).toEqual([null, 11.5 + (own?.heartbeats_per_second.at(-1) ?? 0)]);
    expect(writes_per_second.at(-1)).toBe(2 + (own?.writes_per_second.at(-1) ?? 0));
  });

  test('has the same advice as the health report when the majority is lost', async () => {
    expect(await codes()).toBe('');
    raft = raftOf({ leaderId: null });
    expect(alerts()).toBe('starting');
    nowMs += 4_000;
    // The log can change who votes.
    expect(alerts()).toBe('starting');
    raft = raftOf({ leaderId: null, appliedIndex: 90 });
    const { advice, findings } = await cluster.status();
    expect(codesOf(findings)).toBe('no-majority c a');
    expect(await cluster.health()).toMatchObject({ status: 'unhealthy', reason: advice, findings });
  });

  test('reports that a cluster cannot begin without the member that has the backup', () => {
    raft = raftOf({ leaderId: null });
    cluster.heard('c', reportOf({}));
    expect(alerts()).toBe('electing');
    founding = { ...founding, isRestored: true };
    expect(alerts()).toBe('no-backup-yet a');
  });

  test('does not announce an election that an interrupted change of the voters prevents', () => {
    const membership = { ...raft.membership, votersOutgoing: ['a', 'b'] };
    raft = raftOf({ leaderId: null, appliedIndex: 90, membership });
    nowMs += 4_000;
    cluster.heard('c', reportOf({ leaderId: null }));
    expect(alerts()).toBe('no-majority a');
    expect(cluster.alerts[0]?.message).toContain('change of the voters is not complete');
    cluster.heard('a', reportOf({ leaderId: null }));
    expect(alerts()).toBe('electing');
  });

  test('counts the outgoing voters of a change in', async () => {
    raft = raftOf({
      membership: { voters: ['a', 'b'], votersOutgoing: ['b', 'z'], learners: [], learnersNext: [], joined: [] },
    });
    expect((await cluster.status()).members.map(({ id }) => id)).toEqual(['a', 'b', 'z']);
  });

  test("has the state's hash when it is asked for, made once for an index, in slices", async () => {
    machine.register('svc', 'one');
    expect((await cluster.status()).state).toEqual({ applied_index: 1, revision: 1, hash: null });
    const [first, second] = await Promise.all([
      cluster.status({ stateHash: true }),
      cluster.status({ stateHash: true }),
    ]);
    expect(first.state).toEqual({ applied_index: 1, revision: 1, hash: hashOf(machine.state) });
    expect(second.state).toEqual(first.state);
    // At the end of the turn, before its one chunk, and before the end of the state.
    expect(pauses).toBe(3);
    machine.register('svc', 'two');
    expect((await cluster.status({ stateHash: true })).state.hash).toBe(hashOf(machine.state));
  });

  test('hashes the state after an entry that is being applied in slices', async () => {
    whole = new MachineDriver();
    whole.register('svc', 'one');
    expect((await cluster.status({ stateHash: true })).state.hash).toBe(hashOf(whole.state));
  });

  test('hashes one state at a time: requests during a computation share the next one', async () => {
    const hashes = [hashOf(machine.state)];
    const asked: ReturnType<typeof cluster.status>[] = [];
    // Each request finds another applied index.
    for (let i = 0; i < 20; i++) {
      machine.register('svc', `number-${i}`);
      hashes.push(hashOf(machine.state));
      asked.push(cluster.status({ stateHash: true }));
      await Promise.resolve();
    }
    const states = (await Promise.all(asked)).map(({ state }) => state);
    for (const [i, { applied_index, revision, hash }] of states.entries()) {
      expect(applied_index).toBeGreaterThan(i);
      expect({ revision, hash }).toEqual({ revision: applied_index, hash: hashes[applied_index] });
    }
    expect(new Set(states.map(({ hash }) => hash)).size).toBeLessThan(10);
  });
});

describe('health', () => {
  test('counts what is listed, by status', async () => {
    for (const id of ['one', 'two', 'three']) machine.register('svc', id);
    machine.expire(1, 'unhealthy', 0);
    expect(await cluster.health()).toEqual({
      status: 'healthy',
      version: '2.0.0',
      uptime_seconds: 0,
      services_registered: 3,
      services_healthy: 2,
      services_unhealthy: 1,
      services_unknown: 0,
      storage_backend: 'memory',
      storage_healthy: true,
      node: 'b',
      leader: 'a',
      term: 3,
    });
  });

  const reason = async () => {
    const { status, findings } = await cluster.health();
    return `${status} ${codesOf(findings)}`.trim();
  };

  test('names no missing members before a new member has received who they are', async () => {
    raft = raftOf({
      leaderId: null,
      appliedIndex: 0,
      commitIndex: 0,
      membership: { ...raft.membership, voters: ['a', 'c', 'd'] },
    });
    nowMs += 4_000;
    expect(await reason()).toBe('unhealthy no-data-yet b');
  });

  test('reads before catch-up: fails until this member has caught up with a leader', async () => {
    caughtUpAtMs = null;
    expect(await reason()).toBe('unhealthy catching-up b');
  });

  test('fails when the leader has confirmed nothing for more than 4 s', async () => {
    nowMs = 5_000;
    expect(await reason()).toBe('healthy');
    nowMs = 5_001;
    expect(await reason()).toBe('unhealthy reads-unconfirmed b');
  });

  test('fails when the store failed, whatever else is wrong', async () => {
    context.failure = new Error('the disk is full');
    raft = raftOf({ leaderId: null });
    expect(await reason()).toBe('unhealthy storage-failed b');
    expect((await cluster.health()).storage_healthy).toBe(false);
  });
});

describe("the clock of this machine is compared with the other members' clocks:", () => {
  const wallMs = 1_700_000_000_000;
  const yearMs = 365 * 86_400_000;

  test.each([
    ['nothing is known without another member', [], 0],
    ['all agree but for the delay of messages', [-3, -7], 3],
    ['another one is wrong', [yearMs, -3], 3],
    ['this one is wrong', [-yearMs, -yearMs - 5], yearMs],
    ['of two, either may be wrong', [yearMs], -yearMs],
    ['two of five others are wrong', [yearMs, -yearMs, 0, -2], 2],
  ])('%s', (_, aheadMs, offsetMs) => {
    aheadMs.forEach((ms, position) => {
      cluster.heard(`peer-${position}`, reportOf({ wallMs: wallMs + ms }));
    });
    expect(cluster.clockOffsetMs).toBeCloseTo(offsetMs);
  });

  test.each([
    ['no clock', [-3, -7], ''],
    ['the clock of another member', [-3, yearMs], 'clock-differs peer-1'],
    ['the own clock', [yearMs, yearMs + 4], 'clock-differs b'],
    ['both of two clocks', [yearMs], 'clock-differs b peer-0'],
  ])('the advice names %s', (_, aheadMs, expected) => {
    aheadMs.forEach((ms, position) => {
      cluster.heard(`peer-${position}`, reportOf({ wallMs: wallMs + ms }));
    });
    expect(alerts()).toBe(expected);
  });

  test('a report that waited while this member was paused is ignored, but the next one counts', () => {
    cluster.heard('a', reportOf({ wallMs }));
    nowMs += 14_000;
    for (const offsetMs of [0, 13_000]) {
      cluster.heard('a', reportOf({ wallMs: wallMs - 13_000 }));
      expect(cluster.clockOffsetMs).toBeCloseTo(offsetMs);
    }
  });

  test('reports that an overloaded member delivers late and all at once are not used to judge its clock', () => {
    cluster.heard('a', reportOf({ wallMs }));
    nowMs += 14_000;
    for (let ageMs = 13_000; ageMs >= 0; ageMs -= 1_000) {
      cluster.heard('a', reportOf({ wallMs: wallMs - ageMs }));
      expect(cluster.clockOffsetMs).toBeCloseTo(0);
    }
  });

  test('old reports do not count', () => {
    cluster.heard('a', reportOf({ wallMs: wallMs + yearMs }));
    nowMs += 4_000;
    expect(cluster.clockOffsetMs).toBe(0);
  });
});

test('a member sends its state and its addresses to the others', () => {
  nowMs = 3_900;
  unconnected = 'c';
  const position = { role: 'follower', commitIndex: 90, appliedIndex: 88, leaseClock: null } as const;
  const settings = { version: '2.0.0', restAddress: 'http://b', grpcAddress: 'b:1', heapLimitBytes: 2e9 };
  const own = { ...position, ...settings, optionDigests: [1], uptimeSeconds: 2, unconnected: ['c'] };
  expect(cluster.ownReport()).toEqual(reportOf({ ...own, unsyncedEntries: 0 }));
});

test('the smallest heap is that of this member until one with less reports', () => {
  cluster.heard('a', reportOf());
  expect(cluster.smallestHeapBytes).toBe(2e9);
  cluster.heard('c', reportOf({ heapLimitBytes: 1e9 }));
  expect(cluster.smallestHeapBytes).toBe(1e9);
});

test('a member with too little memory is named, and limits registrations only while it runs', () => {
  cluster.heard('a', reportOf({ heapLimitBytes: 2e9 }));
  cluster.heard('c', reportOf({ heapLimitBytes: 1_000 }));
  expect(alerts()).toBe('');
  machine.register('svc', 'one');
  expect([alerts(), cluster.smallestHeapBytes]).toEqual(['memory-low c', 1_000]);
  nowMs += 4_000;
  caughtUpAtMs = nowMs;
  expect([alerts(), cluster.smallestHeapBytes]).toEqual(['memory-low c', 2e9]);
});

test('a member that has just started names no other member as not running', () => {
  const hear = () => ['a', 'd'].forEach((id) => void cluster.heard(id, reportOf()));
  hear();
  expect(alerts()).toBe('');
  nowMs += 4_000;
  caughtUpAtMs = nowMs;
  hear();
  expect(alerts()).toBe('votes-delayed c');
});

test.each([
  ['c', ''],
  ['a', 'votes-delayed c'],
])('a replacement of %s waits for a stopped member only if this is another one', (replaces, expected) => {
  nowMs += 4_000;
  caughtUpAtMs = nowMs;
  cluster.heard('a', reportOf());
  cluster.heard('d', reportOf({ replaces }));
  expect(alerts()).toBe(expected);
});

test('two replacements that wait for a stopped member are both named', () => {
  raft = { ...raft, membership: { ...raft.membership, learners: ['d', 'e'] } };
  nowMs += 4_000;
  caughtUpAtMs = nowMs;
  cluster.heard('a', reportOf());
  cluster.heard('d', reportOf({ replaces: 'a' }));
  cluster.heard('e', reportOf({ replaces: 'b' }));
  expect(cluster.alerts[0]?.message).toContain('d and e do not vote yet, because c does not run');
});

test('members whose disks are almost full are named before they stop', () => {
  change({ freeDiskBytes: () => 300 * 2 ** 20 });
  cluster.heard('a', reportOf());
  expect(alerts()).toBe('');
  cluster.heard('a', reportOf({ diskAlmostFull: true }));
  expect(alerts()).toBe('disk-almost-full a');
  // The next snapshot would not fit.
  snapshot = { index: 1, sizeBytes: 200 * 2 ** 20, wallMs: 1 };
  expect(cluster.ownReport().diskAlmostFull).toBe(true);
  expect(alerts()).toBe('disk-almost-full a b');
});

test('problems with certificates and issuers are known at the other members while their member runs', async () => {
  const ofMember = (id: string) => [
    finding('certificate-expired', [id], 'noon', 1),
    finding('issuer-without-keys', [id], ['https://issuer.test']),
  ];
  cluster.heard('a', reportOf({ dataFindings: ofMember('a') }));
  expect([await codes(), alerts()]).toEqual(['certificate-expired a; issuer-without-keys a', 'certificate-expired a']);
  cluster.exited('a');
  expect(await codes()).not.toMatch(/certificate|issuer/);
  cluster.credentialFindings = () => ofMember('b');
  expect(cluster.ownReport().dataFindings).toEqual(ofMember('b'));
});

test('a member reports that it deletes backups for lack of space', () => {
  change({ keepsFewerBackups: () => true });
  expect(alerts()).toBe('backups-deleted b');
});

test('a member reports to the others that it cannot probe', () => {
  checks.probeProblem = 'The probe process has ended';
  expect(alerts()).toBe('probes-failing b');
  expect(adviceOf(cluster.ownReport().dataFindings)).toContain(checks.probeProblem);
});

test('a member reports the problems of its data, and does not advise a restart without its files', () => {
  change({ archive: { failure: 'IO error' } as MemberFacilities['archive'], areBackupsFailing: () => true });
  expect(alerts()).toBe('history-failed b; backups-failing b');
  change({ missingFiles: () => ['member.json'] });
  expect(alerts()).toBe('missing-files b; backups-failing b');
  expect(cluster.ownReport()).toMatchObject({ dataFindings: cluster.alerts });
});

test('a problem with the data of a member is known at the others, even after it has stopped', () => {
  cluster.heard('a', reportOf({ dataFindings: [finding('missing-files', ['a'], ['member.json'])] }));
  cluster.exited('a');
  expect(alerts()).toBe('missing-files a');
});

test('the status names another member that rejects clients, without an alert, while it runs', async () => {
  const rejected = { code: 'other', members: ['a'], message: 'a rejected a heartbeat.' };
  cluster.heard('a', reportOf({ clientFindings: [rejected] }));
  expect([(await cluster.status()).advice, alerts()]).toEqual(['a rejected a heartbeat.', '']);
  cluster.exited('a');
  expect(await codes()).toBe('');
  rejectedHeartbeats.add('10.0.0.7');
  expect(cluster.ownReport().clientFindings).toMatchObject([{ message: expect.stringContaining('10.0.0.7') }]);
});

test('warns against stopping a drained member while the cluster needs it', async () => {
  cluster.drained = true;
  cluster.heard('a', reportOf());
  cluster.heard('c', reportOf());
  expect(await codes()).toBe('drained b');
  cluster.exited('c');
  expect(await codes()).toBe('drained-needed b; drained b');
});

test('warns against stopping more drained members than the cluster can do without', async () => {
  raft = raftOf({ membership: { ...raft.membership, voters: ['a', 'b', 'c', 'd', 'e'], learners: [] } });
  for (const id of ['a', 'c', 'd', 'e']) cluster.heard(id, reportOf({ drained: id === 'c' || id === 'd' }));
  expect(await codes()).toBe('drained c; drained d');
  cluster.exited('e');
  expect(await codes()).toBe('drained-needed c d; drained c; drained d');
});

test('independent problems do not hide each other, and the most urgent is the first', async () => {
  cluster.drained = true;
  rejectedHeartbeats.add('10.0.0.7');
  cluster.heard('a', reportOf({ diskAlmostFull: true }));
  machine.register('svc', 'one');
  cluster.heard('c', reportOf({ drained: true, heapLimitBytes: 1_000 }));
  expect(await codes()).toBe(
    'drained-needed b c; disk-almost-full a; memory-low c; heartbeats-rejected b; drained b; drained c',
  );
});

test('members with different options are named, and the option', () => {
  cluster.heard('a', reportOf({ optionDigests: [1, 7] }));
  expect(alerts()).toBe('');
  cluster.heard('a', reportOf({ optionDigests: [2, 7] }));
  expect(alerts()).toBe('options-differ b a');
});

test('another grace for a mass silence raises an alert', () => {
  const digests = (grace: number) => sharedOptions.map((name) => (name === 'mass-silence-grace' ? grace : 1));
  Object.assign(context.settings, { optionDigests: digests(600) });
  cluster.heard('a', reportOf({ optionDigests: digests(0) }));
  expect(alerts()).toBe('options-differ b a');
});

test('members with different DNS or TLS settings are named in the status, without an alert', async () => {
  const digests = (dns: number) => sharedOptions.map((name) => (name === 'dns-port' ? dns : 1));
  Object.assign(context.settings, { optionDigests: digests(1) });
  cluster.heard('a', reportOf({ optionDigests: digests(2) }));
  expect(alerts()).toBe('');
  expect(await codes()).toBe('serving-differs b a');
  // An earlier release sends no digests for these settings.
  cluster.heard('a', reportOf({ optionDigests: digests(2).slice(0, sharedOptions.indexOf('dns-port')) }));
  expect(await codes()).toBe('');
});

test('the copy of a member on another machine does not replace it in the status', async () => {
  const addresses = async () => (await cluster.status()).members.find(({ id }) => id === 'a')?.rest_address;
  cluster.heard('a', reportOf(), '10.0.0.1');
  cluster.heard('a', reportOf({ leaderId: null, restAddress: 'http://copy' }), '10.0.0.9');
  expect([await addresses(), alerts()]).toEqual(['http://a', '']);
  cluster.heard('a', reportOf(), '10.0.0.1');
  expect(alerts()).toBe('directory-copied a');
  // The member moved, and has no leader yet.
  nowMs += 4_000;
  cluster.heard('a', reportOf({ leaderId: null, restAddress: 'http://new' }), '10.0.0.9');
  expect(await addresses()).toBe('http://new');
});

test('a member with less memory than the others is named when clients get 429 because of it', () => {
  machine.register('svc', 'one');
  const { memoryBytes } = machine.state.catalog;
  // A small heap has room for a 32nd of its size.
  cluster.heard('c', reportOf({ heapLimitBytes: 32 * memoryBytes * 2.1 }));
  expect(alerts()).toBe('');
  cluster.heard('c', reportOf({ heapLimitBytes: 32 * memoryBytes * 1.9 }));
  expect(alerts()).toBe('memory-low c');
});

test('the copies from other regions count for the memory that a member needs', () => {
  machine.apply({ type: 'raise-level', featureLevel: latestLevel });
  const holder = { kind: 'manifest', origin: 'us', holder: 'follower', holderId: 'one', times: defaultSourceTimes };
  const { leaseId } = Object(machine.apply({ type: 'open-source', name: 'us', distance: 1, ...holder }).result);
  const puts = [sourcePutOf('us', registration('svc', 'us-one'), {})];
  const rest = { removals: [], inSync: true, close: false, quota: { instances: 100, bytes: 1e9 } };
  machine.apply({ type: 'change-source', name: 'us', leaseId, puts, ...rest });
  cluster.heard('c', reportOf({ heapLimitBytes: 32 * machine.state.copies.memoryBytes * 1.9 }));
  expect(alerts()).toBe('memory-low c');
});

test('the status names clients whose heartbeats have no valid token, without an alert, until they end', async () => {
  const shown = async () => (await cluster.status()).advice;
  rejectedHeartbeats.add('10.0.0.7');
  expect(await shown()).toMatch(/restore.*chora-manifest setup.*new invitation/);
  expect(await shown()).toMatch(/^b rejected a heartbeat with 401, most recently from 10\.0\.0\.7\. /);
  nowMs += 30_000;
  caughtUpAtMs = nowMs;
  rejectedHeartbeats.add('10.0.0.8');
  for (let i = 0; i < 100; i++) rejectedHeartbeats.add('10.0.0.9');
  expect(await shown()).toMatch(
    /rejected 102 heartbeats with 401, most recently from 10\.0\.0\.7, 10\.0\.0\.8 and 10\.0\.0\.9\. /,
  );
  nowMs += 30_000;
  caughtUpAtMs = nowMs;
  for (const end of [1, 2, 3, 4]) rejectedHeartbeats.add(`10.0.0.${end}`);
  expect(await shown()).toMatch(/ from 10\.0\.0\.1, 10\.0\.0\.2, 10\.0\.0\.3, 10\.0\.0\.4 and 10\.0\.0\.9\. /);
  // Alerts and the log follow this one. Anybody can send a wrong token.
  expect(alerts()).toBe('');
  change({ freeDiskBytes: () => 0 });
  expect(await shown()).toContain('Almost no disk space');
  change({ freeDiskBytes: () => null });
  nowMs += 60_000;
  caughtUpAtMs = nowMs;
  expect(await shown()).toBeNull();
});

test('the status names a rejected xDS client for longer than the client waits between its attempts', async () => {
  const shownAfter = async (ms: number) => {
    nowMs += ms;
    caughtUpAtMs = nowMs;
    return (await cluster.status()).advice;
  };
  rejectedXdsClients.add('orders-1 at 10.0.0.7');
  expect(await shownAfter(144_000)).toMatch(/^b rejected xDS clients .* orders-1 at 10\.0\.0\.7\. /);
  expect(alerts()).toBe('');
  expect(await shownAfter(36_000)).toBeNull();
});

test('the status has an omission of xDS once for all running members, and it hides no rejected client', async () => {
  const [web, mail] = [finding('xds-host-name', [], 'web', 'gRPC'), finding('xds-no-port', [], 'mail', 'gRPC')];
  const rejected = finding('xds-clients-rejected', ['c'], ['10.0.0.7']);
  omissions.add({ finding: web });
  cluster.heard('a', reportOf({ clientFindings: [web] }));
  cluster.heard('c', reportOf({ clientFindings: [rejected, mail] }));
  const omitted = async () => codesOf((await cluster.status()).xds_omissions);
  expect([await codes(), await omitted()]).toEqual(['xds-clients-rejected c', 'xds-host-name a b; xds-no-port c']);
  expect(alerts()).toBe('');
  caughtUpAtMs = nowMs += 4_000;
  expect([await codes(), await omitted()]).toEqual(['', 'xds-host-name b']);
});

test('a member that does not catch up after its start explains what to check', () => {
  caughtUpAtMs = null;
  expect(adviceOf(cluster.alerts)).toBe('starting: not yet up to date with the leader');
  nowMs += 30_000;
  expect(adviceOf(cluster.alerts)).toContain('check the disk of b, and the speed of its connection to');
});

test('a member without a leader still names the full disks that stopped the others', () => {
  cluster.heard('a', reportOf({ diskAlmostFull: true }));
  cluster.heard('c', reportOf({ diskAlmostFull: true }));
  nowMs += 4_000;
  raft = raftOf({ leaderId: null, appliedIndex: 90 });
  expect(alerts()).toBe('no-majority c a; disk-almost-full a c');
});

test('an overloaded leader does not blame the network between itself and itself', () => {
  raft = raftOf({ leaderId: 'b' });
  nowMs += 10_000;
  cluster.heard('c', reportOf({ role: 'follower', leaderId: 'b' }));
  expect(adviceOf(cluster.alerts)).toMatch(/^the leader b does not confirm reads($|\.)/);
});

test('a member that is cut off from a working leader names the network, not an election', () => {
  raft = raftOf({ leaderId: null });
  cluster.heard('c', reportOf({ role: 'follower' }));
  expect(alerts()).toBe('electing');
  nowMs += 10_000;
  cluster.heard('c', reportOf({ role: 'follower' }));
  expect(alerts()).toBe('cut-off b');
  raft = raftOf({});
  expect(adviceOf(cluster.alerts)).toMatch(/^the leader a does not confirm reads, although .* \(MTU\)$/);
  cluster.heard('c', reportOf({ role: 'follower', cutOff: true }));
  expect(adviceOf(cluster.alerts)).toBe('the leader a does not confirm reads');
});

test('a new member that the others cannot connect to is named while it runs', () => {
  nowMs = caughtUpAtMs = 10_000;
  unconnected = 'd';
  expect(alerts()).toBe('');
  founding = { ...founding, isWaiting: (id) => id === 'd' };
  expect(alerts()).toBe('learner-unreachable d');
});
