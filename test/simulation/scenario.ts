import type { MemberSettings, WatchLimits } from '../../src/member/context/settings.ts';
import type { NetworkSettings } from './network.ts';
import { SimulatedRandom } from './random.ts';

/** Kinds of fault in every world. To add one here would change what each seed shows. */
const firstFaultKinds = [
  'loss',
  'slow-links',
  'duplicates',
  'partition',
  'one-way-cut',
  'partial-partition',
  'isolated-leader',
  'flapping-link',
  'broken-connections',
  'crash',
  'crash-in-a-step',
  'crash-all',
  'pause',
  'pause-all',
  'pause-behind-cut',
  'stop',
  'slow-disk',
  'hanging-disk',
  'failing-disk',
  'full-disk',
  'flipped-bit',
  'emptied-directory',
  'wall-clock-jump',
] as const;

/** Kinds that were added later: in worlds from seed `laterClientsFrom` on. Add new ones at the end. */
const laterFaultKinds = ['forged-commands', 'stranger', 'restored-directory', 'false-claim'] as const;

/** Everything that can be done to a cluster. */
export const faultKinds = [...firstFaultKinds, ...laterFaultKinds];

export type FaultKind = (typeof faultKinds)[number];

const usual: readonly FaultKind[] = ['crash', 'partition', 'pause'];

/** What a run leaves out of what its seed says: for shrinking, and for experiments. */
export interface Overrides {
  readonly world?: WorldKind;
  readonly without?: readonly FaultKind[];
  readonly clients?: number;
  /** The phase with faults lasts this long. */
  readonly durationMs?: number;
  readonly duplicatesEverything?: boolean;
  /** After a crash of all members, only one member runs for this long. */
  readonly aloneMs?: number;
  /** The numbers of the promises that the world `fleet` judges. */
  readonly promises?: readonly number[];
}

/** One seed's world: how many, how fast, how much goes wrong. */
export interface Scenario {
  readonly worlds: readonly WorldKind[];
  readonly ids: readonly string[];
  readonly settings: Omit<MemberSettings, 'nodeId' | 'initialVoters'>;
  readonly network: NetworkSettings;
  /** Speed of each machine's clock, in its milliseconds for one of the world's. */
  readonly rates: Readonly<Record<string, number>>;
  readonly maxRate: number;
  readonly minRate: number;
  /** What a turn of a member's event loop takes. */
  readonly turnMs: number;
  /** Mean lateness of a timer. */
  readonly latenessMs: number;
  readonly faults: readonly FaultKind[];
  /** Mean time between two faults. */
  readonly faultEveryMs: number;
  /** Mean length of a fault that lasts. */
  readonly faultForMs: number;
  readonly durationMs: number;
  readonly aloneMs: number | undefined;
  readonly promises: Overrides['promises'];
  readonly services: number;
  readonly rivals: number;
  readonly readers: number;
  readonly watchers: number;
  /** Clients with held queries. */
  readonly holders: number;
  /** Clients that report for several instances at once. */
  readonly fleets: number;
  readonly watchLimits: WatchLimits;
  /** Mean length of a watch before its connection breaks. */
  readonly watchForMs: number;
  /** Mean time that a client thinks between two calls. */
  readonly thinkMs: number;
  readonly callTimeoutMs: number;
  readonly lostAnswers: number;
  readonly hasSlowSnapshots: boolean;
}

/**
 * Kinds of clients that joined later, and quotas, are in worlds from this seed on: a world below stays what it was when somebody
 * wrote down what its seed shows.
 */
export const laterClientsFrom = 100_000;

/** More instances than any world has. */
export const unlimited = 1_000_000;

/** In worlds from this seed on, machines are replaced first. */
export const membershipFrom = 300_000;

/** In worlds from this seed on, members of different releases run together first. */
export const levelsFrom = 400_000;

/** From this seed on, backups are restored first in worlds with even seeds, instead of members of different releases. */
export const restoringFrom = 500_000;

/** In worlds with these seeds, followers have to catch up by a snapshot that takes long to send. */
export const slowSnapshots = { from: 200_000, before: 300_000 } as const;

/** From this seed on, each seed has one kind of world, and the kinds take turns. */
export const oneWorldFrom = 10_000_000;

