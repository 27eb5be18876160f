/**
 * A member that loads a snapshot at any point must have the same state, rosters and reports as one that has applied the log,
 * both at once and after the further entries. All members read one history here, because a snapshot has no events.
 */

import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { History } from '../../../src/projections/history/history.ts';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { Verdicts } from '../../../src/projections/views/verdict/index.ts';
import { explain } from '../../../src/projections/views/why/index.ts';
import { Scheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { captureOf, hashOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { FleetLog, fleetServices } from './fleet-log.ts';

const entries = 200;
const scheduler = new Scheduler(systemClock);

/** A snapshot does not store the order of the unclaimed vacancies, which decides the place of the next starting instance. */
function rostersIn(state: ProjectedState): unknown {
  const lines = captureOf(state).rosters;
  const unclaimed = fleetServices.flatMap((name) => state.rosters.of(name).map((each) => each.unclaimed.newest()));
  return JSON.parse(JSON.stringify({ lines, unclaimed, summary: state.rostersAt(state.appliedIndex) }));
}

/** This is several times faster than `toEqual`, which only shows the difference. */
function expectSameRosters(member: ProjectedState, expected: unknown): void {
  const actual = rostersIn(member);
  if (!isDeepStrictEqual(actual, expected)) expect(actual, `after entry ${member.appliedIndex}`).toEqual(expected);
}

async function reportsOf(state: ProjectedState, history: History) {
  const { catalog, copies, rosters, position } = state;
  const surroundings = { copies, rosters, clusterEvents: state.clusterEvents() };
  const verdicts = new Verdicts({ catalog, history: history.recent, nowMs: position.wallMs, ...surroundings });
  return {
    verdicts: fleetServices.map((service) => inOneGo(verdicts.judging(service))),
    overview: inOneGo(makingOverview(catalog, position, history.recent, surroundings)),
    why: await Promise.all(fleetServices.map((service) => explain(state, history, scheduler, {}, { service }))),
  };
}

const seeds = Array.from({ length: isLongRun ? 400 : 20 }, (_, at) => at + 1);

test.each(seeds)('a member that loads a snapshot equals one that applies the log (seed %i)', async (seed) => {
  const log = new FleetLog(seed);
  const steady = emptyState();
  const history = new History(steady.position, scheduler);
  // One member restarts after every entry. The other one restarts seldom, so that a hidden difference has time to show.
  let [often, seldom] = [emptyState(), emptyState()];
  for (let index = 1; index <= entries; index++) {
    const bytes = log.next(steady);
    const outcome = steady.apply(index, bytes);
    if (index === 1) history.reset(steady.position);
    for (const event of outcome.events) history.append(event);
    const [expected, rosters] = [JSON.stringify(outcome), rostersIn(steady)];
    for (const member of [often, seldom])
      expect(JSON.stringify(member.apply(index, bytes)), `the outcome of entry ${index}`).toBe(expected);
    const members = [often, seldom, throughSnapshot(steady)] as const;
    for (const member of members) expectSameRosters(member, rosters);
    often = members[2];
    if ((index + seed) % 40 !== 0) continue;
    const reports = await reportsOf(steady, history);
    for (const member of [often, seldom]) {
      expect(hashOf(member), `the state after entry ${index}`).toBe(hashOf(steady));
      expect(await reportsOf(member, history), `the reports after entry ${index}`).toEqual(reports);
    }
    if (log.random.boolean()) seldom = throughSnapshot(seldom);
  }
});
