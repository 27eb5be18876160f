/**
 * The clients of the latest release and of this checkout meet the same disturbances, and the checkout must be as good as
 * the release in every figure. The registry is that of the checkout, unless a case starts its own.
 *
 * `DISTURBANCE_CANDIDATE` names a commit that takes the place of the checkout's clients, and
 * `DISTURBANCE_SEED` chooses other calls. Vitest's option `-t` selects cases by their titles.
 */

import { afterAll, beforeAll, describe, test } from 'vitest';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages } from '../../harness/python.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { isMissing } from '../programs/program.ts';
import { callCases } from './cases/calls.ts';
import { drainCases } from './cases/drains.ts';
import { frozenCases } from './cases/frozen.ts';
import { registryCases } from './cases/registry.ts';
import { restartCases } from './cases/restarts.ts';
import { routeCases } from './cases/routes.ts';
import { stopCases } from './cases/stops.ts';
import { buildContenders, type Contender, candidateName } from './contenders.ts';
import { findLosses, formatRow, toRows } from './measures.ts';
import { finishAll } from './trial.ts';

const seed = process.env.DISTURBANCE_SEED ?? '1';

// The cases that mostly wait begin first.
const cases = [
  ...routeCases,
  ...stopCases,
  ...drainCases,
  ...restartCases,
  ...frozenCases,
  ...registryCases,
  ...callCases,
];

describe.skipIf(isMissing(httpLibraries, howToInstallPackages))(
  `with seed ${seed}, the release does no better when`,
  () => {
    let cluster: Cluster | undefined;
    let contenders: readonly Contender[] = [];

    beforeAll(async () => {
      contenders = await buildContenders(process.env.DISTURBANCE_CANDIDATE);
      cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, env: patientRequests });
    }, 300_000);

    afterAll(async () => {
      await Promise.all(contenders.map(({ callers }) => callers.stop()));
      await cluster?.stop();
    });

    for (const { title, noise, isSkipped, run } of cases) {
      test.skipIf(isSkipped).concurrent(title, async ({ expect, onTestFinished, onTestFailed }) => {
        const shared = { registry: cluster?.url(0) ?? '', hooks: { onTestFinished, onTestFailed } };
        // The contenders run at the same time, so that the load of the machine is the same for all of them.
        const trials = contenders.map(async (contender) => {
          const random = new SimulatedRandom(`${seed} ${title}`);
          return [contender.name, await run({ ...shared, contender, random })] as const;
        });
        const rows = toRows(new Map(await finishAll(trials)));
        console.log([title, ...rows.map(formatRow).sort()].join('\n  '));

        expect(findLosses(rows, candidateName, noise).map(formatRow)).toEqual([]);
      });
    }
  },
);
