import { labelOf } from '../compare.ts';
import { firstAnswer } from '../load/first-answer.ts';
import { median } from '../percentiles.ts';
import { probed } from '../probe.ts';
import { residentBytesOf } from '../process-usage.ts';
import type { Measured, Row, Scenario, Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import type { System } from '../systems/system.ts';
import { getGrpc, rangeEtcd } from '../workloads.ts';
import { longLeases } from './fleet.ts';

export const restartInstances = 100_000;

const counts = { full: restartInstances, quick: 10_000 };
const timeoutMs = 120_000;
/** The service that is asked for has a hundred instances, whose status and times may change. */
const tolerance = { less: 4_096, more: 4_096 };

export const restartScenario: Scenario = {
  name: 'restart',
  title: `Restart of all members with ${counts.full.toLocaleString('en-US')} instances`,
  quick: false,
  async run(stage): Promise<Measured> {
    const instances = stage.settings.quick ? counts.quick : counts.full;
    const rows: Row[] = [];
    const manifest = await stage.startManifest({ env: longLeases });
    const etcd = await stage.startEtcd();
    for (const system of etcd ? [manifest, etcd] : [manifest]) {
      await stage.onlyRuns(system);
      await seed(stage, system, instances);
      const residentMib = Math.max(...system.pids().map(residentBytesOf)) / 2 ** 20;
      const row = await restarts(stage, system);
      rows.push({ ...row, values: { ...row.values, residentMib } });
    }
    return {
      method: `With ${instances.toLocaleString('en-US')} instances, all three members get SIGKILL and start together, ${stage.settings.rounds} times. The time ends with a linearizable read. Memory is the resident size of the largest member after all instances have registered.`,
      columns: [
        { key: 'firstAnswerMs', title: 'first response, median', unit: 'ms' },
        { key: 'worstFirstAnswerMs', title: 'worst', unit: 'ms' },
        { key: 'allAnswerMs', title: 'all members, median', unit: 'ms' },
        { key: 'residentMib', title: 'memory', unit: 'MiB' },
      ],
      rows,
    };
  },
};

export async function restarts(stage: Stage, system: System): Promise<Row> {
  const rounds: { readonly firstAnswerMs: number; readonly allAnswerMs: number }[] = [];
  for (let round = 0; round < stage.settings.rounds; round++) {
    stage.signal.throwIfAborted();
    const found = await restart(system);
    stage.say(
      `  ${labelOf(system)}: first answer ${found.firstAnswerMs.toFixed(0)} ms, all ${found.allAnswerMs.toFixed(0)} ms`,
    );
    rounds.push(found);
  }
  return {
    case: 'all members killed',
    system: labelOf(system),
    operation: system.name === 'manifest' ? 'get, gRPC' : 'range',
    values: {
      firstAnswerMs: median(rounds.map(({ firstAnswerMs }) => firstAnswerMs)),
      worstFirstAnswerMs: Math.max(...rounds.map(({ firstAnswerMs }) => firstAnswerMs)),
      allAnswerMs: median(rounds.map(({ allAnswerMs }) => allAnswerMs)),
    },
    rounds,
  };
}

/** Kills all members, starts them, and waits until each responds to a linearizable read. */
export async function restart(system: System): Promise<{ firstAnswerMs: number; allAnswerMs: number }> {
  const unprobed = system.name === 'manifest' ? getGrpc('linearizable') : rangeEtcd(false);
  const request = await probed(system.grpcTargets[0] ?? '', unprobed, tolerance);
  const members = system.grpcTargets.map((_, i) => i);
  await Promise.all(members.map((i) => system.killMember(i)));
  const startedMs = performance.now();
  for (const i of members) system.startMember(i);
  const answers = system.grpcTargets.map((target) => firstAnswer(target, request, timeoutMs));
  const first = await Promise.any(answers);
  const all = await Promise.all(answers);
  return { firstAnswerMs: first - startedMs, allAnswerMs: Math.max(...all) - startedMs };
}
