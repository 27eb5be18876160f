import { labelOf } from '../compare.ts';
import { startFleets } from '../fleets.ts';
import type { PacedFlow, PacedPlan } from '../load/load.ts';
import { probed } from '../probe.ts';
import { cpuSecondsOf, residentBytesOf } from '../process-usage.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { grantLeases } from '../seed.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import { ManifestSystem } from '../systems/manifest-system.ts';
import type { System } from '../systems/system.ts';
import * as workloads from '../workloads.ts';
import { restart } from './restart.ts';

const count = 100_000;
const connections = 102;

export const fleetScenario: Scenario = {
  name: 'fleet',
  title: 'A fleet of 100,000 instances',
  async run(stage) {
    // Nobody is removed while everything is set up.
    const { manifests, etcds } = await startFleets(stage, count, [{ env: { MANIFEST_REMOVE_AFTER: '3600' } }]);
    const rows: Row[] = [];
    for (const system of [...manifests, ...etcds]) {
      await stage.onlyRuns(system);
      const plan = await planFor(system);
      // All instances are unknown then, and the first heartbeat of each changes its status.
      await restart(system);
      for (const phase of ['after a restart', 'later']) rows.push(await measure(stage, system, plan, phase));
      await stage.end(system);
    }
    return {
      method:
        '100,000 instances each send a heartbeat every 10 s, over 1,000 streams to all members. Beside them are 500 linearizable lookups and 20 registrations a second, and 1,000 watches. The load runs twice for 20 s, each time after 5 s that do not count; the first run follows a restart of all members. Errors are failed requests, lost watches, and instances that expired or are not up.',
      columns: [
        { key: 'p50Ms', title: 'p50', unit: 'ms' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'lookupMs', title: 'lookup p99', unit: 'ms' },
        { key: 'registrationMs', title: 'registration p99', unit: 'ms' },
        { key: 'errors', title: 'errors' },
        { key: 'cpu', title: 'CPU of a member', unit: '% of a core' },
        { key: 'memory', title: 'memory', unit: 'MiB' },
        { key: 'lateP99Ms', title: 'generator late, p99', unit: 'ms' },
      ],
      rows,
    };
  },
};

async function planFor({ name, grpcTargets: targets }: System): Promise<PacedPlan> {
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
          await flow('heartbeat', count / 10, workloads.heartbeatStream('one'), 0, 0),
          await flow('lookup', 500, workloads.getInstanceGrpc, 40, 40),
          await flow('registration', 20, workloads.registerGrpc, 12, 12),
        ]
      : [
          await flow('keep-alive', count / 10, workloads.keepAliveEtcd(await grantLeases(target, count)), 1, 8),
          await flow('range', 500, workloads.rangeInstanceEtcd, 8, 8),
          await flow('put', 20, workloads.putEtcd, 2, 8),
        ];
  const watches = { ...(name === 'manifest' ? workloads.watchManifest : workloads.watchEtcd), targets, connections };
  return { warmUpMs: 5_000, durationMs: 20_000, flows, watches };
}

async function measure(stage: Stage, system: System, plan: PacedPlan, phase: string): Promise<Row> {
  const pids = system.pids();
  let began = { cpu: 0, ms: 0 };
  const { flows, watchesLost, lateMs } = await stage.pacedLoad(plan, () => {
    began = { cpu: cpuSecondsOf(pids), ms: performance.now() };
  });
  const [heartbeats, lookups, registrations] = flows;
  const values = {
    cpu: (100_000 * (cpuSecondsOf(pids) - began.cpu)) / (performance.now() - began.ms) / pids.length,
    memory: Math.max(...pids.map(residentBytesOf)) / 2 ** 20,
    p50Ms: heartbeats?.latencyMs.p50 ?? null,
    p99Ms: heartbeats?.latencyMs.p99 ?? null,
    lookupMs: lookups?.latencyMs.p99 ?? null,
    registrationMs: registrations?.latencyMs.p99 ?? null,
    errors: String(flows.reduce((sum, { failures }) => sum + failures, watchesLost + (await wronglyDown(system)))),
    lateP99Ms: lateMs.p99,
  };
  return { case: phase, system: labelOf(system), operation: heartbeats?.name ?? '', values };
}

/** Expiries since the start, and instances that are not up. A keep-alive for an expired lease of etcd is a failed request. */
async function wronglyDown(system: System): Promise<number> {
  if (!(system instanceof ManifestSystem)) return 0;
  const text = await system.metrics(await system.leader());
  const notUp = samplesOf(text, 'manifest_services_total').filter(({ labels }) => labels.status !== 'up');
  return sumOf([...notUp, ...samplesOf(text, 'manifest_expiries_total')]);
}
