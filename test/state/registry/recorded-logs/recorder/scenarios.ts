/** Each scenario becomes one recording. A release adds one for its level, and a changed rule adds one if no log reaches it. */

import { firstLevel } from '../../../../../src/shared/replicated/feature-levels.ts';
import { decodeCommand } from '../../../../../src/state/registry/commands.ts';
import type { RegistryLimits } from '../../../../../src/state/registry/memories.ts';
import { SeededRandom } from '../../../../consensus/transport/random-messages.ts';
import { registration } from '../../../../harness/machine-driver.ts';
import { commitOfLevel } from '../../../../harness/released-programs.ts';
import { HostRegistrations, hosts } from '../../../../process/releases/same-results/host-registrations.ts';
import { leaveLargeRemains } from '../../../../process/releases/same-results/large-remains.ts';
import { RandomCluster, smallLimits } from '../../../../process/releases/same-results/random-cluster.ts';
import { RestartLog } from '../../restart-log.ts';
import { playIncidents } from './incidents.ts';
import { playProcesses, playUncountedProcess } from './processes.ts';
import type { Recorder } from './recorder.ts';
import { playSessions } from './sessions.ts';

interface Scenario {
  /** The released build that computes the digests. */
  readonly commit: string;
  /** The feature level at which the log begins. */
  readonly level: number;
  readonly limits?: RegistryLimits;
  readonly play: (recorder: Recorder) => void;
}

/** Returns the commit and the level of the first release that has a feature level. */
function findRelease(level: number): { readonly commit: string; readonly lastLevel: number } {
  const [lastLevel, commit] = Object.entries(commitOfLevel).find(([each]) => Number(each) >= level) ?? [];
  if (!commit) throw new Error(`No release has the level ${level}. Add it to test/harness/released-programs.ts.`);
  return { commit, lastLevel: Number(lastLevel) };
}

/** Founds a cluster at `level`, and lets the first release with `lastLevel` apply the commands that `play` sends. */
function directed(level: number, play: Scenario['play'], lastLevel = level): Scenario {
  return {
    commit: findRelease(lastLevel).commit,
    level,
    play(recorder) {
      recorder.send({ type: 'open-term', term: 1, coldStart: false, featureLevel: level });
      play(recorder);
    },
  };
}

function random(level: number): Scenario {
  const { commit, lastLevel } = findRelease(level);
  return {
    commit,
    level,
    limits: smallLimits,
    play(recorder) {
      const cluster = new RandomCluster(recorder, 100 + level, level, lastLevel);
      // The early levels have few commands.
      cluster.run(level < 8 ? 150 : 1_000);
      cluster.restoreBackup();
      cluster.run(100);
      playRestarts(recorder, level);
    },
  };
}

/** Adds many routine instances with cold starts and large batches of heartbeats. */
function playRestarts(recorder: Recorder, level: number): void {
  const log = new RestartLog(level);
  for (let count = 0; count < 150; count++) {
    const { command } = decodeCommand(log.next(recorder.state));
    if (command.type !== 'raise-level' && recorder.levelOf(command) <= level) recorder.send(command);
  }
}

/** Raises one cluster through all levels. It also gets some commands that are above its level at the time. */
function upgrades(lastLevel: number): Scenario {
  return {
    commit: findRelease(lastLevel).commit,
    level: firstLevel,
    limits: smallLimits,
    play(recorder) {
      const cluster = new RandomCluster(recorder, 1, firstLevel, lastLevel);
      for (let level = firstLevel; level <= lastLevel; level++) {
        cluster.raiseLevel(level);
        cluster.run(150);
      }
    },
  };
}

/** Exceeds the limits in bytes for tombstones and lost locks, which this level does not have yet. */
function playLargeRemains(recorder: Recorder): void {
  for (let round = 0; round < 10; round++) for (const command of leaveLargeRemains(round)) recorder.send(command);
}

/** Stores instances with `prod` in Consul's `Meta`, which the rise to level 14 moves to production. */
function playStoredProduction(recorder: Recorder): void {
  const registrations = new HostRegistrations(new SeededRandom(1));
  for (const host of hosts.flatMap((each) => [each, each, each, each]))
    recorder.send({ type: 'register', registration: registrations.makeConsul(host), validateDependencies: false });
  recorder.send({ type: 'raise-level', featureLevel: 14 });
}

/** An expired instance returns with its drain to an address where a restart holds a drain too, so a holder repeats. */
function playRepeatedHolder(recorder: Recorder): void {
  const start = (id: string, leaseId?: number) => {
    const own = { ...registration('web', id), interfaces: { REST: 'http://192.0.2.1:80' } };
    recorder.send({ type: 'register', registration: own, validateDependencies: false, leaseId });
  };
  const drain = { type: 'set-maintenance', name: 'web', draining: true } as const;
  start('first');
  recorder.send({ ...drain, id: 'first' });
  const { leaseId = 0, lastHeartbeatIndex: heartbeatIndex = 0 } = recorder.state.catalog.find('web', 'first') ?? {};
  recorder.send({ type: 'expire', term: 1, items: [{ leaseId, heartbeatIndex, to: 'removed' }] });
  start('second');
  recorder.send({ ...drain, id: 'second' });
  recorder.send({ ...drain, id: 'second', restart: true, run: { id: 'run', step: 'begin' } });
  start('first', leaseId);
}

/** The incidents happen again after the upgrade, and meet what they have left behind at the earlier level. */
function playIncidentsTo16(recorder: Recorder): void {
  playIncidents(recorder);
  recorder.send({ type: 'raise-level', featureLevel: 16 });
  recorder.compareSnapshots();
  playIncidents(recorder);
}

export const scenarios: Readonly<Record<string, Scenario>> = {
  ...Object.fromEntries(
    [4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16].map((level) => [`level-${level}`, random(level)]),
  ),
  'level-11-large-remains': directed(11, playLargeRemains),
  'level-13-stored-production': directed(13, playStoredProduction, 14),
  'level-14-processes': directed(14, playProcesses),
  'level-15-processes': directed(15, playProcesses),
  'level-15-repeated-holder': directed(15, playRepeatedHolder),
  'level-15-sessions': directed(15, playSessions),
  'level-15-incidents-to-16': directed(15, playIncidentsTo16, 16),
  'level-16-incidents': directed(16, playIncidents),
  'level-16-processes': directed(16, playProcesses),
  'level-16-repeated-holder': directed(16, playRepeatedHolder),
  'level-16-sessions': directed(16, playSessions),
  'level-16-uncounted-process': directed(16, playUncountedProcess),
  'upgrades-to-15': upgrades(15),
  'upgrades-to-16': upgrades(16),
};
