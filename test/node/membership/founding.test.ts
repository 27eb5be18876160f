import { describe, expect, test } from 'vitest';
import { Founding } from '../../../src/node/membership/founding.ts';
import type { UnconnectedPeer } from '../../../src/node/membership/founding-advice.ts';
import { initialMembership } from '../../../src/raft/membership.ts';
import type { Founder } from '../../../src/raft/types.ts';
import type { Introduction } from '../../../src/transport/transport.ts';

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
}

function member({
  self = 'a1',
  configured = ids,
  founders = [],
  hasVoted = false,
  listenMs = 0,
  joins = false,
  restored = false,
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
    expect(founding.advice(0)).toMatch(/^a was removed from the cluster of b\./);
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
    // Also when these members are restarted.
    for (const nowMs of [longMs, 100 * recentMs]) {
      expect(founding.proposal(nowMs)).toBeNull();
      expect(founding.advice(nowMs)).toMatch(
        /^a had another data directory in the cluster of c\..*replace a, .*To begin a new cluster of a alone, stop c, and restart a\.$/,
      );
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
    expect(founding.advice(longMs)).toMatch(/^a had another data directory in the cluster of d\..*replace a,/);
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
      expect(founding.advice(0)).toMatch(/replace a, which loses no data.* restore its data directory: see/);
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
      const restarted = new Founding(
        {
          self: { id: 'a', incarnation: 'a1' },
          configured,
          address: '',
          joins: false,
          recentMs,
          listensUntilMs: 0,
          leaderLossMs,
        },
        disks('a1'),
        true,
        founding.displacedBy,
      );
      expect(restarted.isServing(0)).toBe(false);
      expect(restarted.advice(0)).toMatch(/^a had another data directory in the cluster of b and c.* Start b and c\./);
    },
  );

  test.each<[string, Readonly<Record<string, Partial<Introduction>>>, RegExp]>([
    [
      'a member has not started',
      { b1: {} },
      /^Waiting for c\. To add this member to a running cluster, start it with --join true\. A new cluster starts when/,
    ],
    [
      'a restore waits for a member that may have been replaced',
      { b1: { restored: true } },
      /^Waiting for c\. A new cluster starts when .* If --peers names a member that no longer exists/,
    ],
    [
      'a member waits for a cluster to join',
      { b1: {}, c1: { joins: true } },
      /c waits for a running cluster to join. To found a new cluster, start all members without --join/,
    ],
    [
      'a restore waits for a member that may have damaged data',
      { b1: { restored: true }, c1: { joins: true } },
      /^c waits for .* without --join\. A member with damaged data waits, too: stop it, move its data away/,
    ],
    [
      'a member lists other members',
      { b1: {}, c1: { configured: ['b', 'c'] } },
      /c is configured with the members b and c, and this member with a, b and c/,
    ],
    [
      'a member already has a cluster of its own',
      { b1: { founders: disks('b1'), founded: true }, c1: {} },
      /b already belongs to a cluster of b\. To add this member to it, start it with --join true\.$/,
    ],
    [
      'the cluster exists, with another directory of this member',
      { b1: { founders: disks('a0', 'b1', 'c1'), founded: true }, c1: { founders: disks('a0', 'b1', 'c1') } },
      /a had another data directory in the cluster of b.*replace a, which loses no data: run "chora-manifest member replace a /,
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
      /^a was removed from the cluster of b and c\. To add this member again.*member invite/,
    ],
    [
      'a member has data of the old cluster, and another one begins with a backup',
      {
        b1: { founders: disks('a0', 'b1', 'c0'), founded: true, membership: initialMembership(['b', 'd', 'e']) },
        c1: { restored: true },
      },
      /cannot begin with the backup of c, because b still runs with the data of the old cluster\. Stop b, move its data directory away/,
    ],
    [
      'a majority lost its directories',
      { b1: { founders: disks('a0', 'b1', 'c0'), founded: true }, c1: {} },
      /latest data directories of a and c.*move the data directory of b away instead of emptying it, and run "chora-manifest recover --from .*stop all members, empty all/,
    ],
    [
      'a member was not stopped for a rebuild',
      { b1: { founders: disks('a0', 'b1', 'c0'), founded: true }, c1: {} },
      /b still runs with the data of the old cluster\..* If you are already rebuilding it, stop b, empty its data directory/,
    ],
    [
      'the cluster exists, and this directory is a copy from before',
      { b1: { founders: firstDisks, founded: true }, c1: { founders: firstDisks, founded: true } },
      /old copy/,
    ],
    [
      'a member counts on a directory that was replaced',
      { b1: { founders: disks('a1', 'b1', 'c0') }, c1: {} },
      /The data directory of c was replaced while the cluster was being founded/,
    ],
    [
      'a member with a backup counts on a directory that was replaced',
      { b1: { founders: disks('a1', 'b1', 'c0'), restored: true }, c1: {} },
      /was being founded\. Stop all members, empty all their data directories, restore the backup again, and start/,
    ],
    [
      'two members begin with a backup',
      { b1: { restored: true }, c1: { restored: true } },
      /b and c each begin with a backup.*Keep the one with the newest data\. Stop the others, empty their data directories/,
    ],
  ])('waits and says what to do when %s', (_, peers, advice) => {
    const founding = hearing({}, peers);
    expect(founding.proposal(0)).toBeNull();
    expect(founding.isFounded).toBe(false);
    expect(founding.advice(0)).toMatch(advice);
  });

  test('suspects a member with old data that does not respond when a cluster with new names begins with a backup', () => {
    const founding = hearing({}, { b1: { restored: true } });
    expect(founding.advice(0, new Map(), ['c'])).toMatch(
      /^c runs, but does not respond to a, .* backup of b\. If it has the data of the old cluster, stop c, move its data directory away,/,
    );
  });

  test('refers to the member that does not agree to the new cluster, for example because it hears from an old one', () => {
    const founding = hearing({ founders: firstDisks }, { b1: { founders: firstDisks }, c1: {} });
    expect(founding.isFounded).toBe(false);
    expect(founding.advice(0)).toMatch(/^The cluster begins when c agrees\. .* the status of c says why\.$/);
    const unconnected = new Map([['c', { ...unanswered, isMisaddressed: true }]]);
    expect(founding.advice(0, unconnected)).toContain('No connection to c: it does not answer at h:1');
  });

  test('says that there is no cluster to join', () => {
    const settings = {
      self: { id: 'a', incarnation: 'a1' },
      configured: ids,
      address: '',
      joins: true,
      recentMs,
      listensUntilMs: 0,
      leaderLossMs,
    };
    const founding = new Founding(settings, [], false);
    expect(founding.advice(0)).toContain('--peers names b and c. It has to name all members, and an address of a that');
    founding.heard('b', 'b1', says({ joins: true }), 0);
    expect(founding.advice(0)).toContain('b runs and belongs to no cluster yet.');
    const refused = { kind: 'refused', message: 'it has another cluster-secret', isMisaddressed: false } as const;
    expect(founding.advice(0, new Map([['c', refused]]))).toContain(
      'No connection to c: it has another cluster-secret.',
    );
  });

  test('joins the cluster that has added it, unless peers belong to different ones', () => {
    const joined = [{ id: 'a', incarnation: 'a1', address: 'a:1' }];
    const adds = { founded: true, membership: { ...initialMembership(['a', 'b']), joined }, appliedIndex: 9 };
    const founding = hearing({ joins: true }, { b1: { ...adds, founders: disks('b1') } });
    expect(founding.proposal(0)).toEqual(disks('b1'));
    founding.heard('c', 'c1', says({ founders: disks('c1'), founded: true }), 0);
    expect(founding.proposal(0)).toBeNull();
    expect(founding.advice(0)).toMatch(/belong to different clusters: b to one, and c to another\./);
  });

  test('remembers which founder has the backup that the cluster begins with', () => {
    const founding = hearing({}, { b1: { restored: true }, c1: {} });
    const founders = founding.proposal(0) ?? [];
    expect(founders).toMatchObject([{ id: 'a' }, { id: 'b', restored: true }, { id: 'c' }]);
    founding.stored(founders);
    expect([founding.isRestored, member({ founders: firstDisks }).isRestored]).toEqual([true, false]);
  });

  test('does not count on a member that it has not heard from recently', () => {
    const founding = hearing({}, { b1: {}, c1: {} });
    expect(founding.proposal(recentMs + 1)).toBeNull();
    expect(founding.advice(recentMs + 1)).toContain('Waiting for b and c');
  });

  test('says why there is no connection to a member that it waits for', () => {
    const unconnected = new Map([['c', { ...unanswered, isMisaddressed: false }]]);
    expect(hearing({}, { b1: {} }).advice(0, unconnected)).toMatch(
      /^Waiting for c\. No connection to c: it does not answer at h:1 \(ECONNREFUSED\).*--join true/,
    );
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

  test('takes part when a founder does, for that one has heard from all', () => {
    expect(hearing({ founders: firstDisks }, { b1: { founders: firstDisks, founded: true } }).isFounded).toBe(true);
  });

  test.each<[string, Readonly<Record<string, Partial<Introduction>>>]>([
    ['another data directory of a founder', { b2: { founders: firstDisks, founded: true } }],
    ['a founder with another list', { b1: { founders: disks('a1', 'b1', 'c2'), founded: true } }],
  ])('does not follow %s', (_, peers) => {
    const founding = hearing({ founders: firstDisks }, peers);
    expect(founding.isFounded).toBe(false);
    expect(founding.advice(0)).toMatch(/data directory/);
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
    expect(founding.advice(0)).toBeNull();
  });

  test.each<[string, Known, Readonly<Record<string, Partial<Introduction>>>, RegExp]>([
    [
      'a member lost its directory',
      founded,
      { b2: {} },
      /^b started with a new data directory and cannot take part\. The cluster works without b while a majority.*replace b,/,
    ],
    [
      'a member founded a cluster of its own after it had lost its directory',
      founded,
      { b2: { founders: disks('b2'), founded: true } },
      /^b started with a new data directory and cannot take part\..*replace b,/,
    ],
    [
      'the others have founded another cluster',
      founded,
      { b2: { founders: disks('a2', 'b2', 'c2'), founded: true } },
      /from another cluster than the one of b/,
    ],
    [
      'it was alone and is configured with more members',
      { founders: disks('a1'), hasVoted: true },
      { b1: {} },
      /belongs to a cluster of a\. --peers also names b and c\. To add them to the cluster, start them with --join true\.$/,
    ],
    [
      'it was alone, like another member that it is configured with',
      { founders: disks('a1'), hasVoted: true },
      { b1: { founders: disks('b1'), founded: true }, c1: {} },
      /^--peers also names b, which has the data of another cluster\. .* Choose the cluster that continues/,
    ],
    [
      'it was not stopped for a rebuild',
      founded,
      { b2: {}, c2: {} },
      /^b and c started with new.*a still runs with the data of the old cluster\..*stop a, empty its data directory/,
    ],
    [
      'it was not stopped for a restore',
      founded,
      { b2: {}, c2: { restored: true } },
      /cannot begin with the backup of c, because a still runs with the data of the old cluster\. Stop a, move its data directory away/,
    ],
  ])('says what to do when %s', (_, known, peers, advice) => {
    const founding = hearing(known, peers);
    expect(founding.isFounded).toBe(true);
    expect(founding.advice(0)).toMatch(advice);
  });

  test.each<[string, readonly string[], string]>([
    ['a member too few', ['a', 'b'], '--peers lacks c'],
    [
      'a member to be added later',
      [...ids, 'd'],
      '--peers also names d. To add it to the cluster, start it with --join',
    ],
  ])('says that --peers names %s, but not while a majority is missing', (_, configured, advice) => {
    const founding = member({ ...founded, configured });
    expect(founding.advice(0, new Map(), [], ['b'])).toContain(advice);
    expect(founding.advice(0)).toBeNull();
  });

  test('of a member that joined does not say that it was removed before its log is applied', () => {
    const founding = member({ self: 'd1', configured: ['a', 'd'], founders: firstDisks, hasVoted: true });
    founding.applied(3, initialMembership(ids));
    expect(founding.advice(0)).toBeNull();
    const joined = [{ id: 'd', incarnation: 'd1', address: 'd:1' }];
    founding.applied(9, { ...initialMembership(ids), joined });
    expect(founding.advice(0)).toMatch(/^d was removed from the cluster\./);
  });

  test('advises keeping the earlier data if a cluster was founded while the disks were not mounted', () => {
    const mistaken = { founders: disks('a2', 'b2', 'c2'), founded: true };
    const keep =
      /If b and c began a new cluster by mistake, .* keep the data of a: stop b and c, .* Otherwise, replace a/;
    expect(hearing(founded, { b2: mistaken, c2: mistaken }).advice(0)).toMatch(keep);
    const other = hearing({ ...mistaken, self: 'b2', hasVoted: true }, { a1: { founders: firstDisks, founded: true } });
    expect(other.advice(0, new Map(), [], ['c'])).toMatch(keep);
  });

  test('blames the member with the data of an old cluster while its own cluster has a majority', () => {
    const founding = hearing(founded, { b2: { founders: disks('a2', 'b2', 'c2'), founded: true } });
    expect(founding.advice(0, new Map(), [], ['c'])).toMatch(
      /^b started with the data of another cluster and cannot take part\..*member replace b /,
    );
    expect(founding.advice(0)).toMatch(/^This data directory is from another cluster than the one of b\./);
    // Only the stopped member can tell which of the two clusters continues.
    expect(founding.advice(0, new Map([['c', { ...unanswered, isMisaddressed: false }]]))).toMatch(
      /^a and b have data of different clusters, .* Start c: the cluster with a majority continues\./,
    );
  });

  test.each([
    ['has begun a cluster', { founders: [{ id: 'b', incarnation: 'b2', restored: true }], founded: true }],
    ['waits for the others', { restored: true }],
  ])('warns against removing a stopped member whose name is used to try out a backup that %s', (_state, peer) => {
    const advice = hearing(founded, { b2: peer }).advice(0, new Map(), [], ['c']);
    expect(advice).toMatch(/tried out a backup under the name b, .* do not remove it\..* Otherwise, replace b/);
  });

  test('says how to finish a restore on one member while the others have a leader', () => {
    const finish =
      /To restore the backup of . in place of the running cluster, stop all other members, .* Otherwise, replace/;
    expect(hearing(founded, { b2: { restored: true } }).advice(0, new Map(), [], ['c'])).toMatch(finish);
    const restored = member({ self: 'a2', restored: true });
    for (const id of ['b', 'c'])
      restored.heard(id, `${id}1`, says({ founders: firstDisks, founded: true, led: true }), 0);
    expect(restored.advice(0)).toMatch(finish);
  });

  test('names later members with the old data after the founders began an empty cluster', () => {
    const old = { founders: firstDisks, founded: true, membership: initialMembership([...ids, 'd']) };
    const anew = { self: 'a2', founders: disks('a2', 'b2', 'c2'), hasVoted: true };
    expect(hearing(anew, { d1: old }).advice(0, new Map(), [], ['b', 'c'])).toMatch(
      /^d runs with the data of an earlier cluster\. If a, b and c began a new cluster by mistake, .* keep the data of d/,
    );
  });

  test('does not recommend to give up a cluster that began with a backup when the old members return', () => {
    const restored = [{ id: 'a', incarnation: 'a2', restored: true }];
    const advice =
      /^The old cluster continues, because a majority of its members ran again: b and c\. a began a new cluster with a backup, and no longer/;
    const founding = member({ self: 'a2', configured: ['a'], founders: restored, hasVoted: true });
    const old = { founders: firstDisks, founded: true, membership: initialMembership(ids), appliedIndex: 9 };
    founding.heard('b', 'b1', says(old), 0);
    expect(founding.advice(0)).toMatch(/ stop b, .* as soon as a majority of its members runs, and a stops serving/);
    founding.heard('c', 'c1', says({ ...old, led: true }), 0);
    expect(founding.isServing(0)).toBe(false);
    expect(founding.advice(0)).toMatch(advice);
    for (const id of ['b', 'c']) {
      founding.heard(id, `${id}1`, says({ ...old, membership: initialMembership(['b', 'c']), appliedIndex: 12 }), 0);
    }
    expect(founding.advice(0)).toMatch(
      /^a was removed from the cluster of b and c\..*member invite.* an empty data directory\.$/,
    );
    expect(hearing({ ...founded, self: 'b1' }, { a2: { founders: restored } }).advice(0, new Map(), [], ['c'])).toMatch(
      advice,
    );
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
    expect(founding.advice(0)).toMatch(/^a began a new cluster with a backup, and d runs .* stop d, /);
  });

  test('says that two clusters serve clients when the old members of a restored cluster with several members return', () => {
    const founders = [{ id: 'a', incarnation: 'a2', restored: true }, ...disks('d1')];
    const founding = member({ self: 'a2', configured: ['a', 'd'], founders, hasVoted: true });
    const old = { founders: firstDisks, founded: true, membership: initialMembership(ids), appliedIndex: 9 };
    founding.heard('b', 'b1', says(old), 0);
    expect(founding.advice(0)).toMatch(
      / stop b, .* as soon as a majority of its members runs, and both clusters serve/,
    );
    founding.heard('c', 'c1', says({ ...old, led: true }), 0);
    expect(founding.isServing(0)).toBe(true);
    expect(founding.advice(0)).toMatch(/^a began a new cluster with a backup, and b and c run .* Both clusters serve/);
    expect(founding.advice(2 * recentMs, new Map(), ['b'])).toBeNull();
    const membership = initialMembership(['a', 'd']);
    const returned = hearing({ ...founded, self: 'b1' }, { a2: { founders, founded: true, membership } });
    expect(returned.advice(0, new Map(), [], ['c'])).toMatch(
      /^a began a new cluster with a backup, .* Both clusters .* stop all members of the new one, a and d,/,
    );
  });

  test('does not serve a cluster of one, left over from a test, if it is to join another', () => {
    const founding = member({ joins: true, founders: disks('a1'), hasVoted: true });
    expect(founding.isServing(0)).toBe(false);
    expect(founding.advice(0)).toMatch(/belongs to a cluster of a alone.* start it with an empty data directory/);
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
    expect(founding.advice(2 * recentMs)).toMatch(/^This data directory is an old copy.* put the directory back/);
    // It was only behind.
    founding.applied(9, membership);
    expect(founding.isServing(0)).toBe(true);
  });

  test('does not serve an old copy from before others joined, also if it has applied more entries than they have', () => {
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
    expect(founding.advice(0, new Map(), [], ['b'])).toBeNull();
    expect(founding.reminder(0)).toBe(
      'No restart is needed, but add this to later starts of a: --peers a=a:1,b=b:1 (without it, a begins an empty cluster if it loses its data directory).',
    );
  });

  test('asks for --peers when a founder has no address of the others, also without a majority', () => {
    const founding = member({ founders: disks('a1', 'b1', 'c1'), hasVoted: true, configured: ['a'] });
    expect(founding.advice(0)).toContain('--peers names only a. Start it with the addresses of a, b and c.');
  });

  test('names a process with the configuration of a running member, and does not blame the member', () => {
    const founding = member(founded);
    founding.heard('b', 'b2', says(), 0, '10.0.0.9');
    expect(founding.advice(0, new Map(), [], ['b', 'c'])).toMatch(
      /^Another process, on the machine 10\.0\.0\.9, also uses the name b\. The member b works, so do not remove it\./,
    );
    const copy = member({ self: 'b2' });
    expect(copy.advice(0, new Map(), ['a', 'c'])).toMatch(
      /^a and c run, but their messages for b do not arrive here\..*no other process uses the name b\.$/,
    );
  });

  test('recommends to start a stopped member before a rebuild that deletes all data', () => {
    const withoutB =
      /The cluster works without b while a majority of the members takes part, so first start c\. If a majority is lost for good, a replacement fails: see "Recover from a lost majority" in docs\/backup\.md\. If you/;
    const unconnected = new Map([['c', { ...unanswered, isMisaddressed: false }]]);
    expect(hearing(founded, { b2: {} }).advice(0, unconnected)).toMatch(withoutB);
    const replaced = hearing({ self: 'b2' }, { a1: { founders: firstDisks, founded: true } });
    expect(replaced.advice(0, unconnected)).toMatch(withoutB);
    // A member without a vote does not help.
    const withStandby = new Map([...unconnected, ['d', { ...unanswered, isMisaddressed: false }]]);
    expect(replaced.advice(0, withStandby)).toMatch(withoutB);
  });

  test('recommends no rebuild when a member without a vote lost its directory, too', () => {
    const founding = member(founded);
    const joined = [{ id: 'd', incarnation: 'd1', address: 'd:1' }];
    founding.applied(9, { ...initialMembership(ids), learners: ['d'], joined });
    for (const incarnation of ['c2', 'd2']) founding.heard(incarnation.charAt(0), incarnation, says(), 0);
    expect(founding.advice(0)).toMatch(/^c and d started with new data directories.*The cluster works without c and d/);
  });

  test('recommends no data directory while others can have newer data', () => {
    const founders = disks('a1', 'b1', 'c1', 'd1', 'e1');
    const configured = founders.map(({ id }) => id);
    const lost = { configured };
    const advice =
      /to keep the registrations, do not empty the data directories of the other members.*restore the one with the newest data/;
    expect(hearing({ founders, configured, hasVoted: true }, { c2: lost, d2: lost, e2: lost }).advice(0)).toMatch(
      advice,
    );
    const old = { configured, founders, founded: true };
    expect(hearing({ self: 'c2', configured }, { a1: old, b1: old, d2: lost, e2: lost }).advice(0)).toMatch(advice);
  });

  test('says that members reject each other, and that an address is wrong', () => {
    const advice = (problem: UnconnectedPeer) => member(founded).advice(0, new Map([['b', problem]]));
    expect(advice({ kind: 'refused', message: 'it has no certificate of this cluster', isMisaddressed: false })).toBe(
      'No connection to b: it has no certificate of this cluster. Start all members with the same cluster-secret, cluster-id and --peers.',
    );
    expect(advice({ ...unanswered, isMisaddressed: true })).toBe(
      'No connection to b: it does not answer at h:1 (ECONNREFUSED). It is running: its messages arrive. Check its address in the --peers of this member. If it has moved, restart it with --join true.',
    );
    // It may be stopped on purpose.
    expect(advice({ ...unanswered, isMisaddressed: false })).toBeNull();
  });

  test('connects to a member that joined where that member says it is, and to one that left only while it runs', () => {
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
