import { describe, expect, test } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import type { Founder } from '../../../src/consensus/raft/types.ts';
import type { Introduction } from '../../../src/consensus/transport/transport.ts';
import { Founding } from '../../../src/member/membership/founding.ts';
import type { UnconnectedPeer } from '../../../src/member/membership/founding-diagnosis.ts';
import { adviceOf } from '../../../src/shared/model/advice/findings.ts';
import { codesOf } from '../../shared/model/advice/codes.ts';

const ids = ['a', 'b', 'c'];
const recentMs = 1_000;
const longMs = 100;
const leaderLossMs = 2_000;
const disks = (...incarnations: readonly string[]): readonly Founder[] =>
  incarnations.map((incarnation) => ({ id: incarnation.charAt(0), incarnation }));
const unanswered = { kind: 'unanswered', message: 'it does not answer at h:1 (ECONNREFUSED)' } as const;
const firstDisks = disks('a1', 'b1', 'c1');

interface Known {
  readonly self?: string;
  readonly configured?: readonly string[];
  readonly founders?: readonly Founder[];
  readonly hasVoted?: boolean;
  readonly listenMs?: number;
  readonly joins?: boolean;
  readonly restored?: boolean;
  readonly displacedBy?: readonly string[];
}

function member({
  self = 'a1',
  configured = ids,
  founders = [],
  hasVoted = false,
  listenMs = 0,
  joins = false,
  restored = false,
  displacedBy = [],
}: Known = {}): Founding {
  return new Founding(
    {
      self: { id: self.charAt(0), incarnation: self, ...(restored && { restored }) },
      configured,
      address: `${self[0]}:1`,
      joins,
      recentMs,
      listensUntilMs: listenMs,
      leaderLossMs,
    },
    founders,
    hasVoted,
    displacedBy,
  );
}

const says = (parts: Partial<Introduction> = {}): Introduction => ({
  type: 'introduction',
  configured: ids,
  founders: [],
  founded: false,
  joins: false,
  address: '',
  membership: null,
  appliedIndex: 0,
  ...parts,
});

/** `a1` of three members, after these peers introduced themselves. */
function hearing(known: Known, peers: Readonly<Record<string, Partial<Introduction>>>): Founding {
  const founding = member(known);
  for (const [incarnation, parts] of Object.entries(peers)) {
    founding.heard(incarnation.charAt(0), incarnation, says(parts), 0);
  }
  return founding;
}

