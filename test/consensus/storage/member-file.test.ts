import { expect, test } from 'vitest';
import { initialMembership } from '../../../src/consensus/raft/membership.ts';
import { encodeMember } from '../../../src/consensus/storage/member-file.ts';

test('the format of the data has a new number when what a membership contains has changed', () => {
  const identity = { clusterId: 'c', nodeId: 'a', incarnation: '1' };
  const member = { identity, membership: initialMembership(['a']), founders: [], condemned: null };
  const [json = ''] = encodeMember(member).toString().split('\n');
  // If this fails, raise `format`: otherwise members stop with a meaningless error when they find older data.
  expect(JSON.parse(json)).toEqual({
    format: 7,
    identity,
    membership: { voters: ['a'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] },
    founders: [],
    condemned: null,
  });
});
