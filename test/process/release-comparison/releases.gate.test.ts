/**
 * The latest release and this build get the same ordinary requests, and must give the same responses. This build may add
 * fields, and may reword the sentences of reports and errors. `listed-differences.ts` has all other intended differences.
 *
 * This command tries other seeds: `TEST_LONG=true COMPARISON_SEED=100 COMPARISON_SEEDS=20 npx vitest run test/process/release-comparison`.
 */

import { describe, expect, test } from 'vitest';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages } from '../../harness/python.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { History, type Life } from '../../visibility/history.ts';
import type { Route } from '../../visibility/routes.ts';
import { isMissing } from '../programs/program.ts';
import { Comparison, findUnseen } from './comparison.ts';
import { startDrivers } from './drivers.ts';
import { listedDifferences } from './listed-differences.ts';
import { firstSeed, seeds } from './seeds.ts';
import { callsIn } from './traffic/calls.ts';
import {
  consulTraffic,
  keepNodesAlive,
  nodeDrains,
  openRegion,
  withoutFurtherEnvironments,
  writesOf,
} from './traffic/cluster.ts';
import { commandTraffic } from './traffic/commands.ts';
import { contestedIds, expectationAfterDrainedMove, InstanceTraffic, stopInStaging } from './traffic/instances.ts';
import { keyTraffic } from './traffic/keys.ts';
import { lockTraffic } from './traffic/locks.ts';
import { lockAndKeysOf, others, reads, requestFor } from './traffic/lookups.ts';
import { mistakes } from './traffic/mistakes.ts';
import { situationsOf } from './traffic/situations.ts';
import { tokenTraffic } from './traffic/tokens.ts';
import { blockingReads, checksAndExpiry, openWatches } from './traffic/waiting.ts';

const lacksPython = isMissing(httpLibraries, howToInstallPackages);

const libraries = ['httpx', 'requests', 'aiohttp'];

/** These routes have accepted a request. */
const reached = new Set<Route>();

async function readEach(comparison: Comparison, random: SimulatedRandom, lives: readonly Life[]): Promise<void> {
  for (const route of reads) {
    // The names of DNS and xDS have the most forms.
    const usual = /^(DNS|xDS)|service\/|execute/.test(route.title) ? 12 : isLongRun ? 3 : 1;
    for (let count = 0; count < usual || (count < 100 && !reached.has(route)); count++) {
      const { status } = await comparison.send(requestFor(route, random, lives));
      if (status === 200) reached.add(route);
    }
  }
}

describe.each(seeds)('with seed %i', (seed) => {
  test('the APIs respond as in the latest release', async () => {
    const comparison = await Comparison.start(seed % 2 === 0 ? { MANIFEST_DEFAULT_ENVIRONMENT: 'production' } : {});
    const random = new SimulatedRandom(`APIs ${seed}`);
    const [history, instances] = [new History(random), new InstanceTraffic(random)];
    const lives = () => withoutFurtherEnvironments([...history.lives, ...instances.lives]);
    comparison.sides.forEach(keepNodesAlive);
    await comparison.sendAll([openRegion(), ...writesOf(history.beginning()), ...instances.steps(30)]);
    await comparison.sendAll(lockAndKeysOf(lives()));
    if (isLongRun) await readEach(comparison, random, lives());

    const compareWatches = await openWatches(comparison);
    await comparison.sendAll([
      ...instances.steps(isLongRun ? 150 : 100),
      ...writesOf(history.changes(40)),
      ...nodeDrains(random),
    ]);
    await comparison.sendAll([
      ...consulTraffic(random, isLongRun ? 150 : 60),
      ...keyTraffic(random, 50),
      ...lockTraffic(random, 50),
    ]);
    await comparison.sendAll([
      ...tokenTraffic(random),
      ...mistakes(),
      ...blockingReads(),
      ...(await checksAndExpiry()),
    ]);
    await compareWatches();
    await readEach(comparison, random, lives());

    // These requests come last, because some of them begin short leases.
    await comparison.sendAll(others.map((route) => requestFor(route, random, lives())));
    await comparison.sendAll([...expectationAfterDrainedMove(), ...stopInStaging(), ...contestedIds()]);
    expect(comparison.faults).toEqual([]);
  });

  test('the commands print the same JSON, and calls by name take the same course', async () => {
    const comparison = await Comparison.start();
    const typeScript = startDrivers('TypeScript', comparison.sides);
    const python = lacksPython ? undefined : startDrivers('Python', comparison.sides);
    await comparison.sendAll(commandTraffic(new SimulatedRandom(`commands ${seed}`), typeScript));
    for (const [at, situation] of situationsOf(new SimulatedRandom(`calls ${seed}`)).entries()) {
      await comparison.send(callsIn(situation, 'fetch', typeScript));
      // In the gate, the libraries take turns.
      const chosen = libraries.filter((_, number) => isLongRun || number === at % libraries.length);
      if (python) await comparison.sendAll(chosen.map((library) => callsIn(situation, library, python)));
    }
    expect(comparison.faults).toEqual([]);
  });
});

test('each route and each RPC that reads has accepted a request', () => {
  expect(reads.filter((route) => !reached.has(route)).map(({ title }) => title)).toEqual([]);
});

// Some differences need the traffic of several seeds.
test.runIf(isLongRun && firstSeed === 1)('each listed difference still occurs', () => {
  expect(findUnseen(listedDifferences.filter(({ needsAgent }) => !needsAgent))).toEqual([]);
});
