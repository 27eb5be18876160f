/**
 * What a restricted caller gets from a large cluster equals what an unrestricted caller gets from a cluster with only the
 * visible instances, or it is a prescribed refusal. No response has a hidden name or address.
 *
 * This command tries other seeds: `VISIBILITY_SEED=100 VISIBILITY_SEEDS=20 npm run test:long -- test/visibility`.
 */

import { expect, test } from 'vitest';
import { operations } from '../../src/server/api/operations.ts';
import { isLongRun } from '../long-run.ts';
import { useVirtualTime } from '../virtual-time.ts';
import { type Route, routes } from './routes.ts';
import { nameOf, Trial } from './trial.ts';
import { furtherViewers, isLimited, lookups, usualViewers } from './viewers.ts';

const firstSeed = Number(process.env.VISIBILITY_SEED ?? 1);
const seedCount = Number(process.env.VISIBILITY_SEEDS ?? (isLongRun ? 2 : 1));
const viewers = isLongRun ? [...usualViewers, ...furtherViewers] : usualViewers;
const cases = viewers.flatMap((viewer) =>
  Array.from({ length: seedCount }, (_, at) => [viewer.title, firstSeed + at, viewer] as const),
);

const rounds = 2;
const changesPerRound = 30;

/** The instances with a lease become unhealthy in one round, and expire in the next. */
const roundMs = 4_000;

useVirtualTime();

const isLookup = (route: Route) => lookups.includes(nameOf(route));
const otherReads = routes.filter((route) => route.operation.right === 'read' && !isLookup(route));
const writes = routes.filter(({ operation }) => operation.right !== 'read');

/** These routes have got a valid request. */
const reached = new Set<Route>();
/** These routes have shown an admin more than the viewer. */
const tempted = new Set<Route>();

/** These lookups never return an instance. */
const alwaysEmpty = ['Consul GET /event/list', 'Consul GET /query', 'xDS listener', 'xDS cluster'];

const awaitsTemptation = (route: Route) => isLookup(route) && !tempted.has(route) && !alwaysEmpty.includes(route.title);

/** @param turn outside the long checks, each route uses only one of its entrances, and the next turn uses the next one */
async function askEach(trial: Trial, chosen: readonly Route[], turn: number): Promise<void> {
  for (const route of chosen) {
    const { entrances } = route;
    const used = entrances.filter((_, at) => isLongRun || at === turn % entrances.length);
    for (let at = 0; at < used.length || (at < 10 && (!reached.has(route) || awaitsTemptation(route))); at++) {
      const { answer, hasHidden } = await trial.ask(route, used[at] ?? 'member');
      if (answer.status !== 400) reached.add(route);
      if (hasHidden) tempted.add(route);
    }
  }
}

test.each(cases)(
  '%s gets only what it may see, under seed %i',
  async (_, seed, viewer) => {
    const [trial, turn] = [await Trial.start(viewer, seed), viewers.indexOf(viewer)];
    await trial.apply(trial.history.beginning());
    for (let round = 0; round < rounds; round++) {
      const open = [
        ...(await trial.openWatches('with the state')),
        await trial.openLongPolls(),
        await trial.openXdsStream(),
      ];
      await trial.apply(trial.history.changes(changesPerRound));
      await trial.advance(roundMs);
      const fence = trial.history.fence();
      await trial.apply([fence]);
      await trial.advance(500);
      for (const end of [...open, ...(await trial.openWatches('before the history'))]) await end(fence.life.id);
      await trial.checkList();
      await askEach(trial, routes.filter(isLookup), turn + round);
    }
    await trial.checkRefusedWatches();
    await askEach(trial, otherReads, turn);
    if (isLimited(viewer)) {
      expect(await trial.checkOwnStateOfAgent()).toContain(200);
      // The writes come late, because an accepted write reaches only the large cluster.
      await askEach(trial, writes, turn);
      // A lookup that the agent does not remember waits 7 s for a member.
      if (isLongRun) expect(await trial.checkMemoryOfAgent()).toBeGreaterThan(0);
    }
    expect(trial.findings).toEqual([]);
  },
  300_000,
);

test('each route has got a valid request, and the routes have every operation', () => {
  expect(routes.filter((route) => !reached.has(route)).map(({ title }) => title)).toEqual([]);
  const served = new Set(routes.map(nameOf));
  // `stateHash` is a parameter of the status, and each round has its own watches.
  expect(Object.keys(operations).filter((name) => !served.has(name))).toEqual(['stateHash', 'watch']);
});

test('each lookup that returns instances has had something to hide', () => {
  expect(routes.filter(awaitsTemptation).map(({ title }) => title)).toEqual([]);
});
