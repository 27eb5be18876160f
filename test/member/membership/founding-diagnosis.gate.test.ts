import { describe, expect, test } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import {
  diagnoseMember,
  diagnoseWaitingMember,
  type HeardIntroduction,
} from '../../../src/member/membership/founding-diagnosis.ts';
import { adviceOf } from '../../../src/shared/model/advice/findings.ts';
import { codesOf } from '../../shared/model/advice/codes.ts';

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
    const findings = diagnoseWaitingMember({ ...situation('d2', { a1: withData }), ...withoutData });
    expect(codesOf(findings)).toBe('directory-changed d; needs-replacement d');
  });

  test('names this member if its old data prevents a restore', () => {
    expect(adviceOf(diagnoseMember(situation('d1', { a2: { restored: true } })))).toContain('Stop d,');
  });

  test('does not prefer its data to that of the remaining voter, which can be newer', () => {
    expect(adviceOf(diagnoseMember(situation('d1', { a2: {}, b2: {} })))).toContain('the one with the newest data');
  });
});

test('a member that joined and may rejoin keeps its name while the cluster has no leader', () => {
  const lost = { ...situation('b2', { a1: withData }), ...withoutData, joins: true };
  expect(codesOf(diagnoseWaitingMember(lost))).toBe('name-used b');
  expect(codesOf(diagnoseWaitingMember({ ...lost, rejoins: true }))).toBe('rejoining-without-leader b');
  const { heard } = situation('b2', { a1: { ...withData, membership: initialMembership(['a', 'c']) } });
  expect(codesOf(diagnoseWaitingMember({ ...lost, heard, rejoins: true }))).toBe('name-used b');
});

test.each([
  ['c', ['a', 'e'], 'address-unknown c'],
  ['c', ['c', 'e'], 'no-messages c'],
  ['f', ['a', 'e'], 'no-messages f'],
])('a member that joined suspects its --peers only if it has no address of %s (%j)', (silent, configured, codes) => {
  const joined = ['e', 'f'].map((id) => ({ id, incarnation: `${id}1`, address: `${id}.example.com:8503` }));
  const membership = { ...initialMembership(['c', 'e', 'f']), joined };
  const active = ['c', 'f'].filter((id) => id !== silent);
  expect(codesOf(diagnoseMember({ ...situation('e1', {}), configured, membership, silent: [silent], active }))).toBe(
    codes,
  );
});
