import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, fastProgram, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { end } from './real-consul.ts';

/** The URLs of a member and of a host agent, which both run on loopback. */
export interface AgentAndMember {
  readonly member: string;
  readonly agent: string;
  readonly dnsPort: number;
  stop(): Promise<void>;
}

interface Options {
  readonly nodeName?: string;
  /** Further lines of the agent's configuration, in HCL. */
  readonly settings?: readonly string[];
  readonly program?: string | undefined;
}

export async function startAgentAndMember(
  agentVariables: Record<string, string> = {},
  { nodeName = 'host-1', settings = [], program = fastProgram() }: Options = {},
): Promise<AgentAndMember> {
  const cluster = await Cluster.start({ nodes: 1, program });
  const [http, dnsPort = 0] = await freePorts(2);
  const own = [
    `node_name = "${nodeName}"`,
    'advertise_addr = "127.0.0.1"',
    `ports { http = ${http}, dns = ${dnsPort} }`,
  ];
  writeFileSync(join(cluster.directory, 'agent.hcl'), [...own, ...settings].join('\n'));
  const [member, agent] = [cluster.url(0), `http://127.0.0.1:${http}`];
  const args = [program, 'agent', '--config-file', 'agent.hcl', '--data-dir', 'agent'];
  const env = { MANIFEST_URL: member, ...agentVariables };
  const child: ChildProcess = spawn(process.execPath, args, { cwd: cluster.directory, env, stdio: 'ignore' });
  const stop = () => end(child).then(() => cluster.stop());
  try {
    const findNode = async () => (await call(agent, 'GET', `/v1/catalog/node/${nodeName}`)).body?.Node;
    await waitFor(findNode, { what: 'the agent to register its node' });
  } catch (error) {
    await stop();
    throw error;
  }
  return { member, agent, dnsPort, stop };
}
