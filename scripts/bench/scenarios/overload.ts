import { inTurns, labelOf, type Round, rowOf } from '../compare.ts';
import { startFleets } from '../fleets.ts';
import type { PacedFlow } from '../load/load.ts';
import { probed } from '../probe.ts';
import { cpuSecondsOf } from '../process-usage.ts';
import { digits } from '../report/table.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { renewAll } from '../seed.ts';
import type { System } from '../systems/system.ts';
import { heartbeatGrpc, heartbeatRest, heartbeatStream } from '../workloads.ts';
import { restart } from './restart.ts';

const allProtocols = ['REST', 'gRPC', 'gRPC stream'] as const;
type Protocol = (typeof allProtocols)[number];

const restConnections = 1_500;
const grpcConnections = 102;
const streams = 1_000;
/** The first step offers about half of what two cores answer. */
const firstRates: Readonly<Record<Protocol, number>> = { REST: 8_000, gRPC: 8_000, 'gRPC stream': 32_000 };

type Step = Round & Readonly<Record<'offered' | 'answered', number>>;

export const overloadScenario = (count = 30_000, protocols: readonly Protocol[] = allProtocols): Scenario => ({
  name: 'overload',
  title: 'Answered heartbeats against offered heartbeats',
  async run(stage) {
    const { manifests } = await startFleets(stage, count, [{}], []);
    const rows: Row[] = [];
    for (const protocol of protocols) {
      for (const restarts of [false, true]) {
        const curves = await inTurns(stage, manifests, (system) => curveOf(stage, system, protocol, count, restarts));
        const name = restarts ? 'after a restart' : 'running';
        for (const { system, rounds } of curves) {
          rows.push(...rounds.flat().map((step) => rowOf(name, system, protocol, [step])));
        }
      }
    }
    return {
      method: `Heartbeats of ${digits(count)} instances arrive at random times, whether or not earlier ones have a response. Their rate doubles in each step, until it is at least twice the peak of the answered rate. Each row is one step, and counts only the successes that arrive during the step. In the case "after a restart", all members restart before each step. gRPC uses ${grpcConnections} connections with single calls or with ${digits(streams)} streams. REST uses ${digits(restConnections)} connections, on which a heartbeat waits for the previous response. If fewer heartbeats were sent than offered, the connections were full or the generator was too slow. The CPU time is that of all members, until the last response.`,
      columns: [
        { key: 'offered', title: 'offered', unit: '1/s' },
        { key: 'sent', title: 'sent', unit: '1/s' },
        { key: 'answered', title: 'answered', unit: '1/s' },
        { key: 'toPeak', title: 'ratio to the peak' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'failed', title: 'failed' },
        { key: 'unanswered', title: 'unanswered' },
        { key: 'cpuMicros', title: 'CPU per op', unit: 'µs' },
        { key: 'lateMs', title: 'generator late, p99', unit: 'ms' },
      ],
      rows,
    };
  },
});

/** Raises the offered rate until it is at least twice the highest answered rate. */
export async function climb(firstPerSecond: number, measureAt: (perSecond: number) => Promise<Step>): Promise<Step[]> {
  const steps: Step[] = [];
  let peak = 0;
  // The margin saves another step if the peak still grows a little.
  for (let offered = firstPerSecond; ; offered = Math.min(2 * offered, 2.3 * peak)) {
    const step = await measureAt(offered);
    steps.push(step);
    peak = Math.max(peak, step.answered);
    if (offered >= 2 * peak) break;
  }
  // A single step would be its own peak, although a lower load may get more responses.
  if (steps.length === 1) steps.unshift(await measureAt(firstPerSecond / 2));
  peak = Math.max(...steps.map(({ answered }) => answered));
  return steps.map((step) => ({ ...step, toPeak: step.answered / peak }));
}

async function curveOf(
  stage: Stage,
  system: System,
  protocol: Protocol,
  count: number,
  restarts: boolean,
): Promise<Step[]> {
  await renewAll(stage, system, count);
  const flow = await flowOf(system, protocol, count);
  // This step does not count, because the members still compile the protocol's code.
  if (!restarts) await measure(stage, system, flow);
  return climb(flow.perSecond, async (perSecond) => {
    if (restarts) await restart(system);
    const step = await measure(stage, system, { ...flow, perSecond });
    stage.say(`  ${labelOf(system)}, ${protocol}: ${digits(step.answered)} of ${digits(perSecond)} a second`);
    return step;
  });
}

async function flowOf(system: System, protocol: Protocol, count: number): Promise<PacedFlow> {
  const flow = {
    name: protocol,
    perSecond: firstRates[protocol],
    streams,
    fromMachines: true,
    numbers: { first: 0, count },
  };
  if (protocol === 'REST') {
    return { ...flow, targets: system.restTargets, connections: restConnections, request: heartbeatRest };
  }
  const targets = system.grpcTargets;
  const unprobed = protocol === 'gRPC' ? heartbeatGrpc : heartbeatStream('one');
  // The size of the timestamp in a single call's response varies.
  const bytes = protocol === 'gRPC' ? 6 : 0;
  const request = await probed(targets[0] ?? '', unprobed, { less: bytes, more: bytes });
  return { ...flow, targets, connections: grpcConnections, request };
}

async function measure(stage: Stage, system: System, flow: PacedFlow): Promise<Step> {
  const { warmUpMs, durationMs } = stage.settings;
  let cpuBefore = 0;
  const { flows, lateMs } = await stage.pacedLoad({ warmUpMs, durationMs, flows: [flow], watches: null }, () => {
    cpuBefore = cpuSecondsOf(system.pids());
  });
  const [result] = flows;
  if (!result) throw new Error(`The generator has no result for ${flow.name}.`);
  return {
    offered: flow.perSecond,
    sent: result.sentPerSecond,
    answered: result.answeredPerSecond,
    p99Ms: result.latencyMs.p99,
    failed: result.failures,
    unanswered: result.unanswered,
    cpuMicros: (1e6 * (cpuSecondsOf(system.pids()) - cpuBefore)) / result.operations,
    lateMs: lateMs.p99,
  };
}
