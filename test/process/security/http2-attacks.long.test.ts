import { once } from 'node:events';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { validRegistration } from '../../server/api/bad-input-cases.ts';
import { RawClient } from '../../server/api/grpc/grpc-calls.ts';
import { attack, attacks } from '../../server/api/grpc/protocol/known-attacks.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 });
});
afterAll(() => cluster.stop());

test.runIf(process.platform === 'linux').each(attacks)('a member serves others while a client %s', async (...known) => {
  const [address = ''] = cluster.grpcAddresses;
  const client = new RawClient(address);
  onTestFinished(() => client.close());
  const { name, id } = validRegistration;
  const calls = [
    ['Register', validRegistration],
    ['Heartbeat', { name, id }],
    ['GetService', { name }],
  ] as const;
  // The member soon closes most attacks, so each round has a new one.
  for (let round = 0; round < 2; round++) {
    const { socket, ended } = attack(address, known);
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
    for (const [method, request] of calls) {
      expect(await client.call(`manifest.v1.Registry/${method}`, request, {}, 20_000)).toHaveProperty('response');
    }
    expect((await fetch(`${cluster.url(0)}/v1/services/${name}`)).status).toBe(200);
    socket.destroy();
    await ended;
  }
});