/** `catch-up` is `faults` with slow snapshots. Each other kind has a file `KIND-run.ts`. */
export const worldKinds = [
  'founding',
  'membership',
  'levels',
  'restoring',
  'old-copy',
  'hanging-disk',
  'slow-link',
  'healing',
  'faults',
  'catch-up',
  'overload',
  'tokens',
  'checks',
  'locks',
  'sources',
  'regions',
  'agents',
  'fleet',
  'drains',
  'slow-disk',
  'readiness',
  'mass-restart',
] as const;

export type WorldKind = (typeof worldKinds)[number];

/** These kinds run after another kind in its turn, because a new turn would change what each seed shows. */
const followers: Partial<Record<WorldKind, readonly WorldKind[]>> = {
  levels: ['tokens', 'checks', 'regions'],
  'old-copy': ['agents'],
  'hanging-disk': ['locks', 'readiness'],
  'slow-link': ['sources'],
  healing: ['drains'],
  founding: ['slow-disk'],
  restoring: ['mass-restart'],
};

/** Worlds with faults have the most checks, so they get more turns. `fleet` runs only when it is named. */
export const turns: readonly WorldKind[] = [
  ...worldKinds.filter((kind) => kind !== 'fleet' && !Object.values(followers).flat().includes(kind)),
  'faults',
  'faults',
  'faults',
];

/** They run one after another, with different clusters. */
function worldsOf(seed: number): readonly WorldKind[] {
  if (seed >= oneWorldFrom) {
    const kind = turns[(seed - oneWorldFrom) % turns.length] as WorldKind;
    return [kind, ...(followers[kind] ?? [])];
  }
  const worlds: WorldKind[] = ['founding'];
  if (seed >= membershipFrom) worlds.push('membership');
  if (seed >= levelsFrom) worlds.push(seed >= restoringFrom && seed % 2 === 0 ? 'restoring' : 'levels');
  return [...worlds, seed >= slowSnapshots.from && seed < slowSnapshots.before ? 'catch-up' : 'faults'];
}

/** Long ticks make it cheap for a world to wait for seconds. An election timeout is one second. */
export function withLongTicks(scenario: Scenario): Scenario {
  return {
    ...scenario,
    settings: { ...scenario.settings, tickMs: 100, raftHeartbeatMs: 200, electionTimeoutMs: 1_000 },
  };
}

/** Where clocks differ too much for the timings, followers start elections although their leader is well. */
export function hasSteadyLeaders({ settings, minRate, maxRate }: Scenario): boolean {
  const { electionTimeoutMs, raftHeartbeatMs, tickMs } = settings;
  return (raftHeartbeatMs + tickMs) / minRate + 5 <= electionTimeoutMs / maxRate;
}

