import { onTestFinished } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Network } from '../../chaos/network.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startMembers, timeoutMs } from './program.ts';

/** Starts three members whose connections to each other can be cut. */
export async function startRegistry() {
  const cluster = await startMembers({ manual: true });
  const network = await Network.open(cluster.members, Math.random);
  onTestFinished(() => network.close());
  const all = [0, 1, 2];
  const start = (member: number) => {
    const peers = cluster.members.map(
      ({ id, peer }, to) => `${id}=127.0.0.1:${to === member ? peer : network.link(member, to).port}`,
    );
    cluster.startMember(member, { MANIFEST_PEERS: peers.join(',') });
  };
  for (const member of all) start(member);
  await cluster.ready();
  /** Each fault returns the function that ends it. */
  const faults: Record<'killed' | 'paused' | 'cut off', (member: number) => Promise<() => unknown>> = {
    killed: (member) => cluster.kill(member).then(() => () => start(member)),
    paused: (member) => cluster.kill(member, 'SIGSTOP').then(() => () => cluster.kill(member, 'SIGCONT')),
    'cut off': async (member) => {
      const others = all.filter((other) => other !== member);
      for (const link of network.linksBetween([member], others)) link.set({ kind: 'silent' });
      return () => network.heal();
    },
  };
  const asAdmin = (member: number, path: string) =>
    call(cluster.url(member), 'PUT', path, undefined, {
      headers: { authorization: `Bearer ${adminTokenOf(clusterSecret)}` },
    });
  const makeLeader = async (member: number) => {
    await cluster.ready();
    const look = async () => {
      if ((await cluster.leader()) === member) return true;
      await asAdmin(member, `/v1/cluster/leader/${cluster.members[member]?.id}`);
      return undefined;
    };
    await waitFor(look, { timeoutMs, everyMs: 500, what: `member ${member} to lead` });
  };
  return { cluster, network, faults, makeLeader, start, asAdmin };
}
