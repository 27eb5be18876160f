import { setTimeout as sleep } from 'node:timers/promises';
import { Client, credentials } from '@grpc/grpc-js';
import { labelOf } from '../compare.ts';
import { startFleets } from '../fleets.ts';
import { latencyOf, median } from '../percentiles.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { lockClients, type TakeLock } from '../systems/lock-clients.ts';
import type { System } from '../systems/system.ts';

/**
 * The next client has this long to join the queue and to begin its wait. etcd activates a new watch only every 100 ms, so a
 * shorter time would measure that delay and not the handover.
 */
const settleMs = 120;

/** Before its first round, a system hands several locks over without that pause, so that Node.js compiles the code. */
const warmUpLocks = 10;
const warmUpHandoversPerLock = 270;

type Round = Record<'p50Ms' | 'p99Ms' | 'handovers', number>;

export const handoverScenario: Scenario = {
  name: 'handover',
  title: 'Time from the release of a lock to the next holder',
  async run(stage) {
    const { manifests, etcds } = await startFleets(stage, 0);
    const systems = [...manifests, ...etcds];
    const rounds = new Map<System, Round[]>(systems.map((system) => [system, []]));
    for (let round = 0; round < stage.settings.rounds; round++) {
      for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
        await stage.onlyRuns(system);
        const result = await measure(stage, system, round === 0);
        rounds.get(system)?.push(result);
        stage.say(`  ${labelOf(system)}: median ${result.p50Ms.toFixed(2)} ms of ${result.handovers} handovers`);
      }
    }
    return {
      method: `One client holds a lock, and another one has waited for it for ${settleMs} ms. The time runs from when the holder sends its release until the next client learns that it holds the lock. Both clients use gRPC, and all pairs of members take turns. In etcd, the clients use its lock service, with leases that were granted before.`,
      columns: [
        { key: 'p50Ms', title: 'median', unit: 'ms' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'handovers', title: 'handovers a round' },
      ],
      rows: [...rounds].map(([system, results]) => rowOf(system, results)),
    };
  },
};

function rowOf(system: System, rounds: readonly Round[]): Row {
  const medianOf = (key: keyof Round) => median(rounds.map((round) => round[key]));
  return {
    case: 'one waiting client',
    system: labelOf(system),
    operation: system.name === 'manifest' ? 'release' : 'unlock',
    values: { p50Ms: medianOf('p50Ms'), p99Ms: medianOf('p99Ms'), handovers: medianOf('handovers') },
    rounds,
  };
}

async function measure({ settings, signal }: Stage, system: System, isFirstRound: boolean): Promise<Round> {
  const connections = system.grpcTargets.map((target) => new Client(target, credentials.createInsecure()));
  try {
    // Each side has a client at every member. In etcd, two clients with the same lease would both hold the lock.
    const side = () => Promise.all(connections.map(lockClients[system.name]));
    const sides = [await side(), await side()] as const;
    const pairs = sides[0].flatMap((holder) => sides[1].map((next) => [holder, next] as const));
    const repeat = async (name: string, pauseMs: number, goesOn: (handovers: number) => boolean) => {
      const times: number[] = [];
      while (goesOn(times.length)) {
        signal.throwIfAborted();
        for (const [holder, next] of pairs) times.push(await handOver(name, holder, next, pauseMs));
      }
      return times;
    };
    const during = (ms: number) => {
      const untilMs = performance.now() + ms;
      return () => performance.now() < untilMs;
    };
    if (isFirstRound) {
      const isCold = (handovers: number) => handovers < warmUpHandoversPerLock;
      await Promise.all(Array.from({ length: warmUpLocks }, (_, i) => repeat(`warm-up-${i}`, 0, isCold)));
    }
    await repeat('bench', settleMs, during(settings.warmUpMs));
    const times = await repeat('bench', settleMs, during(settings.durationMs));
    const { p50, p99 } = latencyOf(Float64Array.from(times));
    return { p50Ms: p50, p99Ms: p99, handovers: times.length };
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** @throws Error if the next client gets the lock before the release */
async function handOver(name: string, holder: TakeLock, next: TakeLock, pauseMs: number): Promise<number> {
  const release = await holder(name);
  const releaseLater = async () => {
    await sleep(pauseMs);
    const sentMs = performance.now();
    await release();
    return sentMs;
  };
  const [releasedMs, grant] = await Promise.all([
    releaseLater(),
    next(name).then((releaseAgain) => ({ releaseAgain, atMs: performance.now() })),
  ]);
  if (grant.atMs < releasedMs) throw new Error('Two clients held the lock at the same time.');
  await grant.releaseAgain();
  return grant.atMs - releasedMs;
}
