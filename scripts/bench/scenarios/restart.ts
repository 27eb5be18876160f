import { calmMethod, untilCalm } from '../calm.ts';
import { inTurns, labelOf, ratiosOf, rowOf, withFurtherRatios } from '../compare.ts';
import { startFleets } from '../fleets.ts';
import { firstAnswer } from '../load/first-answer.ts';
import { resumeWatches } from '../load/resumed-watches.ts';
import { probed } from '../probe.ts';
import { cpuSecondsOf } from '../process-usage.ts';
import { servicesCount } from '../records.ts';
import { digits } from '../report/table.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { renewAll, seed } from '../seed.ts';
import type { System } from '../systems/system.ts';
import { getGrpc, rangeEtcd } from '../workloads.ts';

const timeoutMs = 120_000;
const watches = 300;
/** The service that is asked for has a hundred instances, whose status and times may change. */
const usualTolerance = { less: 4_096, more: 4_096 };

type Restart = Readonly<Record<'firstAnswerMs' | 'allAnswerMs' | 'cpuSeconds', number>>;

/** What each system does between its registrations and its restart. */
interface Work {
  readonly method: string;
  run(stage: Stage, system: System): Promise<void>;
}

export const restartScenario = (count = 100_000, work?: Work): Scenario => ({
  name: 'restart',
  title: `Restart of all members with ${digits(count)} instances`,
  async run(stage) {
    const { manifests, etcds } = await startFleets(stage, 0);
    const all = await inTurns(stage, [...manifests, ...etcds], async (system, round) => {
      // The instances register only now, so that no system is stopped between its registrations and its restart.
      if (round === 0) await seed(stage, system, count);
      await renewAll(stage, system, count);
      await work?.run(stage, system);
      const measured = await restartAndResume(stage, system, count);
      // A rest after an earlier round would hide what that round leaves to the next start.
      const isLast = round === stage.settings.rounds - 1 && system.name === 'manifest';
      return { ...measured, calm: isLast ? await recover(stage, system, count, measured.respondedMs) : null };
    });
    const restarts = all.map(({ system, rounds }) => ({
      system,
      title: labelOf(system),
      rounds: rounds.map(({ restarted }) => restarted),
    }));
    const rows = [
      ...restarts.map(({ system, rounds }): Row => {
        const row = rowOf('all members killed', system, system.name === 'manifest' ? 'lookup' : 'range', rounds);
        const ratios = ratiosOf(rounds, restarts.slice(manifests.length), 'firstAnswerMs');
        return { ...row, values: { ...row.values, ...ratios } };
      }),
      ...all.map(({ system, rounds }) => {
        const resumed = rounds.map((round) => round.resumed);
        return rowOf(`${watches} watches resume`, system, 'watch', resumed, ['broken', 'compacted']);
      }),
      ...all.flatMap(({ system, rounds }) => {
        const calm = rounds.at(-1)?.calm;
        return calm ? [rowOf('until calm, last round', system, 'heartbeat', [calm])] : [];
      }),
    ];
    return {
      method: `${digits(count)} instances register and send one heartbeat.${work ? ` ${work.method}` : ''} Then all three members get SIGKILL and start together. In etcd, each instance has a key and a lease. The restart ends with a linearizable read, so a lower ratio is better. When all members respond, ${watches} watches of different services resume at the last revision before the restart. A watch of Manifest is done when it has learnt that each instance of its service has become unknown. It asks for groups, as the caches of the clients do. A watch of etcd has no events, and is done when etcd confirms it. The CPU time is that of all three members. In the last round, each instance then sends a heartbeat, and the members finish the work that they have postponed. ${calmMethod}`,
      columns: withFurtherRatios(rows, [
        { key: 'firstAnswerMs', title: 'first response', unit: 'ms' },
        { key: 'ratio', title: 'ratio' },
        { key: 'spread', title: 'spread' },
        { key: 'allAnswerMs', title: 'all members', unit: 'ms' },
        { key: 'watchesMs', title: 'all watches', unit: 'ms' },
        { key: 'cpuSeconds', title: 'CPU', unit: 's' },
        { key: 'cpuSinceStart', title: 'CPU since the start', unit: 's' },
        { key: 'broken', title: 'broken watches' },
        { key: 'compacted', title: 'watches that got the whole state' },
      ]),
      rows,
    };
  },
});

async function restartAndResume(stage: Stage, system: System, count: number) {
  const afterRevision = await system.revision();
  const restarted = await restart(system);
  const beganMs = performance.now();
  const eventsOfEach = count / servicesCount;
  const problems = await resumeWatches(system, { watches, afterRevision, eventsOfEach, timeoutMs }, stage.signal);
  const cpuSinceStart = cpuSecondsOf(system.pids());
  const cpuSeconds = cpuSinceStart - restarted.cpuSeconds;
  stage.say(
    `  ${labelOf(system)}: ${digits(restarted.cpuSeconds)} s CPU to restart, ${digits(cpuSeconds)} s to resume`,
  );
  const resumed = { watchesMs: performance.now() - beganMs, cpuSeconds, cpuSinceStart, ...problems };
  return { restarted, resumed, respondedMs: beganMs };
}

/** Makes all instances `up` again, and waits until the cluster is calm. */
async function recover(stage: Stage, system: System, count: number, respondedMs: number) {
  const before = cpuSecondsOf(system.pids());
  await renewAll(stage, system, count);
  await untilCalm(system, respondedMs, stage.signal);
  const cpuSinceStart = cpuSecondsOf(system.pids());
  return { cpuSeconds: cpuSinceStart - before, cpuSinceStart };
}

/** Kills all members, starts them, and waits until each responds to a linearizable read. */
export async function restart(system: System, tolerance = usualTolerance): Promise<Restart> {
  const unprobed = system.name === 'manifest' ? getGrpc('linearizable') : rangeEtcd(false);
  const request = await probed(system.grpcTargets[0] ?? '', unprobed, tolerance);
  const members = system.grpcTargets.map((_, i) => i);
  await Promise.all(members.map((i) => system.killMember(i)));
  const startedMs = performance.now();
  for (const i of members) system.startMember(i);
  const answers = system.grpcTargets.map((target) => firstAnswer(target, request, timeoutMs));
  const first = await Promise.any(answers);
  const all = await Promise.all(answers);
  return {
    firstAnswerMs: first - startedMs,
    allAnswerMs: Math.max(...all) - startedMs,
    cpuSeconds: cpuSecondsOf(system.pids()),
  };
}
