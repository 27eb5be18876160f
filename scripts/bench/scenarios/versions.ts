import { setTimeout as sleep } from 'node:timers/promises';
import { labelOf } from '../compare.ts';
import { cpuSecondsOf } from '../process-usage.ts';
import type { Measured, Row, Scenario, Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import type { System } from '../systems/system.ts';
import { longLeases } from './fleet.ts';
import { restartInstances, restarts } from './restart.ts';

const idleMs = 10_000;

export const versionsScenario: Scenario = {
  name: 'versions',
  title: 'Restarts and idle members: this version, the one of --previous, and etcd',
  quick: false,
  async run(stage): Promise<Measured> {
    const rows: Row[] = [];
    for (const system of await startAll(stage, restartInstances)) {
      await stage.onlyRuns(system);
      rows.push(await restarts(stage, system), await idle(system));
    }
    return {
      method: `Restarts and idle members have ${restartInstances} instances.`,
      columns: [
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

async function idle(system: System): Promise<Row> {
  // After a start, members take snapshots, collect garbage and compile.
  await sleep(idleMs);
  const pids = system.pids();
  const before = cpuSecondsOf(pids);
  await sleep(idleMs);
  const idleCpu = (100 * (cpuSecondsOf(pids) - before)) / (idleMs / 1_000) / pids.length;
  return { case: 'no requests', system: labelOf(system), operation: '', values: { idleCpu } };
}
