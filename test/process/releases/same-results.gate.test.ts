/**
 * At each feature level that both support, the state machine of this build must do exactly what that of the latest release
 * does, because the two run in one cluster during an upgrade. To compare with another checkout instead, at all levels of this
 * build, set `TEST_PEER_CHECKOUT` to its directory. That checkout needs its `node_modules`.
 */

import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { owningNodeKey } from '../../../src/shared/replicated/access/node-limits.ts';
import { firstLevel, latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { commandTypes } from '../../../src/state/registry/command-table.ts';
import type { RegistryLimits } from '../../../src/state/registry/memories.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { registration } from '../../harness/machine-driver.ts';
import { projectDirectory } from '../../harness/python.ts';
import { checkOut, commitOfLevelFourteen, latestReleasedLevel } from '../../harness/released-programs.ts';
import { isLongRun } from '../../long-run.ts';
import { sessionRequest } from '../../state/registry/locks/lock-commands.ts';
import { RandomCluster } from './same-results/random-cluster.ts';
import { type Build, importBuild, TwinMachines } from './same-results/twin-machines.ts';

const peerCheckout = process.env.TEST_PEER_CHECKOUT;
const lastLevel = peerCheckout ? latestLevel : latestReleasedLevel;
const levels = Array.from({ length: lastLevel - firstLevel + 1 }, (_, at) => firstLevel + at);
const seeds = Array.from({ length: isLongRun ? 10 : 1 }, (_, at) => at + 1);

/** These limits are small, so that the memories forget again and again. */
const limits: RegistryLimits = { tombstoneMs: 60_000, tombstoneMax: 4, requestMemoryMs: 8_000, requestMemoryMax: 15 };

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
  const directory = mkdtempSync(join(tmpdir(), 'manifest-results-'));
  await checkOut(commitOfLevelFourteen, directory);
  symlinkSync(join(projectDirectory, 'node_modules'), join(directory, 'node_modules'));
  peer = await importBuild(directory);
  return () => rmSync(directory, { recursive: true });
});

test.each(levels.flatMap((level) => seeds.map((seed) => [level, seed])))(
  'a cluster that is founded at level %i has the same results, events and snapshots (seed %i)',
  (level, seed) => {
    const cluster = new RandomCluster(new TwinMachines(own, peer, limits), 100 * seed + level, level);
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
    const cluster = new RandomCluster(new TwinMachines(own, peer, limits), seed, firstLevel);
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

/** Returns commands that leave a large tombstone, a large tombstone with a drain, and a large lost lock. */
function leaveLargeRemains(number: number): Command[] {
  const text = String(number).padEnd(1_000_000, 'x');
  const session = sessionRequest(`s${number}`, { node: text, lockDelayNs: 0 });
  const lock = { verb: 'lock', key: 'leader', value: Buffer.from(''), flags: '0', session: session.id } as const;
  const removals = [{ weight: 7 }, { draining: true, restart: true }].flatMap((change, at): Command[] => {
    const key = { name: 'web', id: `${at}-${text}` };
    const added = registration(key.name, key.id, { [owningNodeKey]: 'h1' });
    return [
      { type: 'register', registration: added, validateDependencies: false },
      { type: 'set-maintenance', ...key, ...change },
      { type: 'deregister', ...key, leaseId: null },
    ];
  });
  return [
    ...removals,
    { type: 'create-session', session, maxBytes: 1e9 },
    { type: 'transact-keys', operations: [lock], quota: { keys: 100, bytes: 1e9 } },
    { type: 'destroy-session', id: session.id },
  ];
}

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
