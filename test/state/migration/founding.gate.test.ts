import { expect, it } from 'vitest';
import type { Founder } from '../../../src/consensus/raft/types.ts';
import { Founding } from '../../../src/member/membership/founding.ts';
import { has } from '../../../src/shared/model/advice/findings.ts';

type Data = Pick<Founder, 'restored' | 'migratedIndex'>;

const configured = ['a', 'b', 'c'];
const migrated = (migratedIndex: number): Data => ({ restored: true, migratedIndex });

/** Members that have introduced themselves to each other. */
function membersWith(...data: readonly Data[]): readonly Founding[] {
  const times = { recentMs: 1_000, listensUntilMs: 0, leaderLossMs: 1_000 };
  const selves = configured.map((id, i) => ({ id, incarnation: id, ...data[i] }));
  const members = selves.map(
    (self) => new Founding({ self, configured, address: `${self.id}:1`, joins: false, ...times }, [], false),
  );
  for (const [i, sender] of members.entries()) {
    const id = configured[i] ?? '';
    for (const member of members) if (member !== sender) member.heard(id, id, sender.introduction(0), 0);
  }
  return members;
}

it('lets only the newest migrated data become the first leader', () => {
  for (const member of membersWith(migrated(5), migrated(9), {})) {
    expect(has(member.diagnose(0), 'restore-ambiguous')).toBe(false);
    member.stored(member.proposal(0) ?? []);
    expect(member.firstIndex).toBe(9);
  }
});

it('does not choose between a backup and migrated data', () => {
  for (const member of membersWith(migrated(5), { restored: true }, {})) {
    expect(member.proposal(0)).toBeNull();
    expect(has(member.diagnose(0), 'restore-ambiguous')).toBe(true);
  }
});
