import { type Case, type Contender, compare, throughputColumns, type Via } from '../compare.ts';
import { expectHeardOf } from '../heard-of.ts';
import type { Request } from '../load/load.ts';
import { probed } from '../probe.ts';
import type { Measured, Scenario, Stage } from '../scenario.ts';
import { grantLeases } from '../seed.ts';
import { heartbeatGrpc, heartbeatRest, keepAliveEtcd, putEtcd } from '../workloads.ts';
import { startFleets, startSecured } from './fleet.ts';

const instances = 1_000;

function heartbeats(face: 'REST' | 'gRPC'): Scenario {
  return {
    name: `heartbeat-${face.toLowerCase()}`,
    title: `Heartbeats, one a request, ${face}`,
    quick: true,
    async run(stage): Promise<Measured> {
      const contenders = await contendersOf(stage, face);
      const cases = [...(stage.settings.quick ? [] : [caseOf(1, 'leader'), caseOf(64, 'all')]), caseOf(256, 'all')];
      function caseOf(inFlight: number, via: Via): Case {
        return { inFlight, via, contenders };
      }
      return {
        method: `Heartbeats for ${instances} instances in turn, each acknowledged when a majority has it on disk. etcd puts the records of the same instances in turn, likewise synced; its LeaseKeepAlive, one a stream, is neither replicated nor synced.`,
        columns: throughputColumns,
        ...(await compare(stage, cases)),
      };
    },
  };
}

async function contendersOf(stage: Stage, face: 'REST' | 'gRPC'): Promise<Contender[]> {
  const { manifests, etcd } = await startFleets(stage, instances);
  const secured = await startSecured(stage, instances, face === 'gRPC');
  const [manifest] = manifests;
  const numbers = () => ({ first: 0, count: instances });
  await stage.onlyRuns(manifest);
  const request: Request =
    face === 'REST' ? heartbeatRest : await probed(manifest.grpcTargets[0] ?? '', heartbeatGrpc, { less: 8, more: 8 });
  const own = [...manifests, ...secured.manifests].map(
    (system): Contender => ({
      system,
      operation: `heartbeat, ${face}`,
      request,
      numbers,
      growsRevision: false,
      check: (startedAt, operations) => expectHeardOf(system, instances, startedAt, operations),
    }),
  );
  // With --secure, etcd's put is measured once, beside gRPC.
  if (!etcd || (stage.settings.secure && !secured.etcd)) return own;
  await stage.onlyRuns(etcd);
  const target = etcd.grpcTargets[0] ?? '';
  const put = await probed(target, putEtcd, { less: 2, more: 8 });
  const puts = { operation: 'put', request: put, numbers, growsRevision: true };
  if (secured.etcd) return [...own, { ...puts, system: etcd }, { ...puts, system: secured.etcd }];
  const leases = await grantLeases(target, instances);
  return [
    ...own,
    { ...puts, system: etcd },
    {
      system: etcd,
      operation: 'LeaseKeepAlive, one a stream',
      // For a lease that it does not know, etcd's answer is three bytes shorter.
      request: await probed(target, keepAliveEtcd(leases, 'unary'), { less: 1, more: 8 }),
      numbers,
      growsRevision: false,
    },
  ];
}

export const heartbeatRestScenario = heartbeats('REST');
export const heartbeatGrpcScenario = heartbeats('gRPC');
