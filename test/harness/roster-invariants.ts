/** These rules hold for the rosters between any two log entries. */

import type { ProjectedState } from '../../src/projections/roster/projected-state.ts';
import { isGone } from '../../src/projections/roster/roster.ts';
import { placedOf } from '../../src/shared/model/selector/reach.ts';
import { isServing } from '../../src/shared/replicated/conditions.ts';
import { isPreview } from '../../src/shared/replicated/environment-names.ts';
import { standsForNodes } from '../../src/shared/replicated/nodes/nodes.ts';

/** Returns each rule that the rosters break, with the record that breaks it. This reads the whole catalog. */
export function brokenRosterInvariants(state: ProjectedState): string[] {
  const broken: string[] = [];
  const assert = (holds: boolean, rule: string, subject: unknown): void => {
    if (!holds) broken.push(`${rule}: ${JSON.stringify(subject)}`);
  };
  for (const service of state.catalog.allServices()) {
    if (standsForNodes(service.name)) continue;
    let uncounted = 0;
    for (const instance of service.instances())
      if (isServing(instance) && !isPreview(instance.registration.metadata.environment)) uncounted++;
    for (const roster of state.rosters.of(service.name)) {
      assert(!isPreview(roster.environment), 'A preview has no roster', roster.environment);
      uncounted -= roster.serving;
      assert(roster.surplus.length <= roster.serving, 'Only serving instances are surplus', service.name);
      for (const { of } of roster.vacancies.all()) {
        const instance = service.find(of.id);
        assert(
          isGone(of) || (!!instance && !isServing(instance)),
          'The instance of a vacancy has left, or is listed and does not serve',
          of,
        );
      }
    }
    const ofProduction = [...service.headers()].filter((each) => placedOf(each.registration).claimsProduction);
    const counted = service.withoutEnvironment + service.sizeIn('production');
    assert(counted === ofProduction.length, 'The catalog counts the instances that claim production', service.name);
    assert(uncounted === 0, 'The rosters of a service count its serving instances', service.name);
  }
  return broken;
}
