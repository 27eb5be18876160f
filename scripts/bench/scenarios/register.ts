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
    hasGoals: true,
    async run(stage): Promise<Measured> {
      const { quick, onlyGoals } = stage.settings;
      const { manifests, etcd } = await startFleets(stage, quick || onlyGoals ? 0 : known);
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
      const most = { ...caseOf(256, 'all', fresh), goal: { text: 'registrations', throughputAtLeast: 1 } };
      const alone = { ...caseOf(1, 'leader', fresh), goal: { text: 'one registration at a time', p50AtMost: 1.2 } };
      return {
        method: `Records of ${recordBytes} bytes as JSON; etcd puts the same JSON under a key. New ids: no id comes twice, and etcd's keys are new as well. Again: ${known} ids in turn, each a re-registration with a new lease, and etcd overwrites as many keys.`,
        columns: throughputColumns,
        ...(await compare(
          stage,
          // The short warm-up of these modes is not enough for one request at a time, so that comes last.
          quick || onlyGoals
            ? [most, alone]
            : [alone, caseOf(64, 'all', fresh), most, caseOf(256, 'all', again), caseOf(256, 'leader', fresh)],
        )),
      };
    },
  };
}

export const registerRestScenario = registrations('REST');
export const registerGrpcScenario = registrations('gRPC');
