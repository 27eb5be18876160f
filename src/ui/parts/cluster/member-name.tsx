import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { MemberStatus } from '../../../shared/model/service.ts';
import { Icon, type IconName } from '../icon.tsx';

/**
 * Shows the name of a member with an icon for its role. Screen readers skip the icon, because the table has the role as
 * text.
 */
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

/** Formats the time since the responding member last heard from this member. */
export function lastContactOf({ last_contact_ms: ms }: MemberStatus): string {
  if (ms === null) return '–';
  return ms < 1_000 ? `${ms} ms` : formatDuration(ms / 1_000);
}
