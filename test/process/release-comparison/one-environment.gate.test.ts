/** If all instances and callers have the same environment, or none has any, the boundary between environments changes nothing. */

import { describe, expect, test } from 'vitest';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages } from '../../harness/python.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { isMissing } from '../programs/program.ts';
import { Comparison } from './comparison.ts';
import { startDrivers } from './drivers.ts';
import { startAgent } from './fronts.ts';
import { listedDifferences } from './listed-differences.ts';
import { seeds } from './seeds.ts';
import { secured } from './side.ts';
import { atMember } from './steps.ts';
import { callsIn } from './traffic/calls.ts';
import { InstanceTraffic } from './traffic/instances.ts';
import { reads, requestFor } from './traffic/lookups.ts';
import { type Situation, situationsOf } from './traffic/situations.ts';

const lacksPython = isMissing(httpLibraries, howToInstallPackages);

/** With the empty text, nothing has an environment. */
const environments = isLongRun ? ['', 'production', 'staging', 'development'] : ['', 'staging'];

const lookups = reads.filter(({ title }) =>
  /^(DNS|xDS)|service\/|execute|\/services\/|GetService|wait_for/.test(title),
);

const reports = reads.filter(({ title }) =>
  /^REST GET \/(why|overview|history|catalog|dependencies|metrics\/services)|^MCP (why|cluster_status|get_service|list_services|list_changes|what_breaks)$/.test(
    title,
  ),
);

function movedTo(environment: string | undefined, { environment: _, ...situation }: Situation): Situation {
  const instances = situation.instances.map((each) => ({ ...each, metadata: { ...each.metadata, environment } }));
  return { ...situation, instances, ...(environment && { environment }) };
}

describe.each(seeds)('with seed %i', (seed) => {
  test.each(environments)('a fleet in "%s" gets the responses of the latest release', async (environment) => {
    const variables = environment ? { MANIFEST_ENVIRONMENT: environment } : {};
    const comparison = await Comparison.start(secured, (side) => startAgent(side, variables));
    comparison.listed = listedDifferences.filter(({ needsEnvironments }) => !needsEnvironments);
    const random = new SimulatedRandom(`${environment} alone ${seed}`);
    const instances = new InstanceTraffic(random, environment);
    for (let round = 0; round < (isLongRun ? 6 : 3); round++) {
      await comparison.sendAll([...instances.steps(30)].map(atMember));
      for (const route of [...lookups, ...lookups]) {
        const step = requestFor(route, random, instances.lives);
        await comparison.sendAll([step, atMember(step)]);
      }
      await comparison.sendAll(reports.map((route) => atMember(requestFor(route, random, instances.lives))));
    }

    const typeScript = startDrivers('TypeScript', comparison.sides);
    const python = lacksPython ? undefined : startDrivers('Python', comparison.sides);
    const situations = situationsOf(random).filter(({ shares }) => shares === 'exact');
    for (const situation of isLongRun ? situations : situations.slice(0, 3)) {
      const moved = movedTo(environment || undefined, situation);
      await comparison.send(callsIn(moved, 'fetch', typeScript));
      if (python) await comparison.send(callsIn(moved, 'httpx', python));
    }
    expect(comparison.faults).toEqual([]);
    expect(comparison.addedFields.filter((place) => /\.(claims|caller|shared_with)$/.test(place))).toEqual([]);
  });
});
