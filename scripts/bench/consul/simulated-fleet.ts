/** Measures what the members need for a fleet of host agents. */

import { setTimeout } from 'node:timers/promises';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import type { Cluster } from '../../../test/harness/cluster.ts';
import { waitFor } from '../../../test/harness/wait-for.ts';
import { latencyOf } from '../percentiles.ts';
import { cpuMeter, residentBytesOf } from '../process-usage.ts';
import { digits } from '../report/table.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import { termOf } from './checks.ts';
import type { AtEnd } from './servers.ts';
import { SimulatedAgent, sendFromOwnAddresses, servicesOfHost } from './simulated-agent.ts';

export interface FleetPlan {
  readonly agents: number;
  readonly seconds: number;
}

/** So many agents register at the same time, as in a fast rollout. */
const startingAtOnce = 50;

const settleMs = 5_000;

/** What the agents have seen since the measurement began. */
class Traffic {
  readonly heartbeatsMs: number[] = [];
  readonly warnings = new Map<string, number>();
  writes = 0;
  failed = 0;

  note(path: string, ms: number | null): void {
    if (ms === null) this.failed++;
    else if (path === hostedPath) this.writes++;
    else if (path === '/v1/heartbeats') this.heartbeatsMs.push(ms);
  }
}

/** @returns a table with a row for each figure */
export async function measureFleet(cluster: Cluster, plan: FleetPlan, atEnd: AtEnd): Promise<string[][]> {
  let traffic = new Traffic();
  const warn = (_: object, text: string) => traffic.warnings.set(text, (traffic.warnings.get(text) ?? 0) + 1);
  const observer = {
    log: { info() {}, warn, error: warn },
    onRequest: (path: string, ms: number | null) => traffic.note(path, ms),
  };
  const ports = cluster.members.map(({ rest }) => rest);
  const agents = Array.from({ length: plan.agents }, (_, number) => new SimulatedAgent(number, ports, observer));
  const ending = new AbortController();
  atEnd(sendFromOwnAddresses());
  atEnd(() => {
    ending.abort();
    for (const agent of agents) agent.stop();
  });

  const [term, startedMs] = [await termOf(cluster), performance.now()];
  const progress = setInterval(() => {
    const registered = agents.filter(({ isRegistered }) => isRegistered).length;
    console.error(
      `${registered} agents are registered, after ${traffic.writes} writes and ${traffic.failed} failures.`,
    );
  }, 10_000);
  await startAll(agents, ending.signal).finally(() => clearInterval(progress));
  const rollout = `${digits((performance.now() - startedMs) / 1_000)} s, ${traffic.failed} failed requests`;
  for (const agent of agents) agent.spreadRepetitions(ending.signal);
  await setTimeout(settleMs);

  const metric = async (member: number, name: string) =>
    sumOf(samplesOf(await (await cluster.get(member, '/v1/metrics')).text(), name));
  const pids = cluster.members.map(({ child }) => child?.pid ?? 0);
  const [leader, index] = [await cluster.leader(), await metric(0, 'manifest_raft_last_index')];
  const [meters, beganMs] = [[...pids, process.pid].map((pid) => cpuMeter([pid])), performance.now()];
  traffic = new Traffic();
  await setTimeout(plan.seconds * 1_000);
  const [shares, seen, seconds] = [meters.map((meter) => meter()), traffic, (performance.now() - beganMs) / 1_000];
  traffic = new Traffic();
  const entries = (await metric(0, 'manifest_raft_last_index')) - index;

  const ofMembers = (values: number[]) =>
    pids.map((_, i) => digits(values[i] ?? 0) + (i === leader ? ' (leader)' : '')).join(', ');
  const { p50, p99, worst } = latencyOf(Float64Array.from(seen.heartbeatsMs));
  const up = await Promise.all(['exporter', 'service-', 'manifest-agent'].map((name) => countUp(cluster, name)));
  const expiries = await Promise.all(pids.map((_, member) => metric(member, 'manifest_expiries_total')));
  return [
    ['registration of all agents', rollout],
    ['% of a core for each member', ofMembers(shares)],
    ['% of a core for the simulation', digits(shares.at(-1) ?? 0)],
    ['MiB for each member', ofMembers(pids.map((pid) => residentBytesOf(pid) / 2 ** 20))],
    ['log entries a second', digits(entries / seconds)],
    ['batches of heartbeats a second', digits(seen.heartbeatsMs.length / seconds)],
    ['repeated writes a second', digits(seen.writes / seconds)],
    ['ms for a batch: median, p99, slowest', [p50, p99, worst].map(digits).join(', ')],
    ['failed requests', String(seen.failed)],
    ...[...seen.warnings].map(([text, count]) => [`warnings "${text}"`, String(count)]),
    ['elections since the start', String((await termOf(cluster)) - term)],
    ['instances that became critical since the start', String(Math.max(...expiries))],
    ['instances that are up', `${up.reduce((sum, count) => sum + count)} of ${plan.agents * (servicesOfHost + 1)}`],
  ];
}

async function startAll(agents: readonly SimulatedAgent[], signal: AbortSignal): Promise<void> {
  const waiting = agents.values();
  const startSome = async () => {
    for (const agent of waiting) if (!signal.aborted) await agent.start();
  };
  await Promise.all(Array.from({ length: startingAtOnce }, startSome));
  const areRegistered = () => agents.every(({ isRegistered }) => isRegistered) || undefined;
  await waitFor(areRegistered, { timeoutMs: 120_000, everyMs: 500, what: 'all agents to register' });
}

async function countUp(cluster: Cluster, name: string): Promise<number> {
  const { headers } = await cluster.get(0, `/v1/services?name=${name}&status=up&limit=1`);
  return Number(headers.get('x-total-count'));
}
