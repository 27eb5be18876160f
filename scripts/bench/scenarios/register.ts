import { type Case, type Contender, compare, throughputColumns, type Via } from '../compare.ts';
import type { LoadPlan } from '../load/load.ts';
import { probed } from '../probe.ts';
import type { Measured, Scenario } from '../scenario.ts';
import { putEtcd, recordBytes, registerGrpc, registerRest } from '../workloads.ts';
import { startFleets } from './fleet.ts';

const known = 10_000;

/** Another million in front for each run, so that no id comes twice. */
export function freshNumbers(): () => LoadPlan['numbers'] {
  let first = 0;
  return () => {
    first += 1_000_000;
    return { first, count: 1_000_000 };
  };
}

function registrations(face: 'REST' | 'gRPC'): Scenario {
  return {
    name: `register-${face.toLowerCase()}`,
    title: `Registrations, ${face}`,
    quick: true,
    async run(stage): Promise<Measured> {
      const isShort = stage.settings.quick || stage.settings.brief;
      const { manifests, etcd } = await startFleets(stage, isShort ? 0 : known);
      const [manifest] = manifests;
      const target = manifest.grpcTargets[0] ?? '';
      await stage.onlyRuns(manifest);
      const own = face === 'REST' ? registerRest : await probed(target, registerGrpc, { less: 12, more: 12 });
      if (etcd) await stage.onlyRuns(etcd);
      const put = etcd ? await probed(etcd.grpcTargets[0] ?? '', putEtcd, { less: 2, more: 8 }) : null;
      const contenders = (what: string, numbers: () => () => LoadPlan['numbers']): Contender[] => [
        ...manifests.map((system) => ({
          system,
          operation: `register ${what}, ${face}`,
          request: own,
          numbers: numbers(),
          growsRevision: true,
        })),
        ...(etcd && put
          ? [{ system: etcd, operation: `put ${what}`, request: put, numbers: numbers(), growsRevision: true }]
          : []),
      ];
      const fresh = contenders('new ids', freshNumbers);
      const again = contenders(`one of ${known} ids again`, () => () => ({ first: 0, count: known }));
      const caseOf = (inFlight: number, via: Via, who: Contender[]): Case => ({ inFlight, via, contenders: who });
      const most = caseOf(256, 'all', fresh);
      const alone = caseOf(1, 'leader', fresh);
      return {
        method: `A record has ${recordBytes} bytes as JSON, and etcd puts the same JSON under a key. New ids and keys are never used twice.${isShort ? '' : ` Again: ${known} ids in turn, each a re-registration with a new lease, and etcd overwrites as many keys.`}`,
        columns: throughputColumns,
        ...(await compare(
          stage,
          // The short warm-up of these modes is not enough for one request at a time, so that comes last.
          isShort
            ? [most, alone]
            : [alone, caseOf(64, 'all', fresh), most, caseOf(256, 'all', again), caseOf(256, 'leader', fresh)],
        )),
      };
    },
  };
}

export const registerRestScenario = registrations('REST');
export const registerGrpcScenario = registrations('gRPC');
