import { labelOf } from '../compare.ts';
import type { GrpcRequest, PacedPlan, PacedResult } from '../load/load.ts';
import { probed } from '../probe.ts';
import { cpuSecondsOf, residentBytesOf } from '../process-usage.ts';
import type { Measured, Row, Scenario, Stage } from '../scenario.ts';
import { grantLeases, seed } from '../seed.ts';
import { callEtcd, etcdClient } from '../systems/etcd-calls.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import type { System } from '../systems/system.ts';
import * as workloads from '../workloads.ts';
import { restart } from './restart.ts';

const instances = { full: 100_000, quick: 10_000 };
const heartbeatEverySeconds = 10;
const getsPerSecond = 500;
const registrationsPerSecond = 20;
/** Streams of heartbeats, and watches. */
const streams = 1_000;
const connections = 102;
const warmUpMs = 5_000;
const measureMs = { full: 50_000, quick: 10_000 };
/** Long enough for nobody to be removed while everything is set up. */
const removeAfterSeconds = 3_600;

interface Heartbeats {
  readonly operation: string;
  readonly request: GrpcRequest;
  readonly perMessage: number;
}

interface Rest {
  readonly get: GrpcRequest;
  readonly register: GrpcRequest;
  readonly watches: NonNullable<PacedPlan['watches']>;
}

interface Totals {
  readonly seconds: number;
  readonly cpu: readonly number[];
  readonly memory: readonly number[];
  readonly expired: number;
  readonly notUp: number;
}

export const mixedScenario: Scenario = {
  name: 'mixed',
  title: 'Mixed load of a fleet',
  quick: false,
  async run(stage): Promise<Measured> {
    const count = stage.settings.quick ? instances.quick : instances.full;
    const rows: Row[] = [];
    for (const node of stage.nodes) {
      const manifest = await stage.startManifest({ env: { MANIFEST_REMOVE_AFTER: String(removeAfterSeconds) }, node });
      const kinds = await prepareManifest(stage, manifest, count);
      for (const heartbeats of kinds) {
        const rest = await restOfManifest(manifest);
        // A cold start: all instances are unknown, and the first heartbeat of each changes its status.
        await restart(manifest);
        rows.push(...(await measure(stage, manifest, heartbeats, rest, count)));
      }
      await stage.end(manifest);
    }
    const etcd = stage.settings.brief ? null : await stage.startEtcd();
    if (etcd) {
      await stage.onlyRuns(etcd);
      stage.say('  etcd: writing keys and granting leases');
      await seed(stage, etcd, count);
      const leases = await grantLeases(etcd.grpcTargets[0] ?? '', count);
      const request = await probed(etcd.grpcTargets[0] ?? '', workloads.keepAliveEtcd(leases, 'stream'), {
        less: 1,
        more: 8,
      });
      const keepAlives = { operation: 'LeaseKeepAlive', request, perMessage: 1 };
      rows.push(...(await measure(stage, etcd, keepAlives, await restOfEtcd(etcd), count)));
      await expectKeys(etcd.grpcTargets[0] ?? '', count);
    }
    return {
      method: `All members are killed and start again. Then ${count} instances in ${workloads.servicesCount} services report every ${heartbeatEverySeconds} s over ${streams} streams; ${getsPerSecond} linearizable gets of one instance, ${registrationsPerSecond} re-registrations a second and ${streams} watches, one for each service; everything through all members over ${connections} connections of each kind, for ${measureMs.full / 1_000} s. Requests come at fixed times, and their latency counts from then on.${etcd ? ' etcd: keys without a lease and as many leases beside them.' : ''} A batch has ${workloads.batchSize} heartbeats.`,
      columns: [
        { key: 'perSecond', title: 'requests/s' },
        { key: 'p50Ms', title: 'p50', unit: 'ms' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'p999Ms', title: 'p99.9', unit: 'ms' },
        { key: 'failures', title: 'failures' },
        { key: 'falseUnhealthy', title: 'false unhealthy' },
        { key: 'notUp', title: 'not up at the end' },
        { key: 'watchesLost', title: 'watches lost' },
        { key: 'cpu', title: 'CPU of each member', unit: '% of a core' },
        { key: 'memory', title: 'memory of each member', unit: 'MiB' },
        { key: 'lateP99Ms', title: 'generator late, p99', unit: 'ms' },
      ],
      rows,
    };
  },
};

async function prepareManifest(stage: Stage, manifest: ManifestSystem, count: number): Promise<Heartbeats[]> {
  stage.say(`  manifest: registering ${count} instances`);
  await seed(stage, manifest, count);
  const target = manifest.grpcTargets[0] ?? '';
  const exact = { less: 0, more: 0 };
  return [
    {
      operation: 'heartbeats in batches',
      request: await probed(target, workloads.heartbeatStream('batch'), exact),
      perMessage: workloads.batchSize,
    },
    {
      operation: 'heartbeats one by one',
      request: await probed(target, workloads.heartbeatStream('one'), exact),
      perMessage: 1,
    },
  ];
}