describe('a new data directory', () => {
  test('does not advise emptying the last member of a cluster while that one starts', () => {
    const founding = hearing({ self: 'a2' }, { b1: { founders: firstDisks, membership: initialMembership(['b']) } });
    expect(codesOf(founding.diagnose(0))).toBe('removed a');
  });

  test('gets founders when all configured members are new and agree on the configuration', () => {
    expect(hearing({}, { b1: {}, c1: {} }).proposal(0)).toEqual(firstDisks);
    expect(hearing({}, { b1: { founders: firstDisks }, c1: {} }).proposal(0)).toEqual(firstDisks);
  });

  test('founds a cluster of one after it has listened for members that have it in their cluster', () => {
    const founding = member({ configured: ['a'], listenMs: longMs });
    expect(founding.proposal(0)).toBeNull();
    expect(founding.proposal(longMs)).toEqual(disks('a1'));
  });

  const joined = ['b', 'c'].map((id) => ({ id, incarnation: `${id}1`, address: `${id}:1` }));
  const earlier = { configured: ids, founders: disks('a0'), founded: true, appliedIndex: 9 };

  test('founds no cluster of one if others had joined it before it lost its directory', () => {
    const founding = member({ configured: ['a'], listenMs: longMs });
    expect(founding.proposal(0)).toBeNull();
    founding.heard(
      'c',
      'c1',
      says({ ...earlier, membership: { ...initialMembership(ids), joined }, address: 'c:1' }),
      0,
    );
    // This holds even when these members are restarted.
    for (const nowMs of [longMs, 100 * recentMs]) {
      expect(founding.proposal(nowMs)).toBeNull();
      expect(codesOf(founding.diagnose(nowMs))).toBe('directory-changed a; needs-replacement a; configured-alone a');
    }
    expect(founding.unconfigured(0)).toEqual([{ id: 'c', incarnation: 'c1', address: 'c:1' }]);
  });

  test('founds no cluster with members that were removed, while members that it does not know have it in their cluster', () => {
    const founding = hearing({ listenMs: longMs }, { b1: {}, c1: {} });
    const membership = {
      ...initialMembership(['a', 'd', 'e']),
      joined: [{ id: 'd', incarnation: 'd1', address: 'd:1' }],
    };
    expect(founding.proposal(0)).toBeNull();
    founding.heard(
      'd',
      'd1',
      says({ founders: disks('a0', 'b0', 'c0'), founded: true, membership, appliedIndex: 9 }),
      0,
    );
    expect(founding.proposal(longMs)).toBeNull();
    expect(codesOf(founding.diagnose(longMs))).toBe('directory-changed a; needs-replacement a');
    // A rebuild continues when this member is stopped.
    for (const id of ['b', 'c']) founding.heard(id, `${id}1`, says(), 2 * recentMs);
    expect(founding.proposal(2 * recentMs)).toEqual(firstDisks);
  });

  test('founds a cluster of one if the earlier cluster has removed it', () => {
    const founding = member({ configured: ['a'], listenMs: longMs });
    expect(founding.proposal(0)).toBeNull();
    founding.heard('c', 'c1', says({ ...earlier, membership: { ...initialMembership(['b', 'c']), joined } }), 0);
    expect(founding.proposal(longMs)).toEqual(disks('a1'));
  });

  test.each([[['a']], [ids]])(
    'stops serving a cluster of one when another cluster with it works, configured with %s',
    (configured) => {
      const founding = member({ configured, founders: disks('a1'), hasVoted: true });
      const introduction = says({ ...earlier, membership: { ...initialMembership(ids), joined } });
      for (const id of ['b', 'c']) founding.heard(id, `${id}1`, introduction, 0);
      // They may be left over from a cluster that was given up, or cannot reach each other.
      expect(founding.isServing(0)).toBe(true);
      founding.heard('c', 'c1', { ...introduction, led: true }, 0);
      expect(founding.isServing(0)).toBe(false);
      expect(codesOf(founding.diagnose(0))).toBe('directory-changed a; needs-replacement a; displaced a');
      // A member that was paused names its last leader for a moment, and may be the only one that is left.
      expect(founding.displacedBy).toEqual([]);
      founding.heard('c', 'c1', introduction, 1_000);
      expect(founding.isServing(1_000)).toBe(true);
      for (const nowMs of [9_000, 10_000]) founding.heard('c', 'c1', { ...introduction, led: true }, nowMs);
      expect(founding.displacedBy).toEqual([]);
      expect(founding.isServing(10_000)).toBe(false);
      expect(founding.isServing(20_000)).toBe(true);
      for (const nowMs of [20_000, 21_000, 22_000]) founding.heard('c', 'c1', { ...introduction, led: true }, nowMs);
      expect(founding.displacedBy).toEqual(['b', 'c']);
      // After a restart, these members may not run yet.
      const restarted = member({
        configured,
        founders: disks('a1'),
        hasVoted: true,
        displacedBy: founding.displacedBy,
      });
      expect(restarted.isServing(0)).toBe(false);
      expect(codesOf(restarted.diagnose(0))).toBe('directory-changed a; displaced a');
      expect(adviceOf(restarted.diagnose(0))).toContain('Start b and c.');
    },
  );

  test.each<[string, Readonly<Record<string, Partial<Introduction>>>, string, string?]>([
    ['a member has not started', { b1: {} }, 'founders-missing c', 'start it with --join true'],
    [
      'a restore waits for a member that may have been replaced',
      { b1: { restored: true } },
      'founders-missing c',
      'same --peers. If --peers names a member that no longer',
    ],
    ['a member waits for a cluster to join', { b1: {}, c1: { joins: true } }, 'founder-joins c'],
    [
      'a restore waits for a member that may have damaged data',
      { b1: { restored: true }, c1: { joins: true } },
      'founder-joins c',
      'damaged data',
    ],
    ['a member lists other members', { b1: {}, c1: { configured: ['b', 'c'] } }, 'peers-differ c'],
    [
      'a member already has a cluster of its own',
      { b1: { founders: disks('b1'), founded: true }, c1: {} },
      'cluster-exists b',
    ],
    [
      'the cluster exists, with another directory of this member',
      { b1: { founders: disks('a0', 'b1', 'c1'), founded: true }, c1: { founders: disks('a0', 'b1', 'c1') } },
      'directory-changed a; needs-replacement a',
    ],
    [
      'the cluster exists and has removed this member',
      {
        b1: {
          founders: disks('a0', 'b1', 'c1'),
          founded: true,
          membership: initialMembership(['b', 'c']),
          appliedIndex: 9,
        },
      },
      'removed a',
      'member invite',
    ],
    [
      'a member has data of the old cluster, and another one begins with a backup',
      {
        b1: { founders: disks('a0', 'b1', 'c0'), founded: true, membership: initialMembership(['b', 'd', 'e']) },
        c1: { restored: true },
      },
      'restore-blocked c',
    ],
    [
      'a majority lost its directories',
      { b1: { founders: disks('a0', 'b1', 'c0'), founded: true }, c1: {} },
      'directory-changed a; majority-lost-data a c',
      'recover from that of b',
    ],
    [
      'the cluster exists, and this directory is a copy from before',
      { b1: { founders: firstDisks, founded: true }, c1: { founders: firstDisks, founded: true } },
      'directory-outdated a; needs-replacement a',
    ],
    [
      'a member counts on a directory that was replaced',
      { b1: { founders: disks('a1', 'b1', 'c0') }, c1: {} },
      'founder-replaced c',
    ],
    [
      'a member with a backup counts on a directory that was replaced',
      { b1: { founders: disks('a1', 'b1', 'c0'), restored: true }, c1: {} },
      'founder-replaced c',
      'restore the backup again',
    ],
    ['two members begin with a backup', { b1: { restored: true }, c1: { restored: true } }, 'restore-ambiguous b c'],
  ])('waits and explains what to do when %s', (_, peers, codes, detail = '') => {
    const founding = hearing({}, peers);
    expect(founding.proposal(0)).toBeNull();
    expect(founding.isFounded).toBe(false);
    expect(codesOf(founding.diagnose(0))).toBe(codes);
    expect(adviceOf(founding.diagnose(0))).toContain(detail);
  });

  test('suspects a member with old data that does not respond when a cluster with new names begins with a backup', () => {
    const founding = hearing({}, { b1: { restored: true } });
    expect(codesOf(founding.diagnose(0, new Map(), ['c']))).toBe('restore-unanswered c');
  });

  test('refers to the member that does not agree to the new cluster, for example because it is in contact with an old one', () => {
    const founding = hearing({ founders: firstDisks }, { b1: { founders: firstDisks }, c1: {} });
    expect(founding.isFounded).toBe(false);
    expect(codesOf(founding.diagnose(0))).toBe('founders-undecided c');
    const unconnected = new Map([['c', { ...unanswered, isMisaddressed: true }]]);
    expect(codesOf(founding.diagnose(0, unconnected))).toBe('founders-undecided c; no-connection c');
  });

  test('reports that there is no cluster to join', () => {
    const founding = member({ joins: true });
    expect(codesOf(founding.diagnose(0))).toBe('join-unanswered a');
    founding.heard('b', 'b1', says({ joins: true }), 0);
    expect(codesOf(founding.diagnose(0))).toBe('join-without-cluster b');
    const refused = { kind: 'refused', message: 'it has another cluster-secret', isMisaddressed: false } as const;
    expect(codesOf(founding.diagnose(0, new Map([['c', refused]])))).toBe('no-connection c; join-without-cluster b');
  });

  test('joins the cluster that has added it, unless peers belong to different ones', () => {
    const joined = [{ id: 'a', incarnation: 'a1', address: 'a:1' }];
    const adds = { founded: true, membership: { ...initialMembership(['a', 'b']), joined }, appliedIndex: 9 };
    const founding = hearing({ joins: true }, { b1: { ...adds, founders: disks('b1') } });
    expect(founding.proposal(0)).toEqual(disks('b1'));
    founding.heard('c', 'c1', says({ founders: disks('c1'), founded: true }), 0);
    expect(founding.proposal(0)).toBeNull();
    expect(codesOf(founding.diagnose(0))).toBe('join-ambiguous a');
  });

  test('remembers which founder has the backup that the cluster begins with', () => {
    const founding = hearing({}, { b1: { restored: true }, c1: {} });
    const founders = founding.proposal(0) ?? [];
    expect(founders).toMatchObject([{ id: 'a' }, { id: 'b', restored: true }, { id: 'c' }]);
    founding.stored(founders);
    expect([founding.isRestored, member({ founders: firstDisks }).isRestored]).toEqual([true, false]);
  });

  test('does not count on a member without recent contact', () => {
    const founding = hearing({}, { b1: {}, c1: {} });
    expect(founding.proposal(recentMs + 1)).toBeNull();
    expect(codesOf(founding.diagnose(recentMs + 1))).toBe('founders-missing b c');
  });

  test('reports why there is no connection to a member that it waits for', () => {
    const unconnected = new Map([['c', { ...unanswered, isMisaddressed: false }]]);
    expect(codesOf(hearing({}, { b1: {} }).diagnose(0, unconnected))).toBe('no-connection c; founders-missing c');
  });
});

