import { afterAll, beforeAll, expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { ChaosCluster } from '../../chaos/chaos-cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { inOrder, LockedWriters } from './locked-writers.ts';

let cluster: ChaosCluster;

beforeAll(async () => {
  cluster = await ChaosCluster.start({ members: 3, fraction: Math.random });
}, 200_000);

afterAll(() => cluster?.stop());

const othersThan = (leader: number) => cluster.all.filter((member) => member !== leader);

/** Each fault returns the function that ends it. */
const faults: Readonly<Record<string, (leader: number) => Promise<() => unknown>>> = {
  async killed(leader) {
    await cluster.processes.kill(leader);
    return () => cluster.startMember(leader);
  },
  async paused(leader) {
    await cluster.processes.kill(leader, 'SIGSTOP');
    return () => cluster.processes.kill(leader, 'SIGCONT');
  },
  async 'cut-off'(leader) {
    for (const link of cluster.network.linksBetween([leader], othersThan(leader))) link.set({ kind: 'silent' });
    return () => cluster.network.heal();
  },
};

test.for(Object.entries(faults))(
  "two commands never run at once while the registry's leader is %s",
  async ([name, fault]) => {
    await cluster.processes.ready();
    const leader = await cluster.processes.leader();
    const majority = othersThan(leader).map((member) => cluster.processes.url(member));
    using client = new ManifestClient(majority, { discover: false, timeoutMs: 1_000 });
    const lock = async () => (await client.locks({ name }))[0];
    const writers = new LockedWriters(name, '2s');
    const leaderUrl = cluster.processes.url(leader);
    const commands = new Map([[leaderUrl, writers.start(leaderUrl)]]);
    await writers.untilWritten(1);
    for (const url of majority) commands.set(url, writers.start(url));
    const contestedToken = async () => {
      // On a busy machine, a command can miss the renewal of its short lease even before the fault, and then it ends.
      for (const [url, { child }] of commands) if (child.exitCode !== null) commands.set(url, writers.start(url));
      const { waiting, holder } = (await lock()) ?? {};
      return waiting === 2 && holder?.fencing_token === writers.turns.at(-1) ? holder?.fencing_token : undefined;
    };
    const token = await waitFor(contestedToken, { what: 'a writing holder and two claims' });
    const begun = inOrder(writers.turns).length;

    const endFault = await fault(leader);
    // The holder may have kept its lock through the election. The lock must change hands during the fault in any case.
    const hasMoved = async () => {
      const holder = (await lock())?.holder;
      if (holder?.fencing_token !== token) return true;
      if (!holder?.revoked) await client.revokeLock(name);
      return undefined;
    };
    await waitFor(hasMoved, { what: 'the lock to change hands' });
    await writers.untilWritten(begun + 1);
    await endFault();
    await cluster.processes.ready();
    expect(writers.turns).toEqual(inOrder(writers.turns));
  },
);
