/** Measures what a host agent and Consul's agent need on a host. All agents run at the same time, with the same services. */

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { type Cluster, fastProgram, freePorts } from '../../../test/harness/cluster.ts';
import { call } from '../../../test/harness/rest.ts';
import { waitFor } from '../../../test/harness/wait-for.ts';
import { median } from '../percentiles.ts';
import { cpuSecondsOf, residentBytesOf, withChildren } from '../process-usage.ts';
import { digits } from '../report/table.ts';
import { hosts, startTargets } from './checks.ts';
import { type AtEnd, host, startConsul, versionOfConsul } from './servers.ts';

export interface AgentPlan {
  readonly seconds: number;
  /** One host agent runs on each of these binaries of Node.js. */
  readonly nodes: readonly string[];
}

interface Agent {
  readonly title: string;
  readonly pid: number;
  /** Asks the servers how many checks of this agent's services pass. */
  passing(): Promise<number>;
}

/** The warm-up begins when all checks pass. */
const warmUpMs = 30_000;

/** @returns a table with a row for each agent */
export async function measureAgents(
  cluster: Cluster,
  consul: string,
  plan: AgentPlan,
  atEnd: AtEnd,
): Promise<string[][]> {
  const agents = await startAgents(cluster, consul, plan, atEnd);
  for (const { title, passing } of agents) {
    const allPass = async () => (await passing()) === hosts.length || undefined;
    await waitFor(allPass, { timeoutMs: 60_000, everyMs: 500, what: `the checks of ${title} to pass` });
  }
  await setTimeout(warmUpMs);
  const beganMs = performance.now();
  const measured = agents.map((agent) => ({
    ...agent,
    before: cpuSecondsOf(withChildren(agent.pid)),
    mib: [] as number[],
  }));
  for (let second = 0; second < plan.seconds; second++) {
    await setTimeout(1_000);
    for (const { pid, mib } of measured)
      mib.push(withChildren(pid).reduce((sum, each) => sum + residentBytesOf(each), 0) / 2 ** 20);
  }
  const seconds = (performance.now() - beganMs) / 1_000;
  const rows = measured.map(async ({ title, pid, before, mib, passing }) => [
    title,
    digits(median(mib)),
    digits(Math.max(...mib)),
    ((100 * (cpuSecondsOf(withChildren(pid)) - before)) / seconds).toFixed(2),
    String(withChildren(pid).length),
    String(await passing()),
  ]);
  return [['', 'median MiB', 'most MiB', '% of a core', 'processes', 'passing checks'], ...(await Promise.all(rows))];
}

async function startAgents(cluster: Cluster, consul: string, { nodes }: AgentPlan, atEnd: AtEnd): Promise<Agent[]> {
  const servers = await startConsul(consul, atEnd);
  const [port = 0, serfPort] = await freePorts(2);
  await startTargets(port, atEnd);
  const services = hosts.map((address, i) => ({
    name: `service-${i}`,
    port,
    check: {
      interval: '10s',
      ...(i % 2 ? { tcp: `${address}:${port}` } : { http: `http://${address}:${port}/health` }),
    },
  }));
  const directory = mkdtempSync(join(tmpdir(), 'manifest-agents-'));
  const children: ChildProcess[] = [];
  atEnd(async () => {
    for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
    rmSync(directory, { recursive: true, force: true });
  });

  const start = async (
    title: string,
    [program = '', ...args]: string[],
    serverUrl: string,
    settings = {},
    ports = {},
  ) => {
    const name = `host-${children.length}`;
    const [file, [http, dns]] = [join(directory, `${name}.json`), await freePorts(2)];
    const config = { node_name: name, bind_addr: host, ports: { http, dns, ...ports }, services, ...settings };
    writeFileSync(file, JSON.stringify(config));
    const flags = ['--config-file', file, '--data-dir', join(directory, name), '--log-level', 'warn'];
    const child = spawn(program, [...args, ...flags], { stdio: ['ignore', 'ignore', 'inherit'], env: {} });
    children.push(child);
    const passing = async () => {
      const checks: { ServiceID: string; Status: string }[] = (await call(serverUrl, 'GET', `/v1/health/node/${name}`))
        .body;
      return checks.filter(({ ServiceID, Status }) => ServiceID !== '' && Status === 'passing').length;
    };
    return { title, pid: child.pid ?? 0, passing };
  };

  const agents: Agent[] = [];
  for (const node of nodes) {
    const title = `Manifest, Node.js ${execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()}`;
    agents.push(await start(title, [node, fastProgram(), 'agent', '--url', cluster.urls.join()], cluster.url(0)));
  }
  const settings = { retry_join: servers.serfPorts.map((each) => `${host}:${each}`), disable_update_check: true };
  const serverUrl = `http://${host}:${servers.httpPorts[0]}`;
  return [
    ...agents,
    await start(versionOfConsul(consul), [consul, 'agent'], serverUrl, settings, { serf_lan: serfPort }),
  ];
}
