/**
 * Keeps a secured cluster from opening because an option was forgotten. A member with data is compared with its own last
 * start, so that members can be secured one after the other. A member without data is compared with its peers.
 */

import type { NodeId } from '../../consensus/raft/types.ts';
import type { PeerMessage } from '../../consensus/transport/transport.ts';
import { forRestoreIn } from '../../member/backup/restore-file.ts';
import { differingOptions } from '../../member/context/shared-options.ts';
import { type AnonymousRight, anonymousRights } from '../../shared/model/access/token-service.ts';
import type { MemberOptions } from '../config/member-options.ts';
import { anonymousOf } from '../config/security.ts';
import { optionDigestsOf } from '../option-records.ts';

const openness: Readonly<Record<AnonymousRight, number>> = { none: 0, read: 1, write: 2 };

/** Only `anonymous` states the intent to open a cluster, because templates pass `secure false` as their default. */
function opensByDefault(options: MemberOptions, before: AnonymousRight): boolean {
  return options.anonymous === '' && openness[anonymousOf(options)] > openness[before];
}

function refuseOpening(options: MemberOptions, before: AnonymousRight, subject: string): void {
  if (!opensByDefault(options, before)) return;
  const right = anonymousOf(options);
  const [requests, option] =
    before === 'none' ? ['every request', '--secure true (MANIFEST_SECURE=true)'] : ['writes', '--auth-token-file'];
  throw new Error(
    `${subject} a token for ${requests}, but with the present options anybody could ${right} through this member. ` +
      `Give it the cluster's options for access, such as ${option}. ` +
      `To open the cluster on purpose, set --anonymous ${right} (MANIFEST_ANONYMOUS=${right}).`,
  );
}

/** @throws if the data in the member's directory was last served with stricter access control */
export function refuseOpeningOfData(options: MemberOptions): void {
  const recorded = options.storage === 'disk' ? forRestoreIn(options.dataDir) : undefined;
  if (!recorded) return;
  const before = anonymousOf({
    anonymous: anonymousRights.find((right) => right === recorded.options?.anonymous) ?? '',
    secure: recorded.options?.secure === true,
    authTokens: recorded.hasToken ? [] : null,
  });
  refuseOpening(options, before, `the registry in ${options.dataDir} has so far required`);
}

/** Reports have only the digests of options, so each possible value is tried. */
function anonymousIn(digests: readonly number[], options: MemberOptions): AnonymousRight {
  const differencesWith = (anonymous: AnonymousRight): readonly string[] =>
    differingOptions(optionDigestsOf({ ...options, anonymous, authTokens: null }), digests);
  const fromOpen = differencesWith('write');
  if (!fromOpen.includes('anonymous')) return fromOpen.includes('auth-token') ? 'read' : 'write';
  return differencesWith('read').includes('anonymous') ? 'none' : 'read';
}

/**
 * Returns `MemberFacilities.admitsWhileEmpty`. The member takes data only from a peer whose report it has checked, and a
 * leader repeats what was not taken. So a refused member has nothing to show, and has not become a voter.
 */
export function peerCheckOf(options: MemberOptions): ((from: NodeId, message: PeerMessage) => boolean) | undefined {
  if (!opensByDefault(options, 'none')) return undefined;
  const checked = new Set<NodeId>();
  return (from, message) => {
    if (message.type === 'member-report') {
      refuseOpening(options, anonymousIn(message.optionDigests, options), `the member ${from} requires`);
      checked.add(from);
    }
    return checked.has(from) || (message.type !== 'append-request' && message.type !== 'snapshot-chunk');
  };
}
