import type { Member } from '../../client/calls/member.ts';
import { bearerToken } from '../../client/calls/token.ts';
import { restTransport } from '../../client/rest/rest-member.ts';
import { findingsOf, has, problemTextOf } from '../../model/advice/findings.ts';
import type { RegistryError } from '../../model/errors.ts';
import type { ClusterStatus, StatusOptions } from '../../model/service.ts';
import { type AddressFlags, membersIn, tokenOf } from '../options/connection-options.ts';
import { CommandError, exitCodes, orStart } from '../terminal/exit-codes.ts';

/** With several addresses, one that does not respond delays the command by at most this time. */
export const longestWaitMs = 3_000;

/** What one address responds. */
export type View = { readonly address: string; readonly member: Member; readonly options: StatusOptions } & (
  | { readonly status: ClusterStatus }
  | { readonly status: null; readonly error: RegistryError }
);

/** Asks all addresses in --url at once. */
export async function viewsOf(flags: AddressFlags, givenMs: number): Promise<readonly View[]> {
  const members = [...membersIn(flags)];
  const timeoutMs = members.length === 1 ? givenMs : Math.min(givenMs, longestWaitMs);
  // The registry needs no token for this request, but a proxy can.
  const options = { timeoutMs, authToken: await bearerToken(await tokenOf(flags)) };
  return Promise.all(members.map(([address, member]) => viewOf(address, member, options)));
}

/** Asks the members that --url does not name. By member. These addresses get no token: in containers, they can be those of other programs. */
async function otherViews(
  members: ClusterStatus['members'],
  given: readonly View[],
  givenMs: number,
): Promise<ReadonlyMap<string, View>> {
  const timeoutMs = Math.min(givenMs, longestWaitMs);
  const others = members.filter(({ id, rest_address: url }) => url && !given.some(({ status }) => status?.node === id));
  const asking = others.map(async ({ id, rest_address: url }) => {
    return [id, await viewOf(url, restTransport.connect(url), { timeoutMs })] as const;
  });
  return new Map(await Promise.all(asking));
}

export interface Survey {
  /** The best response from the cluster of the given members, which can be the ones that are cut off. */
  readonly cluster: ClusterStatus;
  readonly given: readonly View[];
  /** The response at the address that each other member announces. */
  readonly discovered: ReadonlyMap<string, View>;
}

/** Asks all members: in two rounds, because one that was removed or is cut off does not know those that joined later. */
export async function survey(given: readonly View[], url: string, timeoutMs: number): Promise<Survey> {
  const known = bestOf(given, url);
  const bestWith = (others: ReadonlyMap<string, View>) => bestOf([...given, ...verified(others, known)], url);
  const first = await otherViews(known.members, given, timeoutMs);
  const later = bestWith(first).members.filter(({ id }) => !first.has(id));
  const discovered = new Map([...first, ...(await otherViews(later, given, timeoutMs))]);
  return { cluster: bestWith(discovered), given, discovered };
}

/** Where members of this cluster respond. Other addresses can be those of other programs, and must not get the admin token. */
export async function findMembers(
  cluster: ClusterStatus,
  given: readonly View[],
  timeoutMs: number,
): Promise<readonly View[]> {
  const named = given.map((view) => [view.status?.node ?? '', view] as const);
  return verified([...named, ...(await otherViews(cluster.members, given, timeoutMs))], cluster);
}

/** The views in which the expected member responds, as a member of this cluster. */
function verified(views: Iterable<readonly [string, View]>, { cluster_identity }: ClusterStatus): readonly View[] {
  return [...views].flatMap(([id, view]) =>
    view.status?.node === id && view.status.cluster_identity === cluster_identity ? view : [],
  );
}

export async function viewOf(address: string, member: Member, options: StatusOptions): Promise<View> {
  try {
    return { address, member, options, status: await member.status(options) };
  } catch (error) {
    return { address, member, options, status: null, error: error as RegistryError };
  }
}

/** Its list of members does not show this: it can be from before the removal, and a new member is not on its own list either. */
export function isFromRemovedMember(status: ClusterStatus): boolean {
  return has(findingsOf(status), 'removed', status.node);
}

/** Not a member that was removed or waits. */
function isFromActiveMember({ node, members }: ClusterStatus): boolean {
  return members.some(({ id, role }) => id === node && role !== 'waiting');
}

/**
 * A member that is cut off, or waits to join, knows no leader. Of several leaders, the one with the highest term counts. Without
 * a leader, only members that take part know what is missing.
 */
export function bestOf(views: readonly View[], url: string): ClusterStatus {
  const [best] = views
    .flatMap(({ status }) => status ?? [])
    .sort(
      (a, b) =>
        Number(isFromRemovedMember(a)) - Number(isFromRemovedMember(b)) ||
        Number(b.leader !== null) - Number(a.leader !== null) ||
        Number(isFromActiveMember(b)) - Number(isFromActiveMember(a)) ||
        b.term - a.term ||
        countUnheard(a) - countUnheard(b),
    );
  if (best) return best;
  const errors = views.flatMap((view) => (view.status === null ? [view.error] : []));
  // Such as that of a server that is not a registry.
  const permanent = errors.find(({ retryable }) => !retryable);
  if (permanent) throw permanent;
  throw new CommandError(
    `no member responded\n${errors.map(({ message }) => `  ${message}`).join('\n')}`,
    exitCodes.unavailable,
    `check that the members are running and that --url has their REST addresses${orStart(url)}`,
  );
}

/** A member that has just started has not heard from the others yet. */
function countUnheard({ members }: ClusterStatus): number {
  return members.filter(({ reachable, last_contact_ms }) => !reachable && last_contact_ms === null).length;
}

/** How the response of an address differs from the one that is shown; `null` if it does not. */
export function differenceOf(view: View, shown: ClusterStatus): string | null {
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

/** @param wasRunning whether it responded before it left */
export function renderRemoval(id: string, wasRunning: boolean): string {
  const step = wasRunning ? 'You can stop it now.' : 'It did not respond. Do not start it again.';
  return (
    `${id} has left the cluster. ${step}\n` +
    'If somebody else could have its machine or disk, see "Replace the secret" in docs/security.md.'
  );
}
