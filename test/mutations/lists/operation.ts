import type { Mutation } from '../mutation.ts';

/** Defects that need an unusual situation: a slow link, a disk that hangs, an old copy, a late message. */
export const operationMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A learner with the longest log blocks all elections',
    file: 'src/consensus/raft/roles/roles.ts',
    search: 'else this.#waitWithoutCampaign();',
    replacement: 'else this.#becomeFollower(this.#term);',
    caughtBy: [
      { test: 'test/consensus/raft/paper/membership-change.test.ts', named: 'a learner with the longest log' },
    ],
  },
  {
    problem: null,
    title: 'A pre-vote from a later term commits an entry that may still be replaced',
    file: 'src/consensus/raft/roles/voter.ts',
    search: ', ...known, ...hidden }',
    replacement: ', ...known }',
    caughtBy: [
      { test: 'test/consensus/raft/problems/votes.test.ts', named: 'a pre-vote of a later term commits nothing' },
    ],
  },
  {
    problem: null,
    title: 'An old copy with a longer log serves beside its cluster',
    file: 'src/member/membership/known-members.ts',
    search: ' || membership.joined.some(isUnknown);',
    replacement: ';',
    caughtBy: [
      { test: 'test/member/membership/founding.test.ts', named: 'even if it has applied more entries than they have' },
      { simulatorSeeds: 50, world: 'old-copy' },
    ],
  },
  {
    problem: null,
    title: 'An old copy adds a member again that has joined before',
    file: 'src/member/membership/founding.ts',
    search: 'joined.some((member) => isSameDirectory(member, sender)));',
    replacement: 'areSameFounders(founders, this.#members.founders));',
    caughtBy: [{ test: 'test/member/membership/founding.test.ts', named: 'does not add a member again' }],
  },
  {
    problem: null,
    title: 'A follower whose disk hangs counts when another member is removed',
    file: 'src/member/membership/membership-keeper.ts',
    search: ' && peer.matchIndex >= this.#committed.earlier',
    replacement: '',
    // In the simulator, the entry that the others have to store before a removal hides this bug.
    caughtBy: [{ test: 'test/member/membership/membership-keeper.gate.test.ts', named: 'responds and stores nothing' }],
  },
  {
    problem: null,
    title: 'A leader whose disk hangs counts when another member is removed',
    file: 'src/member/membership/membership-keeper.ts',
    search: 'stableIndex >= this.#committed.earlier;',
    replacement: 'true;',
    // In the simulator, the entry that the others have to store before a removal hides this bug.
    caughtBy: [{ test: 'test/member/membership/membership-keeper.gate.test.ts', named: 'whose own disk hangs' }],
  },
  {
    problem: null,
    title: 'An update that changes nothing is not remembered, so its late copy undoes a newer one',
    file: 'src/member/service/updates.ts',
    search: '      const result = await this.#submit(',
    replacement:
      '      if (JSON.stringify(command.registration) === JSON.stringify(instance.registration)) return toRecord(instance);\n      const result = await this.#submit(',
    caughtBy: [
      { test: 'test/member/service/local-registry.gate.test.ts', named: 'undoes no newer one when it arrives again' },
    ],
  },
  {
    problem: null,
    title: 'An update ends with the result of an earlier attempt',
    file: 'src/member/log/pending-writes.ts',
    search: 'isOtherAttempt(command, write.command)',
    replacement: 'false',
    caughtBy: [
      { test: 'test/member/service/repeated-update.gate.test.ts', named: 'a late copy of an earlier attempt' },
    ],
  },
  {
    problem: null,
    title: 'Chunks that wait for a slow link are sent again',
    file: 'src/member/log/outgoing-snapshots.ts',
    search: "if (this.#context.facilities.transport.queuedBytes(peer, 'snapshots') === 0) ",
    replacement: '',
    caughtBy: [
      { test: 'test/member/log/snapshot-transfers.test.ts', named: 'sends each chunk once' },
      { simulatorSeeds: 30, world: 'slow-link' },
    ],
  },
  {
    problem: null,
    title: 'A cluster that continues after a later one gives smaller lease ids',
    file: 'src/state/registry/command-executor.ts',
    search: 'revisionAtFounding(this.wallMs) + 1);',
    replacement: '0);',
    caughtBy: [{ test: 'test/state/registry/registry-state.test.ts', named: 'when it continues after that one' }],
  },
];
