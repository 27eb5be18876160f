/**
 * A lookup is a function of the replicated state. So two lookups by one caller that show the same revision return the same ids,
 * at any member, and whatever has happened to that member's rosters. The same holds for the index of Consul's API.
 */

import { expect, onTestFinished, test } from 'vitest';
import { claimsOn } from '../../../../src/member/service/claims.ts';
import { sharingOf } from '../../../../src/member/service/reach-fields.ts';
import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import { lostLine } from '../../../../src/projections/roster/stored-rosters.ts';
import { reachAmong } from '../../../../src/shared/model/selector/traffic.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { tolerateGuardedErrors } from '../../../harness/invariants.ts';
import { captureOf, hashOf, stateOf, throughSnapshot } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';
import { testContext } from '../../../member/test-context.ts';
import { day, hour, play, preview } from './scripts.ts';

const labels = ['', '', 'production', 'production', 'staging', 'development', preview] as const;
const callers = ['plain', 'production', 'staging', preview] as const;
const options = [{}, { defaultEnvironment: 'staging' }, { isStartedByDev: true }] as const;

function randomAct(random: SeededRandom, { catalog }: ProjectedState): string {
  const [id, label] = [random.oneOf(['a', 'b', 'c']), random.oneOf(labels)];
  const ofInstance = catalog.find('web', id) ? random.oneOf(['stop', 'crash', 'fail', 'expire', 'start']) : 'start';
  return random.oneOf([
    `${ofInstance} ${id} ${label}`,
    `${ofInstance} ${id} ${label}`,
    random.oneOf([`put us/${id} ${label}`, `remove us/${id}`, `remove us/${id}`]),
    random.oneOf([`wait ${random.oneOf([1, hour, hour, 8 * day])}`, `skew ${random.oneOf([2 * hour, -9 * day])}`]),
    random.oneOf(['restart', 'delete us', 'expect 0 production', `expect 0 ${preview}`, 'wait 60']),
  ]);
}

/** Yields what each kind of lookup asks and shows, with the ids that it returns. */
function* lookupsAt(state: ProjectedState): Iterable<[shown: string, ids: string]> {
  for (const settings of options) {
    const context = { ...testContext({ settings }), state };
    for (const region of ['local', 'us']) {
      const catalog = region === 'local' ? state.catalog : state.copies.of(region);
      const instances = [...(catalog?.all() ?? [])];
      const index = region === 'local' ? state.lastChange('web') : state.copies.lastChange('web');
      const traffic = { claims: claimsOn(context, 'web', { named: [preview] }, region), sharing: sharingOf(context) };
      for (const caller of callers) {
        const reached = instances.filter(reachAmong(instances, caller, traffic).has);
        const ids = String(reached.map(({ registration }) => registration.id).sort());
        const asked = `${caller} in ${region} under ${JSON.stringify(settings)}`;
        yield [`${asked} at the revision ${state.position.revision}`, ids];
        yield [`${asked} at the index ${index}`, ids];
      }
    }
  }
}

const seeds = Array.from({ length: isLongRun ? 500 : 20 }, (_, at) => at + 1);

test.each(seeds)('equal revisions give equal lookups at every member (seed %i)', (seed) => {
  onTestFinished(tolerateGuardedErrors());
  const random = new SeededRandom(seed);
  const [steady, restarted, faulty] = [new Incidents(), new Incidents(), new Incidents()];
  const seen = new Map<string, string>();
  const acts: string[] = [];
  while (acts.length < 80) {
    const act = randomAct(random, steady.state);
    acts.push(act);
    for (const member of [steady, restarted, faulty]) play(act, member);
    Object.assign(restarted, { state: throughSnapshot(restarted.state) });
    if (random.integer(4) === 0)
      Object.assign(faulty, { state: stateOf({ ...captureOf(faulty.state), rosters: [lostLine(undefined)] }) });
    const lookups = [steady, restarted, faulty].flatMap(({ state }) => [...lookupsAt(state)]);
    const differing = lookups.filter(([shown, ids]) => seen.getOrInsert(shown, ids) !== ids);
    expect(differing, acts.join(', ')).toEqual([]);
  }
  expect([hashOf(restarted.state), hashOf(faulty.state)]).toEqual([hashOf(steady.state), hashOf(steady.state)]);
});
