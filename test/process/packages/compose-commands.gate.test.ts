/** Runs the commands of docker-compose.cluster.yml as processes of this machine, so that they need no Docker Engine. */

import { spawnSync } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, fastProgram, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { startProgram, temporaryDirectory } from '../programs/program.ts';
import { adapted } from '../recipes/pages.ts';

const { services } = parse(readFileSync(join(projectDirectory, 'docker-compose.cluster.yml'), 'utf8'), { merge: true });

function isHealthy(service: string, port = 0): boolean {
  const [, , , script] = services[service].healthcheck.test;
  return spawnSync(process.execPath, ['-e', adapted(script, { 8500: String(port) })]).status === 0;
}

test.for(['false', 'true'])(
  'with MANIFEST_SECURE=%s, the members and the gateway are healthy only with a majority',
  async (MANIFEST_SECURE, { onTestFinished }) => {
    const cluster = await Cluster.start({ manual: true, env: { MANIFEST_SECURE } });
    onTestFinished(() => cluster.stop());
    const [memberPort, [gatewayPort]] = [cluster.members[0]?.rest, await freePorts(1)];
    const folder = temporaryDirectory();
    symlinkSync(fastProgram(), join(folder, 'chora-manifest'));
    writeFileSync(join(folder, 'cluster-secret'), clusterSecret);
    const env = {
      PATH: `${folder}:${process.env.PATH}`,
      MANIFEST_SECURE,
      MANIFEST_ENDPOINTS: cluster.grpcAddresses.join(),
    };
    const scriptOf = (service: string): string =>
      services[service].entrypoint[2].replaceAll('$$', '$').replaceAll(/\/(run|var\/lib)\/manifest/g, folder);

    expect(spawnSync('sh', ['-c', scriptOf('ca')], { env }).status).toBe(0);
    startProgram('sh', ['-c', adapted(scriptOf('gateway'), { '0.0.0.0': `127.0.0.1 --port ${gatewayPort}` })], { env });
    const untilAlive = (port = 0) =>
      expect.poll(async () => (await fetch(`http://127.0.0.1:${port}/livez`)).status).toBe(200);
    await untilAlive(gatewayPort);
    expect(isHealthy('gateway', gatewayPort)).toBe(false);

    const healthOfMembers = () => [1, 2, 3].map((i) => isHealthy(`node-${i}`, memberPort));
    cluster.startMember(0);
    await untilAlive(memberPort);
    expect(healthOfMembers()).toEqual([false, false, false]);
    // The gateway gives this reason only while it has not reached the member.
    const readiness = async () => (await fetch(`http://127.0.0.1:${gatewayPort}/readyz`)).text();
    await expect.poll(readiness).not.toContain(cluster.grpcAddresses[0]);
    expect(isHealthy('gateway', gatewayPort)).toBe(false);

    cluster.startMember(1);
    cluster.startMember(2);
    await expect.poll(healthOfMembers, { interval: 500 }).toEqual([true, true, true]);
    await expect.poll(() => isHealthy('gateway', gatewayPort), { interval: 500 }).toBe(true);

    // The gateway prefers a random member, so each is drained in turn. This loop has no CA for a secured cluster.
    for (const { id, rest } of MANIFEST_SECURE === 'false' ? cluster.members : []) {
      const headers = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
      const send = async (method: string) =>
        (await fetch(`http://127.0.0.1:${rest}/v1/cluster/drained/${id}`, { method, headers })).status;
      await expect.poll(() => send('PUT')).toBe(204);
      await expect.poll(readiness).toBe('ready\n');
      await expect.poll(() => send('DELETE')).toBe(204);
    }
  },
);

test('the gateway runs only under its profile, and cannot read the cluster secret', () => {
  expect([services.gateway.profiles, services.ca.profiles]).toEqual([['gateway'], ['gateway']]);
  expect(services.gateway.volumes.join()).not.toContain('secret');
});
