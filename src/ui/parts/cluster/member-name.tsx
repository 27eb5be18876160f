import type { MemberStatus } from '../../../model/service.ts';
import { Icon, type IconName } from '../icon.tsx';
import { duration } from '../time.tsx';

/** A member with the shape of its role, for a table that also has the role as text. */
export function MemberName({ member }: { readonly member: MemberStatus }) {
  return (
    <>
      <Icon name={iconOf(member)} isNamed={false} />
      <b>{member.id}</b>
    </>
  );
}

function iconOf({ role, reachable }: MemberStatus): IconName {
  if (!reachable) return 'missing';
  if (role === 'waiting') return 'unknown';
  return role === 'leader' ? 'leader' : 'follower';
}

/** When the member that responds last heard from another one. */
export function lastContactOf({ last_contact_ms: ms }: MemberStatus): string {
  if (ms === null) return '–';
  return ms < 1_000 ? `${ms} ms` : duration(ms / 1_000);
}
