import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { type Cluster, freePorts } from '../../../test/harness/cluster.ts';
import { call, registration } from '../../../test/harness/rest.ts';
import { cpuSecondsOf, withChildren } from '../process-usage.ts';
import { digits } from '../report/table.ts';
import type { AtEnd } from './servers.ts';

export interface CheckPlan {
  readonly checks: number;
  readonly intervalSeconds: number;
  /** The duration of each phase. */
  readonly seconds: number;
}

/** The targets have several addresses, because a member limits its probes of one address and port. */
export const hosts = Array.from({ length: 20 }, (_, i) => `127.0.0.${i + 2}`);

const services = 100;
const statuses = ['up', 'unknown', 'unhealthy'];
const ok = 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n';

/** @returns a table with a row for each phase */
export async function measureChecks(cluster: Cluster, plan: CheckPlan, atEnd: AtEnd): Promise<string[][]> {
  const [port = 0] = await freePorts(1);
  const targets = await startTargets(port, atEnd);
  let term = await termOf(cluster);
  await registerAll(cluster, port, plan);
  // After one interval, the members have spread the probes evenly.
  await setTimeout(plan.intervalSeconds * 1_000);
  const rows = [['targets', '% of a core for each member (of that, for probes)', 'term', 'probes/s', ...statuses]];
  for (const phase of ['respond', 'begin to hang', 'hang']) {
    targets.doHang = phase !== 'respond';
    const processes = cluster.members.map(({ child }) => withChildren(child?.pid ?? 0));
    const used = () => processes.map((pids) => [cpuSecondsOf(pids), cpuSecondsOf(pids.slice(1))]);
    const [before, probesBefore, beganMs] = [used(), targets.probes, performance.now()];
    await setTimeout(plan.seconds * 1_000);
    const seconds = (performance.now() - beganMs) / 1_000;
    const shares = used().map((pair, i) => pair.map((now, j) => (100 * (now - (before[i]?.[j] ?? 0))) / seconds));
    const probes = digits((targets.probes - probesBefore) / seconds);
    const earlier = term;
    term = await termOf(cluster);
    rows.push([
      phase,
      shares.map(([all = 0, ofProbes = 0]) => `${all.toFixed(1)} (${ofProbes.toFixed(1)})`).join(', '),
      term === earlier ? 'unchanged' : `changed from ${earlier} to ${term}`,
      probes,
      ...(await Promise.all(statuses.map((status) => countOf(cluster, status)))),
    ]);
  }
  return rows;
}

/** A target that hangs accepts the connection, and sends nothing. */
export async function startTargets(port: number, atEnd: AtEnd) {
  const targets = { doHang: false, probes: 0 };
  for (const host of hosts) {
    const server = createServer((socket) => {
      targets.probes++;
      socket.on('error', () => {}).once('data', () => targets.doHang || socket.end(ok));
    });
    atEnd(() => server.close());
    await once(server.listen(port, host), 'listening');
  }
  return targets;
}

async function registerAll(cluster: Cluster, port: number, plan: CheckPlan): Promise<void> {
  const checks = [{ type: 'http', target: '/health', interval: plan.intervalSeconds }];
  let next = 0;
  const registerSome = async (_: unknown, sender: number) => {
    while (next < plan.checks) {
      const number = next++;
      const more = { interfaces: { REST: `http://${hosts[number % hosts.length]}:${port}` }, checks, permanent: true };
      const record = registration(`checked-${number % services}`, `instance-${number}`, more);
      const { status, body } = await call(cluster.url(sender % 3), 'POST', '/v1/services', record);
      if (status >= 300) throw new Error(`A registration got the status ${status}: ${body.message}`);
    }
  };
  await Promise.all(Array.from({ length: 30 }, registerSome));
}

export async function termOf(cluster: Cluster): Promise<number> {
  return Math.max(...(await Promise.all(cluster.members.map(async (_, i) => (await cluster.status(i)).term))));
}

async function countOf(cluster: Cluster, status: string): Promise<string> {
  const { headers } = await call(cluster.url(0), 'GET', `/v1/services?name=checked-&status=${status}&limit=1`);
  return String(headers['x-total-count'] ?? 'no response');
}
