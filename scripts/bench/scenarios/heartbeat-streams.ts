import { type Contender, compare, throughputColumns } from '../compare.ts';
import { expectHeardOf } from '../heard-of.ts';
import { probed } from '../probe.ts';
import type { Measured, Scenario, Stage } from '../scenario.ts';
import { grantLeases } from '../seed.ts';
import { batchSize, heartbeatRest, heartbeatStream, heartbeatsRest, keepAliveEtcd } from '../workloads.ts';
import { startFleets } from './fleet.ts';

/** More than are under way at once: no two heartbeats of one instance meet in a log entry and count as one. */
const instances = 10_000;
const streams = 64;
/** wrk does not send its first request, so a measurement has to reach each instance twice. */
const restInstances = 1_000;

export const heartbeatStreamsScenario: Scenario = {
  name: 'heartbeat-streams',
  title: 'Heartbeats over streams and in batches',
  quick: true,
  async run(stage): Promise<Measured> {
    const contenders = await contendersOf(stage);
    return {
      method: `${instances.toLocaleString('en-US')} instances use ${streams} streams or REST connections, each with one message in flight. Single REST heartbeats go to ${restInstances.toLocaleString('en-US')} of them. Manifest replicates and syncs every heartbeat. etcd does neither for a keep-alive, and has no batches: the ratio of a batch compares ${batchSize} heartbeats a message with one. Latencies are those of a message.`,
      columns: throughputColumns,
      ...(await compare(stage, [{ inFlight: streams, via: 'all', contenders }])),
    };
  },
};

async function contendersOf(stage: Stage): Promise<Contender[]> {
  const { manifests, etcd } = await startFleets(stage, instances, stage.nodes.slice(0, 1));
  const [manifest] = manifests;
  await stage.onlyRuns(manifest);
  const target = manifest.grpcTargets[0] ?? '';
  const common = {
    system: manifest,
    growsRevision: false,
    check: (startedAt: Date, operations: number) => expectHeardOf(manifest, instances, startedAt, operations),
  };
  const inBatches = {
    ...common,
    operationsPerRequest: batchSize,
    numbers: () => ({ first: 0, count: instances / batchSize }),
  };
  const own: Contender[] = [
    // An answer that names instances that are not listed has more bytes.
    {
      ...inBatches,
      operation: `stream, ${batchSize} a message`,
      request: await probed(target, heartbeatStream('batch'), { less: 0, more: 0 }),
    },
    ...(stage.settings.brief
      ? []
      : [{ ...inBatches, operation: `REST, ${batchSize} a request`, request: heartbeatsRest }]),
    {
      ...common,
      operation: 'stream, one a message',
      request: await probed(target, heartbeatStream('one'), { less: 0, more: 0 }),
      numbers: () => ({ first: 0, count: instances }),
    },
    {
      ...common,
      operation: 'REST, one a request',
      request: heartbeatRest,
      numbers: () => ({ first: 0, count: restInstances }),
      check: (startedAt, operations) => expectHeardOf(manifest, restInstances, startedAt, operations),
    },
  ];
  if (!etcd) return own;
  await stage.onlyRuns(etcd);
  const leases = await grantLeases(etcd.grpcTargets[0] ?? '', instances);
  return [
    ...own,
    {
      system: etcd,
      operation: 'LeaseKeepAlive stream, one a message',
      request: await probed(etcd.grpcTargets[0] ?? '', keepAliveEtcd(leases, 'stream'), { less: 1, more: 8 }),
      numbers: () => ({ first: 0, count: instances }),
      growsRevision: false,
    },
  ];
}
