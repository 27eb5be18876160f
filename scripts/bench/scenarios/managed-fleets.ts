import { labelOf, type Round } from '../compare.ts';
import { type FleetWriter, servicesOfAgent, writeAsAgents, writeAsSource } from '../fleet-writers.ts';
import { probed } from '../probe.ts';
import { cpuMeter, largestMibOf } from '../process-usage.ts';
import { servicesCount } from '../records.ts';
import { digits } from '../report/table.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import { getGrpc, watchesOf } from '../workloads.ts';

const writers = { 'host agents': writeAsAgents, 'a source': writeAsSource };
const connections = 102;
const lookupsPerSecond = 50;

export const managedFleetsScenario = (count = 100_000, durationMs = 30_000): Scenario => ({
  name: 'managed-fleets',
  title: `${digits(count)} instances from host agents, and from a source`,
  async run(stage) {
    const { previous } = stage.settings;
    const rows: Row[] = [];
    for (const [name, write] of Object.entries(writers)) {
      for (const variant of previous === undefined ? [{}] : [{}, { program: previous }]) {
        const system = await stage.startManifest(variant);
        const values = await measureManagedFleet(stage, system, write, count, durationMs);
        rows.push({ case: name, system: labelOf(system), operation: 'lookup', values });
        await stage.end(system);
      }
    }
    return {
      method: `${digits(count / servicesOfAgent)} simulated host agents each register ${servicesOfAgent} instances with an HTTP check, and renew them in one batch, with the requests of the real agent but over shared connections. In another cluster, a source writes the instances that the sync with Kubernetes makes of ${digits(count)} pods. Then each of the ${digits(servicesCount)} services has a watch, and ${lookupsPerSecond} linearizable lookups a second read whole services in turn for ${durationMs / 1_000} s. Each case runs once. Memory is the resident size of the largest member.`,
      columns: [
        { key: 'seconds', title: 'time to register', unit: 's' },
        { key: 'unreadMemory', title: 'memory before the reads', unit: 'MiB' },
        { key: 'memory', title: 'memory', unit: 'MiB' },
        { key: 'cpu', title: 'CPU of a member', unit: '% of a core' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'failed', title: 'failed or unanswered lookups' },
        { key: 'notUp', title: 'not up at the end' },
      ],
      rows,
    };
  },
});

export async function measureManagedFleet(
  stage: Stage,
  system: ManifestSystem,
  write: FleetWriter,
  count: number,
  durationMs: number,
): Promise<Round> {
  const ending = new AbortController();
  const [pids, targets, beganMs] = [system.pids(), system.grpcTargets, performance.now()];
  try {
    await write(system.cluster, count, AbortSignal.any([stage.signal, ending.signal]));
    const filled = { seconds: (performance.now() - beganMs) / 1_000, unreadMemory: largestMibOf(pids) };
    // The instances of different services differ in their addresses and in the number of their interfaces.
    const bytes = (100 * count) / servicesCount;
    const request = await probed(targets[0] ?? '', getGrpc('linearizable'), { less: bytes, more: bytes });
    const numbers = { first: 0, count: servicesCount };
    const flow = { name: 'lookup', targets, connections, streams: 0, request, perSecond: lookupsPerSecond, numbers };
    const watches = { ...watchesOf('manifest'), targets, connections };
    const cpu = cpuMeter(pids);
    const [lookups] = (await stage.pacedLoad({ warmUpMs: 0, durationMs, flows: [flow], watches }, () => {})).flows;
    const used = { memory: largestMibOf(pids), cpu: cpu() };
    const { headers } = await system.cluster.get(0, '/v1/services?name=bench-&status=up&limit=1');
    return {
      ...filled,
      ...used,
      p99Ms: Number(lookups?.latencyMs.p99),
      failed: Number(lookups?.failures) + Number(lookups?.unanswered),
      notUp: count - Number(headers.get('x-total-count')),
    };
  } finally {
    ending.abort();
  }
}
