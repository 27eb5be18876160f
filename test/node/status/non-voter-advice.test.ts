import { describe, expect, test } from 'vitest';
import {
  adviceToMember,
  adviceToNewMember,
  type HeardIntroduction,
} from '../../../src/node/membership/founding-advice.ts';
import { initialMembership } from '../../../src/raft/membership.ts';

const configured = ['a', 'b', 'c', 'd'];
const founders = configured.map((id) => ({ id, incarnation: `${id}1` }));
const membership = { ...initialMembership(['a', 'b', 'c']), learners: ['d'] };
const withData = { founders, founded: true, membership, appliedIndex: 9 };
const withoutData = { founders: [], founded: false, membership: null, appliedIndex: 0 };

/** What the member with the data directory `self` knows after these directories introduced themselves. */
function situation(self: string, peers: Readonly<Record<string, Partial<HeardIntroduction>>>) {
  const common = { type: 'introduction', configured, joins: false, address: '', atMs: 0, machine: '' } as const;
  const heard = Object.entries(peers).map(
    ([incarnation, parts]) => [incarnation.charAt(0), { ...common, ...withoutData, incarnation, ...parts }] as const,
  );
  return {
    self: { id: self.charAt(0), incarnation: self },
    configured,
    joins: false,
    founders,
    membership,
    heard: new Map(heard),
    unconnected: new Map(),
    silent: [],
    active: [],
    displacedBy: [],
  };
}

describe('the advice of a member that does not vote', () => {
  test('names this member if it lost its data directory', () => {
    const advice = adviceToNewMember({ ...situation('d2', { a1: withData }), ...withoutData });
    expect(advice).toMatch(/The cluster works without d while .* run "chora-manifest member replace d /);
  });

  test('names this member if its old data prevents a restore', () => {
    expect(adviceToMember(situation('d1', { a2: { restored: true } }))).toMatch(
      /backup of a, because d still runs with the data of the old cluster\. Stop d,/,
    );
  });

  test('does not prefer its data to that of the remaining voter, which can be newer', () => {
    expect(adviceToMember(situation('d1', { a2: {}, b2: {} }))).toMatch(
      /do not empty the data directories of the other members, but move them away, and restore the one with the newest data/,
    );
  });
});

test('a member that joined and may rejoin keeps its name while the cluster has no leader', () => {
  const lost = { ...situation('b2', { a1: withData }), ...withoutData, joins: true };
  expect(adviceToNewMember(lost)).toContain('another --node-id');
  expect(adviceToNewMember({ ...lost, rejoins: true })).toMatch(/^b lost its data, and rejoins when .* Start them/);
  const membership = initialMembership(['a', 'c']);
  const removed = { ...lost, heard: situation('b2', { a1: { ...withData, membership } }).heard, rejoins: true };
  expect(adviceToNewMember(removed)).toContain('another --node-id');
});