describe('a member with founders', () => {
  test('takes part once every founder has stored the same list', () => {
    const founding = hearing({ founders: firstDisks }, { b1: { founders: firstDisks } });
    expect(founding.isFounded).toBe(false);
    expect(founding.admits('b', 'b1')).toBe(false);
    founding.heard('c', 'c1', says(), 0);
    expect(founding.isFounded).toBe(false);
    founding.heard('c', 'c1', says({ founders: firstDisks }), 0);
    expect(founding.isFounded).toBe(true);
    expect(founding.admits('b', 'b1')).toBe(true);
  });

  test('takes part when a founder does, because that founder has had contact with all', () => {
    expect(hearing({ founders: firstDisks }, { b1: { founders: firstDisks, founded: true } }).isFounded).toBe(true);
  });

  test.each<[string, Readonly<Record<string, Partial<Introduction>>>]>([
    ['another data directory of a founder', { b2: { founders: firstDisks, founded: true } }],
    ['a founder with another list', { b1: { founders: disks('a1', 'b1', 'c2'), founded: true } }],
  ])('does not follow %s', (_, peers) => {
    const founding = hearing({ founders: firstDisks }, peers);
    expect(founding.isFounded).toBe(false);
    expect(codesOf(founding.diagnose(0))).toMatch(/^directory-|^founder-replaced/);
  });

  test('never gets others', () => {
    expect(hearing({ founders: firstDisks }, { b2: {}, c2: {} }).proposal(0)).toBeNull();
  });

  test('takes part at once after a restart, if it has voted before', () => {
    expect(member({ founders: firstDisks, hasVoted: true }).isFounded).toBe(true);
    expect(member({ founders: firstDisks }).isFounded).toBe(false);
    expect(member({ founders: disks('a1') }).isFounded).toBe(true);
  });
});

