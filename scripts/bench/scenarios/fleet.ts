import { inTurns, type Round, rowOf } from '../compare.ts';
import { startFleets } from '../fleets.ts';
import type { PacedFlow, PacedPlan } from '../load/load.ts';
import { isStreamed } from '../load/paced-load.ts';
import { probed } from '../probe.ts';
import { cpuMeter, largestMibOf } from '../process-usage.ts';
import { recordTolerance } from '../records.ts';
import { digits } from '../report/table.ts';
import { further, type Row, type Scenario, type Stage } from '../scenario.ts';
import { renewAll, seed } from '../seed.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import { ManifestSystem } from '../systems/manifest-system.ts';
import type { System } from '../systems/system.ts';
import * as workloads from '../workloads.ts';
import { restart } from './restart.ts';

const connections = 102;
const counts = ['failed', 'unanswered', 'watchesLost', 'expiries', 'notUp'];

export const fleetScenario = (count = 100_000, name = 'fleet'): Scenario => ({
  name,
  title: `A fleet of ${digits(count)} instances`,
  async run(stage) {
    const rows: Row[] = [];
    // These are the seconds between two heartbeats of an instance: the default, and half its rate.
    for (const interval of [10, ...further(stage, 20)]) rows.push(...(await measureFleets(stage, count, interval)));
    return {
      method: `${digits(count)} instances each send a heartbeat at the interval of the case, over 1,000 streams. The streams go to all members of Manifest, but only to the leader of etcd, which is faster for etcd. Beside them are 1,000 watches, and 500 linearizable lookups and 20 repeated registrations a second. After a restart of all members, the watches resume at their last revision within 5 s, and then the load runs for 20 s and counts from its first request. The later load runs for 20 s after 5 s that do not count. A request is unanswered if it has no response 10 s after the load ends; the latencies omit such requests. Expiries are counted since the restart, and only in Manifest, because the leases of etcd last for hours here. Counts are the sums of all rounds, and memory is the resident size of the largest member.`,
      columns: [
        { key: 'p50Ms', title: 'p50', unit: 'ms' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'toLater', title: 'ratio to the later p99' },
        { key: 'lookupMs', title: 'lookup p99', unit: 'ms' },
        { key: 'registrationMs', title: 'registration p99', unit: 'ms' },
        { key: 'failed', title: 'failed requests' },
        { key: 'unanswered', title: 'unanswered requests' },
        { key: 'watchesLost', title: 'lost watches' },
        { key: 'expiries', title: 'expiries' },
        { key: 'notUp', title: 'not up at the end' },
        { key: 'cpu', title: 'CPU of a member', unit: '% of a core' },
        { key: 'memory', title: 'memory', unit: 'MiB' },
        { key: 'lateP99Ms', title: 'generator late, p99', unit: 'ms' },
      ],
      rows,
    };
  },
});

async function measureFleets(stage: Stage, count: number, interval: number): Promise<Row[]> {
  const env = {
    MANIFEST_HEARTBEAT_INTERVAL: String(interval),
    MANIFEST_UNHEALTHY_AFTER: String(3 * interval),
    // Nobody is removed while everything is set up.
    MANIFEST_REMOVE_AFTER: '3600',
  };
  const { manifests, etcds } = await startFleets(stage, 0, [{ env }], [{}]);
  const all = await inTurns(stage, [...manifests, ...etcds], async (system, round) => {
    if (round === 0) await seed(stage, system, count);
    await renewAll(stage, system, count);
    const plan = await planFor(system, count, interval);
    const resuming = plan.watches && { ...plan.watches, ...workloads.watchesOf(system.name, await system.revision()) };
    // All instances are unknown then, and the first heartbeat of each changes its status.
    await restart(system);
    const first = await measure(stage, system, { ...plan, warmUpMs: 0, watches: resuming });
    const later = await measure(stage, system, plan);
    return { first: { ...first, toLater: Number(first.p99Ms) / Number(later.p99Ms) }, later };
  });
  await stage.end(...manifests, ...etcds);
  return all.flatMap(({ system, rounds }) => {
    const operation = system.name === 'manifest' ? 'heartbeat' : 'keep-alive';
    const [first, later] = [rounds.map((round) => round.first), rounds.map((round) => round.later)];
    return [
      rowOf(`every ${interval} s, after a restart`, system, operation, first, counts),
      rowOf(`every ${interval} s, later`, system, operation, later, counts),
    ];
  });
}

export async function planFor(
  { name, grpcTargets: targets }: System,
  count: number,
  interval: number,
): Promise<PacedPlan> {
  const heartbeatsPerSecond = count / interval;
  const [target = ''] = targets;
  const flow = async (
    name: string,
    perSecond: number,
    asked: workloads.Unprobed,
    less: number,
    more: number,
  ): Promise<PacedFlow> => {
    const request = await probed(target, asked, { less, more });
    return { name, targets, connections, streams: 1_000, request, perSecond, numbers: { first: 0, count } };
  };
  const flows =
    name === 'manifest'
      ? [
          await flow('heartbeat', heartbeatsPerSecond, workloads.heartbeatStream('one'), 0, 0),
          await flow('lookup', 500, workloads.getInstanceGrpc, ...recordTolerance),
          await flow('registration', 20, workloads.registerGrpc, 12, 12),
        ]
      : [
          await flow('keep-alive', heartbeatsPerSecond, workloads.keepAliveEtcd(count), 1, 8),
          await flow('range', 500, workloads.rangeEtcd(false), ...recordTolerance),
          await flow('put', 20, { ...workloads.putEtcd, lease: 'existing' }, 2, 8),
        ];
  const watches = { ...workloads.watchesOf(name), targets, connections };
  return { warmUpMs: 5_000, durationMs: 20_000, flows, watches };
}

async function measure(stage: Stage, system: System, plan: PacedPlan): Promise<Round> {
  const pids = system.pids();
  let cpu = cpuMeter(pids);
  const { flows, watchesLost, lateMs } = await stage.pacedLoad(await withKeepAlivesAtLeader(system, plan), () => {
    cpu = cpuMeter(pids);
  });
  const [heartbeats, lookups, registrations] = flows;
  return {
    cpu: cpu(),
    memory: largestMibOf(pids),
    p50Ms: Number(heartbeats?.latencyMs.p50),
    p99Ms: Number(heartbeats?.latencyMs.p99),
    lookupMs: Number(lookups?.latencyMs.p99),
    registrationMs: Number(registrations?.latencyMs.p99),
    failed: flows.reduce((sum, { failures }) => sum + failures, 0),
    unanswered: flows.reduce((sum, { unanswered }) => sum + unanswered, 0),
    watchesLost,
    ...(await wronglyDown(system)),
    lateP99Ms: lateMs.p99,
  };
}

export async function withKeepAlivesAtLeader(system: System, plan: PacedPlan): Promise<PacedPlan> {
  if (system.name !== 'etcd') return plan;
  const targets = [system.grpcTargets[await system.leader()] ?? ''];
  return { ...plan, flows: plan.flows.map((flow) => (isStreamed(flow) ? { ...flow, targets } : flow)) };
}

/** Expiries since the start, and instances that are not up. A keep-alive for an expired lease of etcd is a failed request. */
export async function wronglyDown(system: System): Promise<Round> {
  if (!(system instanceof ManifestSystem)) return {};
  const text = await system.metrics(await system.leader());
  const notUp = samplesOf(text, 'manifest_services_total').filter(({ labels }) => labels.status !== 'up');
  return { expiries: sumOf(samplesOf(text, 'manifest_expiries_total')), notUp: sumOf(notUp) };
}
