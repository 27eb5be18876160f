import { setTimeout as sleep } from 'node:timers/promises';
import { type Case, type Contender, compare, labelOf } from '../compare.ts';
import { expectHeardOf } from '../heard-of.ts';
import { probed } from '../probe.ts';
import { cpuSecondsOf } from '../process-usage.ts';
import type { Measured, Row, Scenario, Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import type { System } from '../systems/system.ts';
import { heartbeatGrpc, putEtcd, registerGrpc } from '../workloads.ts';
import { longLeases } from './fleet.ts';
import { freshNumbers } from './register.ts';
import { restartInstances, restarts } from './restart.ts';

const known = 1_000;
const idleMs = 10_000;

export const versionsScenario: Scenario = {
  name: 'versions',
  title: 'This version, the one of --previous, and etcd',
  quick: false,
  async run(stage): Promise<Measured> {
    const rows: Row[] = [];
    const loaded = await startAll(stage, known);
    rows.push(...(await compare(stage, await casesOf(stage, loaded))).rows);
    await stage.end(...loaded);
    for (const system of await startAll(stage, restartInstances)) {
      await stage.onlyRuns(system);
      rows.push(await restarts(stage, system), await idle(system));
    }
    return {
      method: `Over gRPC. Heartbeats go to ${known} instances in turn, and etcd overwrites as many keys. Restarts and idle members have ${restartInstances} instances.`,
      columns: [
        { key: 'operationsPerSecond', title: 'ops/s' },
        { key: 'ratio', title: 'ratio' },
        { key: 'p50Ms', title: 'p50', unit: 'ms' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'serverCpuMicros', title: 'servers’ CPU per op', unit: 'µs' },
        { key: 'firstAnswerMs', title: 'first answer', unit: 'ms' },
        { key: 'idleCpu', title: 'CPU of a member', unit: '% of a core' },
      ],
      rows,
    };
  },
};

async function startAll(stage: Stage, instances: number): Promise<System[]> {
  const { previous: program } = stage.settings;
  const systems: System[] = [];
  for (const start of [
    () => stage.startManifest({ env: longLeases }),
    () => (program === undefined ? null : stage.startManifest({ env: longLeases, program })),
    () => stage.startEtcd(),
  ]) {
    await stage.onlyRuns(null);
    const system = await start();
    if (!system) continue;
    await seed(stage, system, instances);
    systems.push(system);
  }
  return systems;
}

async function casesOf(stage: Stage, systems: readonly System[]): Promise<Case[]> {
  const heartbeats: Contender[] = [];
  const registrations: Contender[] = [];
  for (const system of systems) {
    await stage.onlyRuns(system);
    const isEtcd = system.name === 'etcd';
    const probe = (own: typeof putEtcd) =>
      probed(system.grpcTargets[0] ?? '', isEtcd ? putEtcd : own, { less: 12, more: 12 });
    heartbeats.push({
      system,
      operation: isEtcd ? 'put' : 'heartbeat',
      request: await probe(heartbeatGrpc),
      numbers: () => ({ first: 0, count: known }),
      growsRevision: isEtcd,
      ...(!isEtcd && { check: (startedAt, count) => expectHeardOf(system as ManifestSystem, known, startedAt, count) }),
    });
    const operation = isEtcd ? 'put new ids' : 'register new ids';
    const request = await probe(registerGrpc);
    registrations.push({ system, operation, request, numbers: freshNumbers(), growsRevision: true });
  }
  return [heartbeats, registrations].flatMap((contenders) => [
    { inFlight: 1, via: 'leader', contenders },
    { inFlight: 256, via: 'all', contenders },
  ]);
}

async function idle(system: System): Promise<Row> {
  // After a start, members take snapshots, collect garbage and compile.
  await sleep(idleMs);
  const pids = system.pids();
  const before = cpuSecondsOf(pids);
  await sleep(idleMs);
  const idleCpu = (100 * (cpuSecondsOf(pids) - before)) / (idleMs / 1_000) / pids.length;
  return { case: 'no requests', system: labelOf(system), operation: '', values: { idleCpu } };
}