describe('a founded member', () => {
  const founded: Known = { founders: firstDisks, hasVoted: true };

  test('admits the data directories of the founders and no others', () => {
    const founding = member(founded);
    expect(founding.admits('b', 'b1')).toBe(true);
    expect(founding.admits('b', 'b2')).toBe(false);
    expect(founding.admits('d', 'b1')).toBe(false);
    expect(codesOf(founding.diagnose(0))).toBe('');
  });

  test.each<[string, Known, Readonly<Record<string, Partial<Introduction>>>, string, string?]>([
    ['a member lost its directory', founded, { b2: {} }, 'directory-new b; needs-replacement b'],
    [
      'a member founded a cluster of its own after it had lost its directory',
      founded,
      { b2: { founders: disks('b2'), founded: true } },
      'directory-new b; needs-replacement b',
    ],
    [
      'the others have founded another cluster',
      founded,
      { b2: { founders: disks('a2', 'b2', 'c2'), founded: true } },
      'directory-foreign a; needs-replacement a',
    ],
    [
      'it was alone and is configured with more members',
      { founders: disks('a1'), hasVoted: true },
      { b1: {} },
      'peers-not-members b c',
    ],
    [
      'it was alone, like another member that it is configured with',
      { founders: disks('a1'), hasVoted: true },
      { b1: { founders: disks('b1'), founded: true }, c1: {} },
      'peers-in-other-cluster b',
    ],
    [
      'it was not stopped for a rebuild',
      founded,
      { b2: {}, c2: {} },
      'directory-new b c; majority-lost-data b c',
      'a still runs',
    ],
    ['it was not stopped for a restore', founded, { b2: {}, c2: { restored: true } }, 'restore-blocked c', 'Stop a,'],
  ])('explains what to do when %s', (_, known, peers, codes, detail = '') => {
    const founding = hearing(known, peers);
    expect(founding.isFounded).toBe(true);
    expect(codesOf(founding.diagnose(0))).toBe(codes);
    expect(adviceOf(founding.diagnose(0))).toContain(detail);
  });

  test.each<[string, readonly string[], string]>([
    ['a member too few', ['a', 'b'], 'peers-incomplete c'],
    ['a member to be added later', [...ids, 'd'], 'peers-not-members d'],
  ])('reports that --peers names %s, but not while a majority is missing', (_, configured, codes) => {
    const founding = member({ ...founded, configured });
    expect(codesOf(founding.diagnose(0, new Map(), [], ['b']))).toBe(codes);
    expect(codesOf(founding.diagnose(0))).toBe('');
  });

  test('of a member that joined does not report that it was removed before its log is applied', () => {
    const founding = member({ self: 'd1', configured: ['a', 'd'], founders: firstDisks, hasVoted: true });
    founding.applied(3, initialMembership(ids));
    expect(codesOf(founding.diagnose(0))).toBe('');
    const joined = [{ id: 'd', incarnation: 'd1', address: 'd:1' }];
    founding.applied(9, { ...initialMembership(ids), joined });
    expect(codesOf(founding.diagnose(0))).toBe('removed d');
  });

  test('advises keeping the earlier data if a cluster was founded while the disks were not mounted', () => {
    const mistaken = { founders: disks('a2', 'b2', 'c2'), founded: true };
    expect(codesOf(hearing(founded, { b2: mistaken, c2: mistaken }).diagnose(0))).toBe(
      'directory-foreign a; needs-replacement a',
    );
    const other = hearing({ ...mistaken, self: 'b2', hasVoted: true }, { a1: { founders: firstDisks, founded: true } });
    expect(codesOf(other.diagnose(0, new Map(), [], ['c']))).toBe('directory-foreign a; needs-replacement a');
  });

  test('blames the member with the data of an old cluster while its own cluster has a majority', () => {
    const founding = hearing(founded, { b2: { founders: disks('a2', 'b2', 'c2'), founded: true } });
    expect(codesOf(founding.diagnose(0, new Map(), [], ['c']))).toBe('directory-foreign b; needs-replacement b');
    expect(codesOf(founding.diagnose(0))).toBe('directory-foreign a; needs-replacement a');
    // Only the stopped member can tell which of the two clusters continues.
    expect(codesOf(founding.diagnose(0, new Map([['c', { ...unanswered, isMisaddressed: false }]])))).toBe(
      'clusters-undecided a b',
    );
  });

  test.each([
    ['has begun a cluster', { founders: [{ id: 'b', incarnation: 'b2', restored: true }], founded: true }],
    ['waits for the others', { restored: true }],
  ])('warns against removing a stopped member whose name is used to try out a backup that %s', (_state, peer) => {
    const findings = hearing(founded, { b2: peer }).diagnose(0, new Map(), [], ['c']);
    expect(adviceOf(findings)).toMatch(/^[^"]*tried out a backup under the name b, .* do not remove it/);
  });

  test('explains how to finish a restore on one member while the others have a leader', () => {
    expect(codesOf(hearing(founded, { b2: { restored: true } }).diagnose(0, new Map(), [], ['c']))).toBe(
      'directory-new b; restore-beside-cluster b; needs-replacement b',
    );
    const restored = member({ self: 'a2', restored: true });
    for (const id of ['b', 'c'])
      restored.heard(id, `${id}1`, says({ founders: firstDisks, founded: true, led: true }), 0);
    expect(codesOf(restored.diagnose(0))).toBe('directory-changed a; restore-beside-cluster a; needs-replacement a');
  });

  test('names later members with the old data after the founders began an empty cluster', () => {
    const old = { founders: firstDisks, founded: true, membership: initialMembership([...ids, 'd']) };
    const anew = { self: 'a2', founders: disks('a2', 'b2', 'c2'), hasVoted: true };
    expect(codesOf(hearing(anew, { d1: old }).diagnose(0, new Map(), [], ['b', 'c']))).toBe('earlier-cluster d');
  });

  test('does not recommend to give up a cluster that began with a backup when the old members return', () => {
    const restored = [{ id: 'a', incarnation: 'a2', restored: true }];
    const founding = member({ self: 'a2', configured: ['a'], founders: restored, hasVoted: true });
    const old = { founders: firstDisks, founded: true, membership: initialMembership(ids), appliedIndex: 9 };
    founding.heard('b', 'b1', says(old), 0);
    expect(codesOf(founding.diagnose(0))).toBe('old-members-run a');
    expect(adviceOf(founding.diagnose(0))).toContain('a stops serving');
    founding.heard('c', 'c1', says({ ...old, led: true }), 0);
    expect(founding.isServing(0)).toBe(false);
    expect(codesOf(founding.diagnose(0))).toBe('old-cluster-continues a');
    for (const id of ['b', 'c']) {
      founding.heard(id, `${id}1`, says({ ...old, membership: initialMembership(['b', 'c']), appliedIndex: 12 }), 0);
    }
    expect(codesOf(founding.diagnose(0))).toBe('removed a');
    expect(
      codesOf(hearing({ ...founded, self: 'b1' }, { a2: { founders: restored } }).diagnose(0, new Map(), [], ['c'])),
    ).toBe('old-cluster-continues a');
  });

  test('names an old member that does not vote when it returns after a restore', () => {
    const founding = member({ self: 'd1', configured: [...ids, 'd'], founders: firstDisks, hasVoted: true });
    const membership = { ...initialMembership(ids), learners: ['d'] };
    founding.heard(
      'b',
      'b1',
      says({ founders: firstDisks, founded: true, membership, appliedIndex: 9 }),
      -2 * recentMs,
    );
    founding.heard('a', 'a2', says({ founders: [{ id: 'a', incarnation: 'a2', restored: true }], founded: true }), 0);
    expect(codesOf(founding.diagnose(0))).toBe('old-members-run a');
    expect(adviceOf(founding.diagnose(0))).toContain('stop d,');
  });

  test('reports that two clusters serve clients when the old members of a restored cluster with several members return', () => {
    const founders = [{ id: 'a', incarnation: 'a2', restored: true }, ...disks('d1')];
    const founding = member({ self: 'a2', configured: ['a', 'd'], founders, hasVoted: true });
    const old = { founders: firstDisks, founded: true, membership: initialMembership(ids), appliedIndex: 9 };
    founding.heard('b', 'b1', says(old), 0);
    expect(codesOf(founding.diagnose(0))).toBe('old-members-run a');
    expect(adviceOf(founding.diagnose(0))).toContain('both clusters serve');
    founding.heard('c', 'c1', says({ ...old, led: true }), 0);
    expect(founding.isServing(0)).toBe(true);
    expect(codesOf(founding.diagnose(0))).toBe('two-clusters-serve a');
    expect(codesOf(founding.diagnose(2 * recentMs, new Map(), ['b']))).toBe('');
    const membership = initialMembership(['a', 'd']);
    const returned = hearing({ ...founded, self: 'b1' }, { a2: { founders, founded: true, membership } });
    expect(codesOf(returned.diagnose(0, new Map(), [], ['c']))).toBe('two-clusters-serve a');
    expect(adviceOf(returned.diagnose(0, new Map(), [], ['c']))).toContain('the new one, a and d,');
  });

  test('does not serve a cluster of one, left over from a test, if it is to join another', () => {
    const founding = member({ joins: true, founders: disks('a1'), hasVoted: true });
    expect(founding.isServing(0)).toBe(false);
    expect(codesOf(founding.diagnose(0))).toBe('join-with-data a');
    founding.applied(9, { ...initialMembership(['a', 'b']), joined: [{ id: 'b', incarnation: 'b1', address: 'b:1' }] });
    expect(founding.isServing(0)).toBe(true);
    // All others were removed.
    const joined = member({ joins: true, founders: disks('b1'), hasVoted: true });
    joined.applied(9, { ...initialMembership(['a']), joined: [{ id: 'a', incarnation: 'a1', address: 'a:1' }] });
    expect(joined.isServing(0)).toBe(true);
  });

  test('serves its cluster with the option to join, after all others were removed', () => {
    const grown = member({ joins: true, founders: disks('a1'), hasVoted: true });
    grown.applied(9, { ...initialMembership(['a']), joined: [{ id: 'b', incarnation: 'b1', address: 'b:1' }] });
    expect(grown.isServing(0)).toBe(true);
    const founded = member({ joins: true, founders: firstDisks, hasVoted: true });
    founded.applied(9, initialMembership(['a']));
    expect(founded.isServing(0)).toBe(true);
  });

  test('does not serve a cluster of one while a peer that joined it later knows of newer members', () => {
    const founding = member({ founders: disks('a1'), hasVoted: true });
    founding.applied(5, initialMembership(['a']));
    expect(founding.isServing(0)).toBe(true);
    const joined = [{ id: 'b', incarnation: 'b1', address: 'b:1' }];
    const membership = { ...initialMembership(['a', 'b']), joined };
    founding.heard('b', 'b1', says({ founders: disks('a1'), founded: true, membership, appliedIndex: 9 }), 0);
    expect(founding.isServing(0)).toBe(false);
    expect(codesOf(founding.diagnose(2 * recentMs))).toBe('directory-outdated a; majority-lost-data a');
    // It was only behind.
    founding.applied(9, membership);
    expect(founding.isServing(0)).toBe(true);
  });

  test('does not serve an old copy from before others joined, even if it has applied more entries than they have', () => {
    const founding = member({ founders: disks('a1'), hasVoted: true });
    founding.applied(200, initialMembership(['a']));
    const membership = { ...initialMembership(['a', 'b']), joined: [{ id: 'b', incarnation: 'b1', address: 'b:1' }] };
    founding.heard('b', 'b1', says({ founders: disks('a1'), founded: true, membership, appliedIndex: 9 }), 0);
    expect(founding.isServing(0)).toBe(false);
    founding.applied(201, initialMembership(['a']));
    expect(founding.isServing(0)).toBe(false);
  });

  test('does not add a member again that has data of this cluster and is missing in this log', () => {
    const founding = member({ founders: disks('a1'), hasVoted: true });
    const b = { id: 'b', incarnation: 'b1', address: 'b:1' };
    // It has just started, and has not applied the entry that added it.
    const restarted = says({ joins: true, founders: disks('a1'), founded: true });
    founding.applied(5, initialMembership(['a']));
    expect(founding.isJoining(b, says({ joins: true }))).toBe(true);
    expect(founding.isJoining(b, restarted)).toBe(false);
    founding.applied(9, { ...initialMembership(['a', 'b']), joined: [b] });
    expect(founding.isJoining(b, restarted)).toBe(true);
  });

  test('reminds of the whole --peers value when others joined a cluster of one', () => {
    const founding = member({ founders: disks('a1'), hasVoted: true, configured: ['a'] });
    const joined = [{ id: 'b', incarnation: 'b1', address: 'b:1' }];
    founding.applied(9, { ...initialMembership(['a', 'b']), joined });
    expect(founding.diagnose(0, new Map(), [], ['b'])).toMatchObject([
      { code: 'peers-reminder', message: expect.stringContaining(' --peers a=a:1,b=b:1 ') },
    ]);
  });

  test('asks for --peers when a founder has no address of the others, even without a majority', () => {
    const founding = member({ founders: disks('a1', 'b1', 'c1'), hasVoted: true, configured: ['a'] });
    expect(codesOf(founding.diagnose(0))).toBe('peers-only-self a');
  });

  test('names a process with the configuration of a running member, and does not blame the member', () => {
    const founding = member(founded);
    founding.heard('b', 'b2', says(), 0, '10.0.0.9');
    expect(codesOf(founding.diagnose(0, new Map(), [], ['b', 'c']))).toBe('name-duplicated b');
    const copy = member({ self: 'b2' });
    expect(codesOf(copy.diagnose(0, new Map(), ['a', 'c']))).toBe('founders-silent a c');
  });

  test('recommends to start a stopped member before a rebuild that deletes all data', () => {
    const unconnected = new Map([['c', { ...unanswered, isMisaddressed: false }]]);
    expect(codesOf(hearing(founded, { b2: {} }).diagnose(0, unconnected))).toBe(
      'directory-new b; replacement-needs-voters c; needs-replacement b',
    );
    const replaced = hearing({ self: 'b2' }, { a1: { founders: firstDisks, founded: true } });
    expect(codesOf(replaced.diagnose(0, unconnected))).toBe(
      'directory-changed b; replacement-needs-voters c; needs-replacement b',
    );
    // A member without a vote does not help.
    const withStandby = new Map([...unconnected, ['d', { ...unanswered, isMisaddressed: false }]]);
    expect(codesOf(replaced.diagnose(0, withStandby))).toBe(
      'directory-changed b; replacement-needs-voters c; needs-replacement b',
    );
  });

  test('recommends no rebuild when a member without a vote lost its directory, too', () => {
    const founding = member(founded);
    const joined = [{ id: 'd', incarnation: 'd1', address: 'd:1' }];
    founding.applied(9, { ...initialMembership(ids), learners: ['d'], joined });
    for (const incarnation of ['c2', 'd2']) founding.heard(incarnation.charAt(0), incarnation, says(), 0);
    expect(codesOf(founding.diagnose(0))).toBe('directory-new c d; needs-replacement c d');
  });

  test('recommends no data directory while others can have newer data', () => {
    const founders = disks('a1', 'b1', 'c1', 'd1', 'e1');
    const configured = founders.map(({ id }) => id);
    const lost = { configured };
    const advice = /empty no data directory yet: to recover from the one with the newest data/;
    const remaining = hearing({ founders, configured, hasVoted: true }, { c2: lost, d2: lost, e2: lost });
    expect(adviceOf(remaining.diagnose(0))).toMatch(advice);
    const old = { configured, founders, founded: true };
    const emptied = hearing({ self: 'c2', configured }, { a1: old, b1: old, d2: lost, e2: lost });
    expect(adviceOf(emptied.diagnose(0))).toMatch(advice);
  });

  test('reports that members reject each other, and that an address is wrong', () => {
    const codes = (problem: UnconnectedPeer) => codesOf(member(founded).diagnose(0, new Map([['b', problem]])));
    expect(codes({ kind: 'refused', message: 'no certificate', isMisaddressed: false })).toBe('connection-refused b');
    expect(codes({ ...unanswered, isMisaddressed: true })).toBe('address-wrong b');
    // It may be stopped on purpose.
    expect(codes({ ...unanswered, isMisaddressed: false })).toBe('');
  });

  test('connects to a member that joined at the address that it advertises, and to one that left only while it runs', () => {
    const joined = ['d', 'e'].map((id) => ({ id, incarnation: `${id}1`, address: `${id}:1` }));
    const membership = { ...initialMembership(['a', 'b', 'c', 'd']), joined };
    const founding = member({ founders: firstDisks, hasVoted: true });
    founding.applied(9, membership);
    const addresses = (nowMs: number) => founding.unconfigured(nowMs).map(({ address }) => address);
    expect(addresses(0)).toEqual(['d:1']);
    founding.heard('d', 'd1', says({ founders: firstDisks, address: 'd:2' }), 0);
    founding.heard('e', 'e1', says({ founders: firstDisks, address: 'e:2' }), 0);
    expect(addresses(0)).toEqual(['d:2', 'e:2']);
    expect(addresses(recentMs + 1)).toEqual(['d:1']);
  });

  test('stays connected to a member while a process with its name and the data of an earlier cluster runs elsewhere', () => {
    const joined = [{ id: 'd', incarnation: 'd1', address: 'd:1' }];
    const founding = member({ founders: firstDisks, hasVoted: true });
    founding.applied(9, { ...initialMembership([...ids, 'd']), joined });
    const earlier = { founders: disks('a0', 'b0', 'c0', 'd0'), founded: true, address: 'other:1' };
    founding.heard('d', 'd0', says({ ...earlier, membership: initialMembership([...ids, 'd']) }), 0);
    expect(founding.unconfigured(0)).toEqual(joined);
  });

  test('keeps nothing about names that it does not know', () => {
    expect(member(founded).knows('x')).toBe(false);
    expect(member(founded).knows('a')).toBe(false);
    expect(member(founded).knows('b')).toBe(true);
  });
});

test('the identity is the same on all members and another one for each cluster', () => {
  const identity = member({ founders: firstDisks, hasVoted: true }).identity('name');
  expect(identity).toMatch(/^[0-9a-f]{32}$/);
  expect(member({ self: 'b1', founders: firstDisks, hasVoted: true }).identity('name')).toBe(identity);
  expect(member({ founders: disks('a1', 'b1', 'c2'), hasVoted: true }).identity('name')).not.toBe(identity);
  expect(member({ founders: firstDisks }).identity('name')).toBeNull();
});

describe('a member that was alone, and starts together with another one that was alone', () => {
  const listenMs = 500;
  const listening = { founders: disks('b1'), founded: false };
  const starting = (peer: Partial<Introduction>) =>
    hearing({ founders: disks('a1'), hasVoted: true, listenMs }, { b1: peer });

  test('does not serve until it knows whether the other one does', () => {
    const founding = starting(listening);
    expect(founding.isServing(listenMs)).toBe(false);
    founding.heard('b', 'b1', says(listening), listenMs + 1);
    expect(founding.isServing(listenMs + 1)).toBe(true);
  });

  test('does not wait for a new data directory', () => {
    expect(starting({}).isServing(listenMs)).toBe(true);
  });
});

test.each([
  [true, ['c']],
  [false, ['b', 'c']],
])('--peers wins only over an address from the --peers of the leader (%s)', (isConfigured, stored) => {
  const founding = member({ configured: ['a', 'b'], founders: firstDisks, hasVoted: true });
  const joined = disks('b1', 'c1').map((each) => ({ ...each, address: 'stored.test:1', isConfigured }));
  founding.applied(9, { ...initialMembership(ids), joined });
  expect(
    founding
      .unconfigured(0)
      .map(({ id }) => id)
      .sort(),
  ).toEqual(stored);
});
