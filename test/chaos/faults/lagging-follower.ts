import { setTimeout as sleep } from 'node:timers/promises';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { type ActiveFault, type Fault, fault, nameOf, type Scene } from '../fault.ts';
import { insist } from './insist.ts';

/** This is long enough for a change of leader, and short enough for a write to get its result in time. */
const delayMs = 1_000;

const service = 'beside-lagging-follower';
const path = `/v1/services/${service}`;
const asAdmin = { headers: { authorization: `Bearer ${adminTokenOf(clusterSecret)}` } };

/**
 * The leader refuses a drain that a follower has forwarded. Before the follower learns that, the service gets room for
 * the drain and the leader changes, so the follower sends the drain again. Random clients rarely meet this order.
 */
async function laggingFollower({ cluster, traffic, random }: Scene): Promise<ActiveFault> {
  const { processes } = cluster;
  const leader = await processes.leader();
  const [member = 0, successor = 0] = random.shuffled(cluster.all.filter((each) => each !== leader));
  const [healthy, lagging] = [processes.url(leader), processes.url(member)];
  const guarded = { permanent: true, metadata: { min_up: 1 } };
  for (const id of ['a', 'b']) await insist(healthy, 'POST', '/v1/services', registration(service, id, guarded));
  await insist(lagging, 'PATCH', `${path}/b/maintenance`, { draining: true });
  // The follower still reaches the leader, but gets the refusal only from the successor.
  const link = cluster.network.link(leader, member);
  link.set({ kind: 'slow', delayMs, jitterMs: 0, bytesPerSecond: null });

  const draining = call(lagging, 'PATCH', `${path}/a/maintenance`, { draining: true }).catch(() => null);
  // No member shows that the leader has refused a drain. If this pause is too short, the drain simply succeeds.
  await sleep(delayMs / 4);
  await insist(healthy, 'PATCH', `${path}/b/maintenance`, { draining: false });
  await insist(healthy, 'PUT', `/v1/cluster/leader/${nameOf(successor)}`, undefined, asAdmin);
  const status = (await draining)?.status;
  return {
    what: `${nameOf(member)}, while ${nameOf(successor)} took the lead; its drain got ${status ?? 'no response'}`,
    heal: async () => {
      link.set({ kind: 'open' });
      const { body } = await insist(lagging, 'GET', `${path}/a`);
      if (status === 409 && body.draining) traffic.violation(`A drain got 409 at ${nameOf(member)}, and took effect`);
      for (const id of ['a', 'b']) await insist(healthy, 'DELETE', `${path}/${id}`);
    },
  };
}

export const laggingFollowerFault: Fault = fault('lagging-follower', 'network', laggingFollower, { comesAlone: true });
