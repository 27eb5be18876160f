import type { Mutation } from '../mutation.ts';

const caughtBy = [{ simulatorSeeds: 40, world: 'membership' }] as const;

/** Joint changes, and members that replace others. */
export const membershipMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'Voters change in one step, without a joint membership',
    file: 'src/consensus/raft/membership.ts',
    search: 'const votersOutgoing = isSame ? [] : current;',
    replacement: 'const votersOutgoing: readonly NodeId[] = [];',
    caughtBy,
  },
  {
    problem: null,
    title: 'The new voters of a joint membership commit without the old ones',
    file: 'src/consensus/raft/quorum.ts',
    search: 'if (membership.votersOutgoing.length === 0) return incoming;\n  return Math.min(',
    replacement: 'if (membership.votersOutgoing.length >= 0) return incoming;\n  return Math.min(',
    caughtBy,
  },
  {
    problem: null,
    title: 'The old voters of a joint membership commit without the new ones',
    file: 'src/consensus/raft/quorum.ts',
    search: 'Math.min(incoming, majorityValue(membership.votersOutgoing, reachedBy))',
    replacement: 'majorityValue(membership.votersOutgoing, reachedBy)',
    caughtBy,
  },
  {
    problem: null,
    title: 'Learners count for the majority of a commit',
    file: 'src/consensus/raft/quorum.ts',
    search: 'majorityValue(membership.voters, reachedBy)',
    replacement: 'majorityValue([...membership.voters, ...membership.learners], reachedBy)',
    caughtBy,
  },
  {
    problem: null,
    title: 'A voter that becomes a learner is lost at the end of the joint membership',
    file: 'src/consensus/raft/membership.ts',
    search: '[...learners, ...learnersNext].sort()',
    replacement: '[...learners].sort()',
    caughtBy,
  },
  {
    problem: null,
    title: 'A replacement votes, and the old member keeps its vote',
    file: 'src/member/membership/membership-keeper.ts',
    search: '{ learners, voters: [...others, id], joined }',
    replacement: '{ learners, voters: [...membership.voters, id], joined }',
    caughtBy,
  },
  {
    problem: null,
    title: 'A replaced member leaves before its replacement votes',
    file: 'src/member/membership/membership-keeper.ts',
    search: '    if (isReplica || isNewLearner(membership, old)) return false;\n',
    replacement: '    if (old !== status.id) {\n      this.#remove(old, membership);\n      return true;\n    }\n',
    caughtBy,
  },
  {
    problem: null,
    title: 'A replacement gets a vote before it has reported whom it replaces',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'if (old === null) continue;\n      if (isMember(membership, old)) {',
    replacement: 'if (old !== null && isMember(membership, old)) {',
    // A learner reports as soon as it knows the leader, so the simulator rarely has one that is caught up before.
    caughtBy: [{ test: 'test/member/membership/membership-keeper.gate.test.ts', named: 'before it has reported' }],
  },
  {
    problem: null,
    title: 'The replacement of a replica gets a vote',
    file: 'src/member/membership/membership-keeper.ts',
    search: "    if (role !== 'voter') {\n      const joined",
    replacement: "    if (role === 'standby') {\n      const joined",
    caughtBy,
  },
  {
    problem: null,
    title: 'A leader that is to be replaced waits for ever',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'if (successor !== null) this.#context.raft.transferLeadership(successor);\n    else {',
    replacement: 'if (successor === null) {',
    caughtBy,
  },
  {
    problem: null,
    title: 'The second replacement of one member never votes',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'if (isMember(membership, old)) {\n        if (this.#replace(old, id, status)) return;',
    replacement: "if (old !== '') {\n        if (isMember(membership, old) && this.#replace(old, id, status)) return;",
    caughtBy,
  },
  {
    problem: null,
    title: 'A member is removed although the others are too few to continue',
    file: 'src/member/membership/membership-keeper.ts',
    search: '} else if (this.#isSafeWithout(remove, status)) {',
    replacement: '} else {',
    // In the simulator, the entry that the others have to store before a removal hides this bug.
    caughtBy: [{ test: 'test/member/membership/membership-keeper.gate.test.ts', named: 'too few to continue' }],
  },
];
