/**
 * Keeps a default from changing who has access: a forgotten option neither opens a secured cluster, nor locks out the
 * clients of an open cluster. A member with data is compared with its own last start, so that members can be secured one
 * after the other. A member without data is compared with its peers.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeId } from '../../consensus/raft/types.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import type { PeerMessage } from '../../consensus/transport/transport.ts';
import type { RecordedOptions } from '../../member/backup/backup.ts';
import { forRestoreIn } from '../../member/backup/restore-file.ts';
import { differingOptions } from '../../member/context/shared-options.ts';
import { type AnonymousRight, anonymousRights } from '../../shared/model/access/token-service.ts';
import type { MemberOptions } from '../config/member-options.ts';
import { anonymousOf, anonymousOptionFor, isSecuredByDefault, openOptionFor } from '../config/security.ts';
import { optionDigestsOf } from '../option-records.ts';

const openness: Readonly<Record<AnonymousRight, number>> = { none: 0, read: 1, write: 2 };

/** Only `anonymous` states the intent to open a cluster, because templates pass `secure false` as their default. */
function opensByDefault(options: MemberOptions, before: AnonymousRight): boolean {
  return options.anonymous === '' && openness[anonymousOf(options)] > openness[before];
}

/** @param subject the data or the peer with which the options are compared, for the message */
function refuseChange(options: MemberOptions, before: AnonymousRight, subject: string): void {
  if (isSecuredByDefault(options) && before !== 'none') {
    throw new Error(
      `${subject} lets anybody ${before} without a token, but a member that listens beyond loopback (${options.host}) is secured by default. ` +
        `To keep the cluster open, set ${openOptionFor(before, options)}. ` +
        'To require TLS and tokens, set --secure true (MANIFEST_SECURE=true); "Secure a running cluster" in docs/access.md does this without an outage.',
    );
  }
  if (!opensByDefault(options, before)) return;
  const right = anonymousOf(options);
  const [requests, option] =
    before === 'none' ? ['every request', '--secure true (MANIFEST_SECURE=true)'] : ['writes', '--auth-token-file'];
  throw new Error(
    `${subject} requires a token for ${requests}, but with the present options anybody could ${right} through this member. ` +
      `Give it the cluster's options for access, such as ${option}. ` +
      `To open the cluster on purpose, set ${anonymousOptionFor(right)}.`,
  );
}

/** @throws if the data in the member's directory was last served with other access than a default would now give */
export function refuseChangeOfAccess(options: MemberOptions): void {
  if (options.storage !== 'disk') return;
  const recorded = forRestoreIn(options.dataDir);
  if (!recorded && !existsSync(join(options.dataDir, memberPath))) return;
  refuseOtherAccess(options, recorded, `so far, the registry in ${options.dataDir}`);
}

/** @throws if a default would give other access than the recorded options did */
export function refuseOtherAccess(
  options: MemberOptions,
  recorded: RecordedOptions | undefined,
  subject: string,
): void {
  refuseChange(options, recordedAnonymous(recorded), subject);
}

/** Returns what callers without a token could do with the recorded options. Data without a record counts as open. */
export function recordedAnonymous(recorded: RecordedOptions | undefined): AnonymousRight {
  return anonymousOf({
    anonymous: anonymousRights.find((right) => right === recorded?.options?.anonymous) ?? '',
    secure: recorded?.options?.secure === true,
    authTokens: recorded?.hasToken ? [] : null,
  });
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
  if (!opensByDefault(options, 'none') && !isSecuredByDefault(options)) return undefined;
  const checked = new Set<NodeId>();
  return (from, message) => {
    if (message.type === 'member-report') {
      refuseChange(options, anonymousIn(message.optionDigests, options), `the member ${from}`);
      checked.add(from);
    }
    return checked.has(from) || (message.type !== 'append-request' && message.type !== 'snapshot-chunk');
  };
}
