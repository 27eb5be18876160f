import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Rights } from '../../../src/shared/replicated/access/tokens.ts';
import { agentService } from '../../../src/shared/replicated/nodes/nodes.ts';
import { fastProgram, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { type Registry, until } from './greeter.ts';
import { startProgram, temporaryDirectory } from './program.ts';

/**
 * Starts a host agent on loopback, which runs until the test ends.
 * @param rights what programs may do that send no token
 */
export async function startLocalAgent(registry: Registry, rights: Partial<Rights> = {}) {
  const [directory, node] = [temporaryDirectory(), 'web-1'];
  const write = [agentService, ...(rights.write ?? [])];
  const { token } = await registry.send('POST', '/v1/tokens', { name: node, ...rights, write });
  const [http] = await freePorts(1);
  const file = join(directory, 'agent.json');
  writeFileSync(file, JSON.stringify({ node_name: node, bind_addr: '127.0.0.1', ports: { http, dns: -1 } }));
  const args = [fastProgram(), 'agent', '--config-file', file, '--data-dir', join(directory, 'data')];
  const env = { MANIFEST_URL: registry.cluster.urls.join(','), MANIFEST_AUTH_TOKEN: token };
  const child = startProgram(process.execPath, args, { env });
  const url = `http://127.0.0.1:${http}`;
  await until('the node of the agent', async () => (await call(url, 'GET', `/v1/catalog/node/${node}`)).body?.Node);
  return { url, node, child };
}
