import { readFileSync } from 'node:fs';
import { onTestFinished, test } from 'vitest';
import { freePorts, patientRequests, startCluster } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';

test('a founder moves to another address, and the options of the others stay as they are', async () => {
  const moving = await startCluster({ hasDefaultTimers: true, env: patientRequests });
  onTestFinished(() => moving.stop());
  const [port] = await freePorts(1);
  const addresses = moving.members.map(({ id, peer }, i) => `${id}=127.0.0.1:${i === 2 ? port : peer}`);
  const moved = { MANIFEST_PEER_PORT: String(port), MANIFEST_PEERS: addresses.join() };
  await moving.kill(2);
  await moving.kill(1);
  // The cluster needs the member that moved to store its address.
  moving.startMember(2, { ...moved, MANIFEST_JOIN: 'true' });
  const isStored = () => [0, 2].some((i) => readFileSync(`${moving.members[i]?.logFile}`).includes('new address of'));
  await waitFor(() => isStored() || undefined, { timeoutMs: 45_000, what: 'the new address' });
  moving.startMember(1);
  await moving.ready();
  await moving.sameState();

  // The address is in the log now.
  await moving.kill(1);
  await Promise.all([moving.kill(0), moving.kill(2)]);
  moving.startMember(0);
  moving.startMember(1);
  moving.startMember(2, moved);
  await moving.ready();
});
