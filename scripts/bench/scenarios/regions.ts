import { randomUUID } from 'node:crypto';
import { Following, restPortsOf } from '../../../test/harness/region-following.ts';
import { call } from '../../../test/harness/rest.ts';
import { compare } from '../compare.ts';
import { contendersOf } from '../contenders.ts';
import { longLeases } from '../fleets.ts';
import { servicesCount } from '../records.ts';
import { regionCases } from '../regions/cases.ts';
import {
  heartbeatPauseMs,
  manyChanges,
  measureCopying,
  originName,
  roundTripMs,
  singleChanges,
  sourceOf,
} from '../regions/copying.ts';
import type { Column, Row, Scenario, Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import { getRest } from '../workloads.ts';

const inFlight = 256;

const columns: readonly Column[] = [
  { key: 'tookMs', title: 'time', unit: 'ms' },
  { key: 'p50Ms', title: 'p50', unit: 'ms' },
  { key: 'p99Ms', title: 'p99', unit: 'ms' },
  { key: 'worstMs', title: 'maximum', unit: 'ms' },
  { key: 'targetMs', title: 'target', unit: 'ms' },
  { key: 'operationsPerSecond', title: 'ops/s' },
  { key: 'ratio', title: 'ratio' },
  { key: 'spread', title: 'spread' },
  { key: 'serverCpuMicros', title: 'CPU per op', unit: 'µs' },
  { key: 'linkBytes', title: 'link', unit: 'bytes' },
  { key: 'memberCpuMicros', title: 'CPU of a member', unit: 'µs' },
  { key: 'followerCpuMicros', title: 'CPU of the sync', unit: 'µs' },
  { key: 'memberBytes', title: 'memory of a member', unit: 'bytes' },
  { key: 'followerBytes', title: 'memory of the sync', unit: 'bytes' },
  { key: 'quotaBytes', title: 'counted for the quota', unit: 'bytes' },
];

/** @param instances the size of the peer region, which must be at least `manyChanges` */
export function regionsScenario(instances = 100_000): Scenario {
  const count = instances.toLocaleString('en-US');
  return {
    name: 'regions',
    title: `Copying ${count} instances from another region`,
    async run(stage) {
      const origin = await startRegion(stage, originName, 1, instances);
      const local = await startRegion(stage, 'eu', 3, servicesCount);
      await stage.onlyRuns(local, origin);
      const following = await Following.prepare(local.cluster, restPortsOf(origin.cluster));
      let rows: Row[];
      try {
        rows = await measureCopying({ stage, local, origin, following, instances });
        await following.kill('SIGTERM');
      } finally {
        await following.close();
      }
      await keepCopies(local);
      await stage.end(origin);
      return {
        method: `A region with three members and 1,000 instances runs \`sync manifest\` with its default options. Its peer region is a single member with ${count} instances of the same 1,000 services. All processes share one machine. The link between the regions is a proxy with a round trip of ${roundTripMs} ms and at most 256 KiB in flight, without TLS. A change sets the weight of an instance: ${singleChanges} changes are made one at a time, and ${manyChanges.toLocaleString('en-US')} as fast as possible. During the cut, a local instance sends a heartbeat to the leader ${heartbeatPauseMs} ms after each response.`,
        columns,
        rows: [...rows, ...(await compareLookups(stage, local))],
      };
    },
  };
}

async function startRegion(stage: Stage, name: string, members: number, instances: number): Promise<ManifestSystem> {
  const system = await stage.startManifest({ members, env: { ...longLeases, MANIFEST_DATACENTER: name } });
  await seed(stage, system, instances);
  return system;
}

/** The lookups take turns with another cluster, so no sync runs. The copies must stay `up` meanwhile. */
async function keepCopies(local: ManifestSystem): Promise<void> {
  const { kind, origin } = (await sourceOf(local)) ?? {};
  const request = { kind, origin, remote: true, holder_id: randomUUID(), unknown_after: 3_600 };
  const { body } = await call(local.cluster.url(0), 'PUT', `/v1/sources/${originName}`, request);
  if (body.lease_id === undefined) throw new Error(`The source could not be opened: ${JSON.stringify(body)}`);
}

async function compareLookups(stage: Stage, withCopies: ManifestSystem): Promise<Row[]> {
  const without = await startRegion(stage, 'eu', 3, servicesCount);
  const request = getRest('linearizable');
  const nearest = { ...request, path: `${request.path}&datacenter=nearest` };
  const contenders = [
    ...(await contendersOf(stage, [without], servicesCount, { operation: 'without copies', request })),
    ...(await contendersOf(
      stage,
      [withCopies],
      servicesCount,
      { operation: 'with copies', request },
      { operation: 'with copies, `datacenter=nearest`', request: nearest },
    )),
  ];
  return compare(stage, [
    { name: regionCases.lookups, inFlight, via: 'follower', contenders, reference: contenders[0] },
  ]);
}
