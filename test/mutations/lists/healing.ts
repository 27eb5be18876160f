import type { Mutation } from '../mutation.ts';

const simulator = { simulatorSeeds: 20, world: 'healing' } as const;
const core = { test: 'test/raft/generations.test.ts' };
const member = { test: 'test/member/membership/healing.test.ts' };

/** Standbys, replicas, and members that rejoin. */
export const healingMutations: readonly Mutation[] = [
  {
    problem: 9,
    title: 'A member that rejoined campaigns with the vote of its lost directory',
    file: 'src/raft/roles/roles.ts',
    search: 'if (generationOf(this.#membership, this.#id) !== this.#generation) return false;',
    replacement: '',
    caughtBy: [core],
  },
  {
    problem: 9,
    title: 'A member that missed a rejoin counts the new directory for the lost one',
    file: 'src/member/membership/founding-driver.ts',
    search: 'return countedMessages.has(type) && this.isSuccessor(from, incarnation);',
    replacement: 'return false;',
    caughtBy: [member],
  },
  {
    problem: 9,
    title: 'A new directory gets the name of a member that still votes',
    file: 'src/member/membership/membership-keeper.ts',
    search: '    if (membership.voters.includes(id)) {',
    replacement: "    if (membership.voters.includes('')) {",
    caughtBy: [member],
  },
  {
    problem: 9,
    title: 'The leader keeps the progress of a lost directory for its successor',
    file: 'src/raft/roles/leader.ts',
    search: 'generationOf(this.#followed, id)',
    replacement: 'generationOf(membership, id)',
    caughtBy: [core, simulator],
  },
  {
    problem: null,
    title: 'A late request replaces a directory that has just rejoined',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'earlier === lostDirectory;',
    replacement: 'lostDirectory !== undefined;',
    caughtBy: [member],
  },
  {
    problem: null,
    title: 'A second process takes the name of a member that responds',
    file: 'src/member/membership/membership-keeper.ts',
    search: '!this.#isSilent(id, lostAfterMs, status) || ',
    replacement: '',
    caughtBy: [member],
  },
  {
    problem: null,
    title: 'Members with damaged data found a new cluster',
    file: 'src/member/membership/founding-driver.ts',
    search: 'joins: settings.joins || opened.damage !== undefined,',
    replacement: 'joins: settings.joins,',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A member that rejoins deletes its damaged files',
    file: 'src/storage/durable-storage.ts',
    search: 'for (const path of paths) await this.#files.rename(',
    replacement: 'for (const path of paths) await this.#files.remove(',
    caughtBy: [simulator],
  },
  {
    problem: null,
    title: 'A member sets data aside that another release wrote',
    file: 'src/storage/failures.ts',
    search: ' && !(error.cause instanceof UnknownFormatError)',
    replacement: '',
    caughtBy: [member],
  },
  {
    problem: null,
    title: 'A replica or a standby gets a vote when it has caught up',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'votesSoon(membership, id) && this.#mayVote',
    replacement: 'this.#mayVote',
    caughtBy: [member, simulator],
  },
  {
    problem: null,
    title: 'A lost voter is removed, and the standby does not take its place',
    file: 'src/member/membership/membership-keeper.ts',
    search: '[...without(membership.voters, lost), standby];',
    replacement: 'without(membership.voters, lost);',
    caughtBy: [member],
  },
  {
    problem: null,
    title: 'A standby replaces a voter although the new majority would depend on it',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'if (this.#working(without(voters, standby), status).length * 2 <= voters.length) return;',
    replacement: '',
    caughtBy: [member],
  },
];
