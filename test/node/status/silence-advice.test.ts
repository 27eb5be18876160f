import { expect, test } from 'vitest';
import { adviceToMember } from '../../../src/node/membership/founding-advice.ts';
import { initialMembership } from '../../../src/raft/membership.ts';

const joined = ['d', 'e'].map((id) => ({ id, incarnation: id, address: `${id}.example.com:8503` }));

/** The founders a and b have left, and d has joined. */
const adviceOn = (silent: string, configured: readonly string[]) =>
  adviceToMember({
    self: { id: 'd', incarnation: 'd' },
    configured,
    joins: true,
    founders: ['a', 'b', 'c'].map((id) => ({ id, incarnation: id })),
    membership: { ...initialMembership(['c', 'd', 'e']), joined },
    heard: new Map(),
    unconnected: new Map(),
    silent: [silent],
    active: ['c', 'e'].filter((id) => id !== silent),
    displacedBy: [],
  });

test('a member that joined asks for the address of a silent founder that its --peers lacks', () => {
  expect(adviceOn('c', ['a', 'd'])).toMatch(/^--peers lacks c, and no messages arrive from it\./);
});

test('a member that has the address of a silent one suspects the other direction', () => {
  expect(adviceOn('c', ['c', 'd'])).toMatch(/^No messages arrive from c, although this member can connect/);
  expect(adviceOn('e', ['a', 'd'])).toMatch(/^No messages arrive from e, although this member can connect/);
});
