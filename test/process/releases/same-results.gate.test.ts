/**
 * At each feature level that both support, the state machine of this build must do exactly what that of the latest release
 * does, because the two run in one cluster during an upgrade. To compare with another checkout instead, at all levels of this
 * build, set `TEST_PEER_CHECKOUT` to its directory. That checkout needs its `node_modules`.
 */

import { resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { firstLevel, latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { commandTypes } from '../../../src/state/registry/command-table.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { projectDirectory } from '../../harness/python.ts';
import { checkOutSources, latestRelease, latestReleasedLevel } from '../../harness/released-programs.ts';
import { isLongRun } from '../../long-run.ts';
import { type Build, importBuild } from '../../state/registry/recorded-logs/build-machine.ts';
import { leaveLargeRemains } from './same-results/large-remains.ts';
import { RandomCluster, smallLimits } from './same-results/random-cluster.ts';
import { TwinMachines } from './same-results/twin-machines.ts';

const peerCheckout = process.env.TEST_PEER_CHECKOUT;
const lastLevel = peerCheckout ? latestLevel : latestReleasedLevel;
const levels = Array.from({ length: lastLevel - firstLevel + 1 }, (_, at) => firstLevel + at);
const seeds = Array.from({ length: isLongRun ? 10 : 1 }, (_, at) => at + 1);

let own: Build;
let peer: Build;

// The invariants do not hold for the commands above the cluster's level.
beforeAll(tolerateGuardedErrors);

beforeAll(async () => {
  own = await importBuild(projectDirectory);
  if (peerCheckout) {
    peer = await importBuild(resolve(peerCheckout));
    return undefined;
  }
  const { directory, remove } = await checkOutSources(latestRelease);
  peer = await importBuild(directory);
  return remove;
});

test.each(levels.flatMap((level) => seeds.map((seed) => [level, seed])))(
  'a cluster that is founded at level %i has the same results, events and snapshots (seed %i)',
  (level, seed) => {
    const cluster = new RandomCluster(new TwinMachines(own, peer, smallLimits), 100 * seed + level, level, lastLevel);
    // The early levels have few commands.
    cluster.run(level < 8 ? 150 : 1_000);
    cluster.restoreBackup();
    cluster.run(100);
    cluster.raiseLevel(lastLevel);
    cluster.run(50);
  },
);

test.each(seeds)(
  'so does a cluster that passes through all levels, with every command and refusal (seed %i)',
  (seed) => {
    const cluster = new RandomCluster(new TwinMachines(own, peer, smallLimits), seed, firstLevel, lastLevel);
    for (const level of levels) {
      cluster.raiseLevel(level);
      cluster.run(level < lastLevel ? 100 : 2_000);
    }
    const refusals = [
      'service_not_found',
      'owned_by_source',
      'forbidden',
      'environment_refused',
      'other_node',
      'too_few_instances',
      'lease_mismatch',
      'dependency_not_found',
    ];
    expect([...commandTypes, ...refusals].filter((each) => !cluster.seen.has(each))).toEqual([]);
  },
);

test.runIf(isLongRun)('the limits in bytes begin at the same levels', () => {
  const twins = new TwinMachines(own, peer);
  const apply = (command: Command) => twins.apply('', command, { wallMs: 1_700_000_000_000, leaseMs: 0 });
  let number = 0;
  for (const featureLevel of levels.filter((level) => level >= 10)) {
    apply({ type: 'open-term', term: 1, coldStart: false, featureLevel });
    const rounds = featureLevel <= 11 ? 10 : 1;
    for (let round = 0; round < rounds; round++) leaveLargeRemains(number++).forEach(apply);
    twins.compareSnapshots();
  }
  expect(twins.state.sessions.lostLocks.size).toBeLessThan(10);
});