async function restOfManifest({ grpcTargets }: ManifestSystem): Promise<Rest> {
  const target = grpcTargets[0] ?? '';
  const watches = { ...workloads.watchManifest, targets: grpcTargets, connections };
  return {
    get: await probed(target, workloads.getInstanceGrpc, { less: 40, more: 40 }),
    register: await probed(target, workloads.registerGrpc, { less: 12, more: 12 }),
    watches,
  };
}

async function restOfEtcd({ grpcTargets }: System): Promise<Rest> {
  const target = grpcTargets[0] ?? '';
  return {
    get: await probed(target, workloads.rangeInstanceEtcd, { less: 8, more: 8 }),
    register: await probed(target, workloads.putEtcd, { less: 2, more: 8 }),
    watches: { ...workloads.watchEtcd, targets: grpcTargets, connections },
  };
}

async function measure(
  stage: Stage,
  system: System,
  heartbeats: Heartbeats,
  { get, register, watches }: Rest,
  count: number,
): Promise<Row[]> {
  const { grpcTargets: targets } = system;
  const messages = count / heartbeats.perMessage;
  const common = { targets, connections, streams };
  const durationMs = stage.settings.quick ? measureMs.quick : measureMs.full;
  const plan: PacedPlan = {
    warmUpMs,
    durationMs,
    watches,
    flows: [
      {
        ...common,
        name: heartbeats.operation,
        request: heartbeats.request,
        perSecond: messages / heartbeatEverySeconds,
        numbers: { first: 0, count: messages },
      },
      { ...common, name: 'get', request: get, perSecond: getsPerSecond, numbers: { first: 0, count } },
      {
        ...common,
        name: 'register',
        request: register,
        perSecond: registrationsPerSecond,
        numbers: { first: 0, count },
      },
    ],
  };
  const expiredBefore = await expiries(system);
  let cpuBefore: readonly number[] = [];
  let startedMs = 0;
  const result = await stage.pacedLoad(plan, () => {
    cpuBefore = system.pids().map((pid) => cpuSecondsOf([pid]));
    startedMs = performance.now();
  });
  const seconds = (performance.now() - startedMs) / 1_000;
  const cpu = system.pids().map((pid, i) => ((cpuSecondsOf([pid]) - (cpuBefore[i] ?? 0)) / seconds) * 100);
  const memory = system.pids().map((pid) => residentBytesOf(pid) / 2 ** 20);
  const expired = (await expiries(system)) - expiredBefore;
  return describe(system, heartbeats, result, {
    seconds: durationMs / 1_000,
    cpu,
    memory,
    expired,
    notUp: await notUp(system),
  });
}

/** Instances that are not up, when the load has ended. */
async function notUp(system: System): Promise<number> {
  if (!('metrics' in system)) return 0;
  const samples = samplesOf(await (system as ManifestSystem).metrics(0), 'manifest_services_total');
  return sumOf(samples.filter(({ labels }) => labels.status !== 'up'));
}

function describe(
  system: System,
  { operation }: Heartbeats,
  result: PacedResult,
  { seconds, cpu, memory, expired, notUp }: Totals,
): Row[] {
  return result.flows.map(
    (flow, i): Row => ({
      case: operation,
      system: labelOf(system),
      operation: flow.name,
      values: {
        perSecond: flow.operations / seconds,
        p50Ms: flow.latencyMs.p50,
        p99Ms: flow.latencyMs.p99,
        p999Ms: flow.latencyMs.p999,
        failures: flow.failures,
        falseUnhealthy: i === 0 && system.name === 'manifest' ? expired : null,
        notUp: i === 0 && system.name === 'manifest' ? notUp : null,
        watchesLost: i === 0 ? result.watchesLost : null,
        cpu: i === 0 ? each(cpu) : null,
        memory: i === 0 ? each(memory) : null,
        lateP99Ms: i === 0 ? result.lateMs.p99 : null,
      },
    }),
  );
}

function each(values: readonly number[]): string {
  return values.map((value) => value.toFixed(0)).join(' / ');
}

/** Instances that turned unhealthy or were removed so far; etcd has leases only. */
async function expiries(system: System): Promise<number> {
  if (!('metrics' in system)) return 0;
  const manifest = system as ManifestSystem;
  const counts = await Promise.all(
    manifest.grpcTargets.map(async (_, i) => sumOf(samplesOf(await manifest.metrics(i), 'manifest_expiries_total'))),
  );
  return Math.max(...counts);
}

async function expectKeys(target: string, count: number): Promise<void> {
  const client = etcdClient(target);
  try {
    const range = { key: Buffer.from('/bench/'), range_end: Buffer.from('/bench0'), count_only: true };
    const answer = await callEtcd(client, 'KV/Range', range, 30_000);
    if (Number(answer.count) !== count) throw new Error(`etcd has ${answer.count} keys of ${count}.`);
  } finally {
    client.close();
  }
}
