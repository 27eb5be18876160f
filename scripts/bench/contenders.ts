/** What each system is asked, ready to be compared. */
import type { Contender } from './compare.ts';
import { expectHeardOf } from './heard-of.ts';
import type { RestRequest } from './load/load.ts';
import { probed } from './probe.ts';
import type { Stage } from './scenario.ts';
import { ManifestSystem } from './systems/manifest-system.ts';
import type { System } from './systems/system.ts';
import type { Unprobed } from './workloads.ts';

export interface Load {
  readonly operation: string;
  readonly request: RestRequest | Unprobed;
  /** Bytes by which right gRPC responses differ from the first one: times and revisions grow. */
  readonly tolerance?: readonly [less: number, more: number];
  /** What the state must show afterwards. With `new`, no id is used twice. */
  readonly effect?: 'renewal' | 'write' | 'new';
  /** A batch has this many operations. */
  readonly operationsPerRequest?: number;
}

const idsPerRun = 1_000_000;

/** All contenders share this count, because two of them can write to the same system. */
let runs = 0;

/** Each load at each system. @param instances that the requests go through */
export async function contendersOf(
  stage: Stage,
  systems: readonly System[],
  instances: number,
  ...loads: readonly Load[]
): Promise<Contender[]> {
  const contenders: Contender[] = [];
  for (const system of systems) {
    await stage.onlyRuns(system);
    for (const { operation, request, tolerance: [less, more] = [0, 0], effect, operationsPerRequest = 1 } of loads) {
      const [target = ''] = system.grpcTargets;
      contenders.push({
        system,
        operation,
        operationsPerRequest,
        request:
          request.kind === 'rest'
            ? request
            : await probed(target, { ...request, access: system.access }, { less, more }),
        numbers: () =>
          effect === 'new'
            ? { first: ++runs * idsPerRun, count: idsPerRun }
            : { first: 0, count: instances / operationsPerRequest },
        growsRevision: effect === 'write' || effect === 'new',
        async check(startedAt, operations) {
          if (effect === 'renewal' && system instanceof ManifestSystem)
            await expectHeardOf(system, instances, startedAt, operations);
        },
      });
    }
  }
  return contenders;
}