export function scenarioOf(seed: number, overrides: Overrides = {}): Scenario {
  const random = new SimulatedRandom(`scenario ${seed}`);
  const later = new SimulatedRandom(`later clients ${seed}`);
  const quotas = new SimulatedRandom(`quotas ${seed}`);
  const count = random.pick([3, 3, 3, 3, 5, 5, 5, 7]);
  const ids = ['a', 'b', 'c', 'd', 'e', 'f', 'g'].slice(0, count);
  const tickMs = random.pick([10, 10, 25, 50]);
  const electionTicks = random.pick([5, 8, 10]);
  const electionTimeoutMs = tickMs * electionTicks;
  const spread = random.pick([0, 0.002, 0.05, 0.3]);
  const rates = Object.fromEntries(ids.map((id) => [id, 1 + random.between(-spread, spread)]));
  // Each seed leaves some kinds of fault out, so that those that are left get further (swarm testing).
  const share = random.between(0.15, 0.7);
  const chosen = firstFaultKinds.filter(() => random.chance(share));
  // Some kinds can be done only now and then; a run in which nothing went wrong would show nothing.
  const faults: readonly FaultKind[] =
    chosen.length > 2 ? chosen : firstFaultKinds.filter((kind) => chosen.includes(kind) || usual.includes(kind));
  const laterFaults = new SimulatedRandom(`later faults ${seed}`);
  const addedFaults = seed < laterClientsFrom ? [] : laterFaultKinds.filter(() => laterFaults.chance(0.5));
  const allFaults = [...faults, ...addedFaults].filter((kind) => !overrides.without?.includes(kind));
  const worlds = overrides.world ? [overrides.world] : worldsOf(seed);
  const hasSlowSnapshots = worlds.includes('catch-up');
  const historyEvents = random.pick([3, 30, 50_000]);
  // Unused. Without this draw, each seed would be another scenario.
  random.pick([0, 1, 2]);
  const watchLimits = { historyEvents, historyBytes: 1e9, queuedEvents: random.pick([2, 20, 1_000]) };
  // In proportion to everything else, but longer than what one late tick may count for.
  const unhealthyAfterSeconds = Math.max(300, electionTimeoutMs * random.pick([2, 4, 8])) / 1_000;
  return {
    worlds,
    ids,
    settings: {
      clusterId: 'simulated',
      tickMs,
      electionTimeoutMs,
      raftHeartbeatMs: tickMs * random.pick([1, 2, 2, 3]),
      snapshotEveryEntries: hasSlowSnapshots ? 20 : random.pick([5, 20, 20, 60, 1_000]),
      snapshotChunkBytes: hasSlowSnapshots ? 2_000 : undefined,
      snapshotEveryBytes: 1e9,
      keepEntries: hasSlowSnapshots ? 1 : random.pick([0, 1, 5, 20]),
      ttlPolicy: {
        heartbeatIntervalSeconds: unhealthyAfterSeconds / 4,
        unhealthyAfterSeconds,
        removeAfterSeconds: unhealthyAfterSeconds * 2,
        minimumSeconds: 0.01,
        maximumSeconds: 86_400,
      },
      validateDependencies: false,
      requestTimeoutMs: random.pick([1_000, 3_000, 5_000]),
      leaderWaitMs: random.pick([300, 1_500, 3_000]),
      // The age of the data on a disk is measured with the wall clock, so a jump of that clock would falsify it.
      maxDiskAgeMs: allFaults.includes('wall-clock-jump') ? 0 : 86_400_000,
      watchLimits,
      maxPendingWrites: random.pick([3, 20, 1_000]),
      heapLimitBytes: 2 ** 32,
      maxInstances: seed < laterClientsFrom || hasSlowSnapshots ? unlimited : quotas.pick([4, 8, unlimited]),
      maxStateBytes: null,
      joins: false,
      peerAddress: '',
      version: '0.0.0',
      restAddress: '',
      grpcAddress: '',
    },
    network: {
      reorders: random.chance(0.5),
      duplicatesEverything: overrides.duplicatesEverything ?? false,
    },
    rates,
    maxRate: 1 + spread,
    minRate: 1 - spread,
    turnMs: random.pick([0.02, 0.2, 1]),
    latenessMs: random.pick([0.1, 1, tickMs / 4]),
    faults: allFaults,
    faultEveryMs: electionTimeoutMs * random.pick([0.3, 1, 3]),
    faultForMs: electionTimeoutMs * random.pick([0.5, 2, 5]),
    durationMs: overrides.durationMs ?? electionTimeoutMs * random.pick([20, 40, 80]),
    aloneMs: overrides.aloneMs,
    promises: overrides.promises,
    services: Math.min(overrides.clients ?? 99, 1 + random.integer(4)),
    rivals: Math.min(overrides.clients ?? 99, random.integer(4)),
    readers: Math.min(overrides.clients ?? 99, 1 + random.integer(4)),
    watchers: Math.min(overrides.clients ?? 99, random.integer(4)),
    holders: Math.min(overrides.clients ?? 99, seed < laterClientsFrom ? 0 : later.integer(3)),
    fleets: Math.min(overrides.clients ?? 99, seed < laterClientsFrom ? 0 : later.integer(3)),
    watchLimits,
    watchForMs: electionTimeoutMs * random.pick([2, 10, 50]),
    thinkMs: electionTimeoutMs * random.pick([0.05, 0.1, 0.3]),
    // Whoever waits in vain for longer than a run lasts shows nothing in it.
    callTimeoutMs: electionTimeoutMs * random.pick([3, 8, 20]),
    lostAnswers: random.pick([0, 0, 0.02, 0.2]),
    hasSlowSnapshots,
  };
}
