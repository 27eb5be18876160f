import { expect, test, vi } from 'vitest';
import { Census } from '../../src/projections/views/census.ts';
import { makingGraph } from '../../src/projections/views/graph.ts';
import { inOneGo } from '../../src/shared/base/slices.ts';
import type { Relations } from '../../src/shared/model/dependencies.ts';
import { GraphMaker } from '../../src/shared/model/dependency-graph.ts';
import type { Metadata } from '../../src/shared/replicated/records.ts';
import { Incidents } from '../harness/incidents.ts';
import { registration } from '../harness/machine-driver.ts';

/** Returns the services of each preview in the graph, and whether the graph has taken the census of all services. */
function previewsIn(instances: readonly [string, Metadata][], around?: Relations) {
  const fleet = new Incidents();
  for (const [at, [name, metadata]] of instances.entries())
    fleet.apply({
      type: 'register',
      registration: registration(name, `i${at}`, metadata),
      validateDependencies: false,
    });
  const { catalog, copies, rosters, position } = fleet.state;
  const past = { refusals: fleet.refusals, clusterEvents: [], history: fleet.history.recent, nowMs: position.wallMs };
  using census = vi.spyOn(Census.prototype, 'following');
  const { value } = inOneGo(makingGraph({ catalog, copies, rosters, ...past }, position, new GraphMaker(), around));
  const previews = value.previews?.map(({ environment, services }) => [environment, services.map(({ name }) => name)]);
  return { previews, takesCensus: census.mock.calls.length > 0 };
}

const production: [string, Metadata][] = [
  ['web', { dependencies: ['db'] }],
  ['db', {}],
  ['mail', {}],
];

test('a graph without previews takes no census', () => {
  expect(previewsIn(production)).toEqual({ previews: undefined, takesCensus: false });
});

test('the graph around a service lists only the previews of its relations, and takes no census', () => {
  const instances = production.concat([
    ['db', { environment: 'ann-on-staging' }],
    ['mail', { environment: 'ann-on-staging' }],
    ['mail', { environment: 'bob-on-staging' }],
  ]);
  expect(previewsIn(instances, { service: 'web', direction: 'dependencies', transitive: false })).toEqual({
    previews: [['ann-on-staging', ['db']]],
    takesCensus: false,
  });
  expect(previewsIn(instances).previews).toEqual([
    ['ann-on-staging', ['db', 'mail']],
    ['bob-on-staging', ['mail']],
  ]);
});
