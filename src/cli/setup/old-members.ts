/** Asks the members of a lost cluster whether they still run. No request has a token, so any certificate is accepted. */

import { once } from 'node:events';
import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { parseAddress } from '../../consensus/transport/address.ts';
import type { MemberPlace } from '../../member/backup/backup.ts';
import type { Backup } from '../../member/backup/backup-files.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

const responseMs = 3_000;

export interface Sighting {
  readonly node: string;
  /** `null` for a member that belongs to no cluster yet. */
  readonly identity: string | null;
  /** This field says whether the member has a leader, which means that a majority of its cluster runs. */
  readonly isReady: boolean;
}

function ask(url: string): Promise<{ readonly status: number | undefined; readonly body: string }> {
  const options = { agent: false, rejectUnauthorized: false, signal: AbortSignal.timeout(responseMs) };
  return new Promise((resolve, reject) => {
    (url.startsWith('https:') ? getSecure : getPlain)(url, options, (response) => {
      text(response).then((body) => resolve({ status: response.statusCode, body }), reject);
    }).on('error', reject);
  });
}

/** Returns `null` if no member responds at this REST address. */
export async function lookAt(url: string): Promise<Sighting | null> {
  try {
    const [cluster, readiness] = await Promise.all([ask(`${url}/v1/cluster`), ask(`${url}/readyz`)]);
    const body = JSON.parse(cluster.body);
    // A member that requires a token names itself in its refusal.
    const { node, cluster_identity: identity = null } = cluster.status === 401 ? body.details : body;
    return typeof node === 'string' ? { node, identity, isReady: readiness.status === 200 } : null;
  } catch {
    return null;
  }
}

/** Of a member that serves clients only on its own machine, only the peer port is visible. */
async function lookAtPlace({ id, rest, peer }: MemberPlace, identity: string | null): Promise<Sighting | null> {
  const isHidden = peer && !isLoopback(parseAddress(peer).host) && (!rest || isLoopback(new URL(rest).hostname));
  if (!isHidden) return rest ? lookAt(rest) : null;
  const socket = connect(parseAddress(peer));
  return once(socket, 'connect', { signal: AbortSignal.timeout(responseMs) })
    .then(
      () => ({ node: id, identity, isReady: false }),
      () => null,
    )
    .finally(() => socket.destroy());
}

/**
 * @param own the member of this machine, as it responded before it was stopped
 * @throws CommandError if the restore would begin a second cluster beside one that works, or that needs no restore
 */
export async function refuseLivingCluster({ origin, meta }: Backup, own: Sighting | null): Promise<void> {
  const identity = origin?.clusterIdentity ?? null;
  const { voters, joined } = meta.membership;
  const places = origin?.members ?? joined.map(({ id, address }) => ({ id, peer: address }));
  const seen = await Promise.all(places.map((place) => lookAtPlace(place, identity)));
  const running = [own, ...seen].filter((each) => each !== null);
  const namesOf = (sightings: readonly Sighting[]) => [...new Set(sightings.map(({ node }) => node))];
  const ready = running.filter(({ isReady }) => isReady);
  if (ready.length > 0) throw stillServes(namesOf(ready));
  const old = namesOf(running.filter((each) => each.identity === identity && voters.includes(each.node)));
  if (2 * old.length <= voters.length) return;
  throw new CommandError(
    `nothing was restored, because a majority of the old cluster still responds: ${formatList(old)}`,
    exitCodes.failure,
    'run "chora-manifest doctor" to see why they have no leader. To give up their data, stop them, and repeat this command',
  );
}

export function stillServes(nodes: readonly string[]): CommandError {
  return new CommandError(
    `nothing was restored, because a cluster still serves through ${formatList(nodes)}`,
    exitCodes.failure,
    'to add this machine to that cluster, run "chora-manifest member invite" or "member replace" there. To give up its data, stop its members, and repeat this command',
  );
}
