import { failedByDates, isUntrusted, wasReached } from '../../client/calls/call-errors.ts';
import type { RemoteMember } from '../../client/calls/member.ts';
import { bearerToken } from '../../client/calls/token.ts';
import { findingsOf, has, problemTextOf } from '../../shared/model/advice/findings.ts';
import type { ClusterStatus, MemberStatus, StatusOptions } from '../../shared/model/service.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { commandTransport } from '../options/command-transport.ts';
import { type AddressFlags, givenTokenOf, membersIn, readCa } from '../options/connection-options.ts';
import { asksForToken } from '../options/member-token.ts';
import { CommandError, exitCodes, orStart, setAuthority } from '../terminal/exit-codes.ts';

/** If --url has several addresses, an address that does not respond delays the command by at most this time. */
export const maxWaitMs = 3_000;

/** The status that one address returned, or its error. */
export type StatusView = {
  readonly address: string;
  readonly member: RemoteMember;
  readonly options: StatusOptions;
} & ({ readonly status: ClusterStatus } | { readonly status: null; readonly error: RegistryError });

/** Requests the cluster status from all addresses in --url in parallel. */
export async function viewsOf(flags: AddressFlags, givenMs: number): Promise<readonly StatusView[]> {
  const members = [...membersIn(flags)];
  const timeoutMs = members.length === 1 ? givenMs : Math.min(givenMs, maxWaitMs);
  const options = { timeoutMs, authToken: await bearerToken(await givenTokenOf(flags)) };
  return Promise.all(members.map(([address, member]) => viewAsOperator(address, member, options, flags)));
}

/**
 * Requests a member's status, and retries with the token from the local member's configuration if a token is required.
 * That token is not sent at first, because it can be the admin token, which gives access to the cluster secret.
 */
export async function viewAsOperator(
  address: string,
  member: RemoteMember,
  options: StatusOptions,
  { ofMember }: AddressFlags,
): Promise<StatusView> {
  const view = await viewOf(address, member, options);
  const authToken = view.status === null && asksForToken(view.error) ? ofMember?.token : undefined;
  return authToken ? viewOf(address, member, { ...options, authToken }) : view;
}

export interface Survey {
  /**
   * The most reliable status that any member returned. It can come from a discovered member, because the members in
   * --url may be cut off from the cluster.
   */
  readonly cluster: ClusterStatus;
  readonly given: readonly StatusView[];
  /**
   * The responses from the addresses of the members that --url does not name, by member id. With containers, another
   * program can respond at such an address.
   */
  readonly discovered: ReadonlyMap<string, StatusView>;
  /** The responses that came from the expected member of this cluster. Only their addresses may get the admin token. */
  readonly verified: readonly StatusView[];
}

/**
 * Requests the status of the members that --url does not name. The token is sent to an address only after its error
 * response has named the expected member and cluster.
 */
export async function survey(given: readonly StatusView[], flags: AddressFlags, givenMs: number): Promise<Survey> {
  const { url } = flags;
  const { address: through = '', options: { authToken } = {} } = given.find(({ status }) => status !== null) ?? {};
  const options = { timeoutMs: Math.min(givenMs, maxWaitMs) };
  let cluster = chooseBestView(given, url);
  const identity = cluster.cluster_identity;
  const discovered = new Map<string, StatusView>();
  const verified = given.filter(({ status }) => status?.cluster_identity === identity);
  const ask = async ({ id, rest_address: address }: MemberStatus) => {
    if (!address || discovered.has(id) || given.some(({ status }) => status?.node === id)) return [];
    const view = await viewOf(address, commandTransport.connect(address, readCa(flags)), options);
    const { node, cluster_identity } = (view.status === null && view.error.details) || {};
    const getsToken = node === id && cluster_identity === identity && commandTransport.isAsSafe(through, address);
    return [[id, getsToken ? await viewOf(address, view.member, { ...options, authToken }) : view] as const];
  };
  // A second round is needed, because a removed or partitioned member does not know the members that joined later.
  for (let round = 1; round <= 2; round++) {
    for (const [id, view] of (await Promise.all(cluster.members.map(ask))).flat()) {
      discovered.set(id, view);
      if (view.status?.node === id && view.status.cluster_identity === identity) verified.push(view);
    }
    cluster = chooseBestView([...given, ...verified], url);
  }
  return { cluster, given, discovered, verified };
}

