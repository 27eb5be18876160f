import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, fastProgram, freePorts, patientRequests } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { end } from './real-consul.ts';

/** The URLs of a member and of a host agent, which both run on loopback. */
export interface AgentAndMember {
  readonly member: string;
  readonly agent: string;
  stop(): Promise<void>;
}

export async function startAgentAndMember(agentVariables: Record<string, string> = {}): Promise<AgentAndMember> {
  const cluster = await Cluster.start({ nodes: 1, env: patientRequests });
  const [http] = await freePorts(1);
  const settings = { node_name: 'host-1', advertise_addr: '127.0.0.1', ports: { http, dns: -1 } };
  writeFileSync(join(cluster.directory, 'agent.json'), JSON.stringify(settings));
  const [member, agent] = [cluster.url(0), `http://127.0.0.1:${http}`];
  const args = [fastProgram(), 'agent', '--config-file', 'agent.json', '--data-dir', 'agent'];
  const env = { MANIFEST_URL: member, ...agentVariables };
  const child: ChildProcess = spawn(process.execPath, args, { cwd: cluster.directory, env, stdio: 'ignore' });
  const stop = () => end(child).then(() => cluster.stop());
  try {
    const findNode = async () => (await call(agent, 'GET', '/v1/catalog/node/host-1')).body?.Node;
    await waitFor(findNode, { timeoutMs: 60_000, what: 'the agent to register its node' });
  } catch (error) {
    await stop();
    throw error;
  }
  return { member, agent, stop };
}
