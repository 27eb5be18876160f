/** The programs of a release that run beside a cluster, and that nobody restarts during its upgrade. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { call, type RestAnswer, registration } from '../../harness/rest.ts';
import { noInstallation } from '../no-installation.ts';
import { startProgram } from '../programs/program.ts';
import { startGateway } from './gateway.ts';
import { until } from './load.ts';
import { programOf } from './packages.ts';

/** Sends a request to a member as an admin, and returns the body of the response. */
type Send = (method: string, path: string, body?: unknown) => Promise<RestAnswer['body']>;

interface Companions {
  readonly gatewayUrl: string;
  /** Checks that the agent and the sync have lost nothing, and that their new writes arrive. */
  expectWorking(): Promise<void>;
}

/** Starts a host agent with the service `app-hosted`, and returns its URL. */
async function startAgent(root: string, cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  const [http, dns] = await freePorts(2);
  const service = { name: 'app-hosted', port: 9, check: { ttl: '1h', status: 'passing' } };
  const settings = { node_name: 'db-1', advertise_addr: '127.0.0.7', ports: { http, dns }, service };
  writeFileSync(join(cwd, 'agent.json'), JSON.stringify(settings));
  const flags = ['--config-file', 'agent.json', '--token-file', 'agent.token', '--data-dir', 'agent'];
  startProgram(process.execPath, [programOf(root), 'agent', ...flags], { cwd, env });
  return `http://127.0.0.1:${http}`;
}

/** Starts the region `abroad` and a sync that copies it, and returns the URL of that region. */
async function startSync(root: string, cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  const ofRegion = { MANIFEST_DATACENTER: 'abroad', MANIFEST_CLUSTER_ID: 'abroad' };
  const abroad = await Cluster.start({ nodes: 1, env: ofRegion, program: programOf(root) });
  onTestFinished(() => abroad.stop());
  const words = ['sync', 'manifest', abroad.url(0), '--source', 'abroad', '--token-file', 'sync.token'];
  startProgram(process.execPath, [programOf(root), ...words], { cwd, env });
  return abroad.url(0);
}

/** @param reach the variables with the URLs and the CA of the cluster */
export async function startCompanions(
  root: string,
  { directory, grpcAddresses }: Cluster,
  reach: Readonly<Record<string, string>>,
  send: Send,
): Promise<Companions> {
  for (const [name, rights] of Object.entries({ agent: { node: 'db-1' }, sync: { sources: ['abroad'] } })) {
    const { token } = await send('POST', 'tokens', { name, write: ['*'], ...rights });
    writeFileSync(join(directory, `${name}.token`), token);
  }
  const env = { ...noInstallation, ...reach };
  const [agentUrl, abroadUrl, gatewayUrl] = await Promise.all([
    startAgent(root, directory, env),
    startSync(root, directory, env),
    startGateway(root, grpcAddresses, { MANIFEST_CA_FILE: reach.MANIFEST_CA_FILE }),
  ]);
  const listUp = async (query: string): Promise<string[]> =>
    (await send('GET', `services?status=up&${query}`)).map(({ id }: { id: string }) => id);
  const copy = async (id: string): Promise<void> => {
    await call(abroadUrl, 'POST', '/v1/services', registration('far', id, { permanent: true }));
    await until(`the copy of ${id}`, async () => (await listUp('name=far&datacenter=abroad')).includes(`abroad-${id}`));
  };
  await copy('before');
  return {
    gatewayUrl,
    async expectWorking() {
      await copy('later');
      expect(await listUp('name=far&datacenter=abroad')).toEqual(['abroad-before', 'abroad-later']);
      expect((await call(agentUrl, 'PUT', '/v1/agent/service/register', { Name: 'later' })).status).toBe(200);
      await until("the agent's new service", async () => (await listUp('name=later')).length === 1);
      expect((await call(agentUrl, 'GET', '/v1/health/service/app-hosted?passing')).body).toHaveLength(1);
    },
  };
}
