import { setTimeout as sleep } from 'node:timers/promises';
import { compare } from '../compare.ts';
import { contendersOf, type Load } from '../contenders.ts';
import { longLeases } from '../fleets.ts';
import { cpuSecondsOf, residentBytesOf } from '../process-usage.ts';
import { recordTolerance } from '../records.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import { getInstanceGrpc } from '../workloads.ts';
import { heartbeat, registration } from './rates.ts';

const sizes = [
  { instances: 10_000, members: 3, replicas: 0 },
  { instances: 100_000, members: 3, replicas: 0 },
  { instances: 10_000, members: 3, replicas: 2 },
  { instances: 10_000, members: 7, replicas: 2 },
] as const;

const loads: readonly Load[] = [
  { operation: 'lookup', request: getInstanceGrpc, tolerance: recordTolerance },
  { ...heartbeat, operation: 'heartbeat' },
  { ...registration, operation: 'registration' },
];

const idleSeconds = 4;

export const growthScenario: Scenario = {
  name: 'growth',
  title: 'How cost grows with instances and members',
  async run(stage) {
    const rows: Row[] = [];
    for (const size of sizes) rows.push(await measure(stage, size));
    return {
      method:
        'CPU time of all members for one operation, with 256 in flight at the voters. A lookup reads one instance, and a registration replaces one. Memory is the resident size of the largest member after all instances have registered.',
      columns: [
        ...loads.map(({ operation }) => ({ key: operation, title: operation, unit: 'µs' })),
        { key: 'idle', title: 'idle member', unit: '% of a core' },
        { key: 'memory', title: 'memory', unit: 'MiB' },
      ],
      rows,
    };
  },
};

async function measure(stage: Stage, { instances, members, replicas }: (typeof sizes)[number]): Promise<Row> {
  const system = await stage.startManifest({ members, replicas, env: longLeases });
  await seed(stage, system, instances);
  const pids = system.pids();
  const memory = Math.max(...pids.map(residentBytesOf)) / 2 ** 20;
  const name = `${instances.toLocaleString('en-US')} instances`;
  const contenders = await contendersOf(stage, [system], instances, ...loads);
  const rows = await compare(stage, [{ name, inFlight: 256, via: 'all', contenders, warmUpRequests: 20_000 }]);
  // After a load, members take snapshots and collect garbage.
  await sleep(idleSeconds * 1_000);
  const before = cpuSecondsOf(pids);
  await sleep(idleSeconds * 1_000);
  const idle = (100 * (cpuSecondsOf(pids) - before)) / idleSeconds / pids.length;
  await stage.end(system);
  const costs = Object.fromEntries(rows.map(({ operation, values }) => [operation, values.serverCpuMicros ?? null]));
  return {
    case: name,
    system: `${members} voters, ${replicas} replicas`,
    operation: 'gRPC',
    values: { ...costs, idle, memory },
  };
}
