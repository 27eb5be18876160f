import { describe, expect, test } from 'vitest';
import {
  changed,
  completed,
  decodeMembership,
  encodeMembership,
  isJoint,
} from '../../../src/consensus/raft/membership.ts';
import type { Membership } from '../../../src/consensus/raft/types.ts';
import { membership } from './harness/fixtures.ts';

/*
 * The scenarios of etcd's package `confchange`, by the names of its test data. A change names its target here, and each change of
 * voters is joint and ends by itself. `paper/membership-change.test.ts` has what the leader does: one change at a time
 * (joint_safety), the automatic end (joint_autoleave), and progress of peers (update).
 */

/** Each letter is a member. */
const of = (voters: string, learners = '') => membership({ voters: [...voters], learners: [...learners] });

const end = (next: Membership) => (isJoint(next) ? completed(next) : next);

describe('the scenarios of etcd for changes of the membership', () => {
  test('simple_idempotency, joint_idempotency: a repeated change changes nothing', () => {
    const once = end(changed(of('a'), of('ab', 'c')));
    expect(changed(once, of('ab', 'c'))).toEqual(once);
  });

  test('simple_promote_demote: a learner gets a vote, and gives it up', () => {
    const promoted = end(changed(of('ab', 'c'), of('abc')));
    expect(promoted).toEqual(of('abc'));
    expect(end(changed(promoted, of('ab', 'c')))).toEqual(of('ab', 'c'));
  });

  test('joint_learners_next: a demoted voter is no learner while it votes in the old half', () => {
    const joint = changed(of('a'), of('b', 'a'));
    expect(joint).toMatchObject({ voters: ['b'], votersOutgoing: ['a'], learners: [], learnersNext: ['a'] });
    expect(completed(joint)).toEqual(of('b', 'a'));
  });

  test('simple_safety: only learners change without a joint membership', () => {
    expect(isJoint(changed(of('a', 'b'), of('a', 'cde')))).toBe(false);
    for (const voters of ['ab', 'abc', 'b']) expect(isJoint(changed(of('a'), of(voters)))).toBe(true);
  });

  test('joint_safety, zero: rejects no voters, an empty name, and a member with two roles', () => {
    expect(() => changed(of('a'), { ...of('a'), voters: [] })).toThrow('at least one voter');
    expect(() => changed(of('a'), { ...of('a'), learners: [''] })).toThrow('empty name');
    expect(() => changed(of('a'), { ...of('ab'), learners: ['b'] })).toThrow('must not name a voter');
  });

  test('quick, restore: each change among three names ends at its target, and is restored from its entry', () => {
    const subsets = ['', 'a', 'b', 'c', 'ab', 'ac', 'bc', 'abc'];
    const all = subsets
      .slice(1)
      .flatMap((voters) =>
        subsets.flatMap((learners) => ([...learners].some((id) => voters.includes(id)) ? [] : of(voters, learners))),
      );
    for (const from of all) {
      for (const to of all) {
        const next = changed(from, to);
        expect(decodeMembership(encodeMembership(next))).toEqual(next);
        expect(end(next)).toEqual(to);
      }
    }
  });
});