export async function viewOf(address: string, member: RemoteMember, options: StatusOptions): Promise<StatusView> {
  try {
    return { address, member, options, status: await member.status(options) };
  } catch (error) {
    return { address, member, options, status: null, error: error as RegistryError };
  }
}

/**
 * Whether the status comes from a member that was removed from the cluster. Its list of members does not show that
 * reliably: the list can predate the removal, and a joining member is missing from its own list, too.
 */
export function isFromRemovedMember(status: ClusterStatus): boolean {
  return has(findingsOf(status), 'removed', status.node);
}

export function isFromMemberFarBehind(status: ClusterStatus): boolean {
  return has(findingsOf(status), 'far-behind', status.node);
}

/** Whether the status comes from an active member, which is neither removed nor still waiting to join. */
function isFromActiveMember({ node, members }: ClusterStatus): boolean {
  return members.some(({ id, role }) => id === node && role !== 'waiting');
}

/**
 * Picks the most reliable status. It prefers, in this order: a member that was not removed, a member that knows a
 * leader, an active member, a member that is not far behind, the highest term, and the fewest peers that were never
 * contacted.
 */
export function chooseBestView(views: readonly StatusView[], url: string): ClusterStatus {
  const [best] = views
    .flatMap(({ status }) => status ?? [])
    .sort(
      (a, b) =>
        Number(isFromRemovedMember(a)) - Number(isFromRemovedMember(b)) ||
        Number(b.leader !== null) - Number(a.leader !== null) ||
        Number(isFromActiveMember(b)) - Number(isFromActiveMember(a)) ||
        Number(isFromMemberFarBehind(a)) - Number(isFromMemberFarBehind(b)) ||
        b.term - a.term ||
        countUnheard(a) - countUnheard(b),
    );
  if (best) return best;
  const errors = views.flatMap((view) => (view.status === null ? [view.error] : []));
  // An error that no retry can fix, such as the response of a server that is not a registry, is reported as it is.
  const permanent = errors.find(({ retryable }) => !retryable);
  if (permanent) throw permanent;
  const reasons = errors.map(({ message }) => `  ${message}`).join('\n');
  if (failedByDates(errors)) {
    throw new CommandError(`no member presented a certificate that is valid now\n${reasons}`, exitCodes.unavailable);
  }
  throw new CommandError(
    `no member responded\n${reasons}`,
    exitCodes.unavailable,
    errors.some(isUntrusted)
      ? setAuthority
      : `check that the members are running and that --url has their REST addresses${errors.some(wasReached) ? ', and check the network to them' : orStart(url)}`,
  );
}

/** Counts the peers from which a member has never received a message. The count is high just after its start. */
function countUnheard({ members }: ClusterStatus): number {
  return members.filter(({ reachable, last_contact_ms }) => !reachable && last_contact_ms === null).length;
}

/** Describes how the response of one address differs from the status `shown`. Returns `null` if they agree. */
export function differenceOf(view: StatusView, shown: ClusterStatus): string | null {
  if (view.status === null) return view.error.message;
  const { node, leader, term, cluster_identity: identity } = view.status;
  const advice = problemTextOf(view.status);
  const member = `${node} (${view.address})`;
  if (identity !== null && shown.cluster_identity !== null && identity !== shown.cluster_identity) {
    return `${member} belongs to another cluster`;
  }
  const isShown = advice === null || advice === problemTextOf(shown);
  if (leader === shown.leader) return isShown ? null : `${member}: ${advice}`;
  if (leader !== null) return `${member} reports the leader ${leader} in term ${term}`;
  return `${member} has no leader${advice === null ? '' : `: ${advice.replace(/^no leader: /, '')}`}`;
}

export function renderTolerance(more: number, voters: number): string {
  if (more === 0) return voters < 3 ? 'no failure tolerated' : 'no more failures tolerated';
  return more === 1 ? 'one more failure tolerated' : `${more} more failures tolerated`;
}

/** @param wasRunning whether the removed member was reachable before its removal */
export function renderRemoval(id: string, wasRunning: boolean): string {
  const step = wasRunning ? 'You can stop it now.' : 'It did not respond. Do not start it again.';
  return (
    `${id} has left the cluster. ${step}\n` +
    'If somebody else could have its machine or disk, see "Replace the secret" in docs/security.md.'
  );
}
