import { expect, it } from 'vitest';
import { roleOf } from '../../src/shared/model/member-role.ts';
import type { MemberStatus } from '../../src/shared/model/service.ts';
import { memberCommands } from '../../src/ui/pages/cluster/member-commands.ts';

it('shows that a member is drained, and offers to end this', () => {
  const members = ['a', 'b', 'c'].map(
    (id) => ({ id, role: 'follower', reachable: true, voter: true, drained: id === 'b' }) as MemberStatus,
  );
  expect(members.map(roleOf)).toEqual(['follower', 'follower (drained)', 'follower']);
  const commands = memberCommands('http://a', { members, leader: 'a' }, 'b');
  expect(Object.keys(commands)).toEqual(['Undo drain', 'Replace', 'Remove', 'Add']);
  expect(commands['Undo drain']).toMatch(/member drain b --undo$/);
});

it('does not send commands to a member that waits, such as one that has lost its data', () => {
  const members = Object.entries({ a: 'waiting', b: 'leader', c: 'follower' }).map(
    ([id, role]) => ({ id, role, reachable: true, voter: true, rest_address: `http://${id}` }) as MemberStatus,
  );
  const commands = memberCommands('http://a', { members, leader: null }, 'a');
  expect(commands.Replace).toContain('MANIFEST_URL=http://b\n');
  expect(commands.Remove).toContain('MANIFEST_URL=http://b,http://c\n');
});
