import { type Case, type Contender, compare, throughputColumns, type Via } from '../compare.ts';
import { probed } from '../probe.ts';
import type { Measured, Scenario, Stage } from '../scenario.ts';
import { getGrpc, getRest, rangeEtcd } from '../workloads.ts';
import { startFleets, startSecured } from './fleet.ts';

const instances = 1_000;
const numbers = () => ({ first: 0, count: instances });

function gets(consistency: 'linearizable' | 'stale'): Scenario {
  const isStale = consistency === 'stale';
  return {
    name: isStale ? 'get-stale' : 'get',
    title: isStale ? 'Stale gets of one service' : 'Linearizable gets of one service',
    quick: true,
    async run(stage): Promise<Measured> {
      const contenders = await contendersOf(stage, consistency);
      const caseOf = (inFlight: number, via: Via): Case => ({ inFlight, via, contenders });
      // A follower has more to do for a linearizable read than the leader.
      const vias: Via[] =
        isStale || stage.settings.brief || stage.settings.secure ? ['follower'] : ['leader', 'follower'];
      return {
        method: `${instances.toLocaleString('en-US')} services have one instance each. etcd reads the key of one of them (${isStale ? 'serializable' : 'linearizable'}). REST reads all services in turn, and both gRPC loads read the same one.`,
        columns: throughputColumns,
        ...(await compare(stage, [
          ...vias.map((via) => caseOf(256, via)),
          ...(stage.settings.quick ? [] : vias.map((via) => caseOf(1, via))),
        ])),
      };
    },
  };
}

async function contendersOf(stage: Stage, consistency: 'linearizable' | 'stale'): Promise<Contender[]> {
  const { manifests, etcd } = await startFleets(stage, instances);
  const secured = await startSecured(stage, instances);
  const [manifest] = manifests;
  await stage.onlyRuns(manifest);
  const grpc = await probed(manifest.grpcTargets[0] ?? '', getGrpc(consistency), { less: 24, more: 24 });
  const common = { numbers, growsRevision: false };
  const own = [...manifests, ...secured.manifests].flatMap((system): Contender[] => [
    { ...common, system, operation: 'get, REST', request: getRest(consistency) },
    { ...common, system, operation: 'get, gRPC', request: grpc },
  ]);
  if (!etcd) return own;
  await stage.onlyRuns(etcd);
  const range = await probed(etcd.grpcTargets[0] ?? '', rangeEtcd(consistency === 'stale'), { less: 8, more: 8 });
  const etcds = secured.etcd ? [etcd, secured.etcd] : [etcd];
  return [...own, ...etcds.map((system) => ({ ...common, system, operation: 'range', request: range }))];
}

export const getScenario = gets('linearizable');
export const getStaleScenario = gets('stale');
