import { setTimeout as sleep } from 'node:timers/promises';
import { call } from '../../../test/harness/rest.ts';
import { latencyOf, median } from '../percentiles.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import { XdsStream } from '../systems/xds-stream.ts';

const service = 'billing';
const instances = 100;
const streamCount = 1_000;
const opensAtOnce = 50;
const warmUpChanges = 5;

/** The members process the acknowledgements of one change during this pause. */
const pauseMs = 200;
const timeoutMs = 30_000;

const encodingsMetric = 'manifest_xds_encodings_total';

/** Each number has its own IP address, and no address is a part of another. Nothing connects to these addresses. */
const hostOf = (n: number): string => `10.1.${100 + (Math.floor(n / 100) % 100)}.${100 + (n % 100)}`;

export const xdsScenario: Scenario = {
  name: 'xds',
  title: 'Time until a change has reached 1,000 xDS streams',
  async run(stage) {
    const system = await stage.startManifest();
    for (let i = 0; i < instances; i++) await register(system, i, hostOf(i));
    let changes = instances;
    const nextHost = () => hostOf(changes++);
    const follower = ((await system.leader()) + 1) % system.grpcTargets.length;
    return {
      method: `A service has ${instances} instances, and 1,000 xDS streams follow it, each on its own connection. One instance registers with a new address. The time runs from when that request is sent until the last stream has received the new address. One process reads and acknowledges all streams, on the same machine as the members. The encodings are those of all members together, for one change.`,
      columns: [
        { key: 'p50Ms', title: 'median', unit: 'ms' },
        { key: 'worstMs', title: 'slowest change', unit: 'ms' },
        { key: 'encodings', title: 'encodings a change' },
        { key: 'changes', title: 'changes' },
      ],
      rows: [
        await measure(stage, system, 'at one follower', [follower], nextHost),
        await measure(stage, system, 'at all members', [...system.grpcTargets.keys()], nextHost),
      ],
    };
  },
};

async function register({ cluster }: ManifestSystem, instance: number, host: string): Promise<void> {
  const interfaces = { gRPC: `${host}:9000` };
  const body = { name: service, id: `i-${instance}`, version: '1.0.0', interfaces, permanent: true };
  const { status } = await call(cluster.url(0), 'POST', '/v1/services', body);
  if (status >= 300) throw new Error(`A registration got the status ${status}.`);
}

async function encodingsOf(system: ManifestSystem): Promise<number> {
  const texts = await Promise.all(system.grpcTargets.map((_, member) => system.metrics(member)));
  const samples = texts.flatMap((text) => samplesOf(text, encodingsMetric));
  if (samples.length === 0) throw new Error(`The members do not report ${encodingsMetric}.`);
  return sumOf(samples);
}

/** Returns the time at which the last of the streams has received the host. */
async function allReceive(streams: readonly XdsStream[], host: string): Promise<number> {
  const late = sleep(timeoutMs, null, { ref: false }).then(() => {
    throw new Error(`An xDS stream did not receive ${host} within ${timeoutMs / 1_000} s.`);
  });
  return Math.max(...(await Promise.race([Promise.all(streams.map((stream) => stream.receives(host))), late])));
}

async function measure(
  stage: Stage,
  system: ManifestSystem,
  name: string,
  members: readonly number[],
  nextHost: () => string,
): Promise<Row> {
  const { settings, signal } = stage;
  const streams: XdsStream[] = [];
  const change = async (): Promise<number> => {
    signal.throwIfAborted();
    const host = nextHost();
    const received = allReceive(streams, host);
    const sentMs = performance.now();
    const [receivedMs] = await Promise.all([received, register(system, 0, host)]);
    await sleep(pauseMs);
    return receivedMs - sentMs;
  };
  try {
    while (streams.length < streamCount) {
      const opened = Array.from({ length: opensAtOnce }, (_, i) => {
        const n = streams.length + i;
        return new XdsStream(system.grpcTargets[members[n % members.length] ?? 0] ?? '', `client-${n}`, service);
      });
      streams.push(...opened);
      await allReceive(opened, hostOf(1));
    }
    for (let i = 0; i < warmUpChanges; i++) await change();
    const encodingsBefore = await encodingsOf(system);
    const rounds: Record<'p50Ms' | 'worstMs' | 'changes', number>[] = [];
    for (let round = 0; round < settings.rounds; round++) {
      const times: number[] = [];
      const untilMs = performance.now() + settings.durationMs;
      while (performance.now() < untilMs) times.push(await change());
      const { p50, worst } = latencyOf(Float64Array.from(times));
      rounds.push({ p50Ms: p50, worstMs: worst, changes: times.length });
      stage.say(`  ${name}: median ${p50.toFixed(1)} ms of ${times.length} changes`);
    }
    const changes = rounds.reduce((sum, round) => sum + round.changes, 0);
    const values = {
      p50Ms: median(rounds.map(({ p50Ms }) => p50Ms)),
      worstMs: Math.max(...rounds.map(({ worstMs }) => worstMs)),
      encodings: ((await encodingsOf(system)) - encodingsBefore) / changes,
      changes,
    };
    return { case: `1,000 streams ${name}`, system: system.name, operation: 'register', values, rounds };
  } finally {
    for (const stream of streams) stream.close();
  }
}
