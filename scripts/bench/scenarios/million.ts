import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { labelOf, type Round } from '../compare.ts';
import { Hosts, instancesOfHost } from '../million/hosts.ts';
import { restoreFleet } from '../million/restore.ts';
import { latencyOf } from '../percentiles.ts';
import { cpuMeter, cpuSecondsOf, largestMibOf, peakBytesOf } from '../process-usage.ts';
import { digits } from '../report/table.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';

/** These are the options that scripts/bench/RESULTS.md recommends for a million instances. */
const env = {
  NODE_OPTIONS: '--max-old-space-size=12288',
  MANIFEST_ELECTION_TIMEOUT_MS: '3000',
  MANIFEST_LEADER_WAIT_MS: '5000',
};

const intervalMs = 10_000;
const startTimeoutMs = 300_000;
const patienceForMetricsMs = 20_000;
/** These are bounds of the members' histogram of the event loop's delay. */
const pauseSeconds = ['0.25', '1', '2.5', '5'];
const mib = 2 ** 20;

export const millionScenario = (count = 1_000_000, minuteMs = 60_000): Scenario => ({
  name: 'million',
  title: `${digits(count)} instances with batches of heartbeats`,
  async run(stage) {
    const { previous } = stage.settings;
    const rows: Row[] = [];
    for (const variant of previous === undefined ? [{}] : [{}, { program: previous }]) {
      const system = await stage.startManifest({ env, ...variant });
      rows.push(...(await measure(stage, system, count, minuteMs)));
      await stage.end(system);
    }
    return {
      method: `One member restores a backup with ${digits(count)} instances, and sends it to the two others when they start. They have a heap of 12,288 MiB, an election timeout of 3 s and a wait for the leader of 5 s. From the start on, ${digits(count / instancesOfHost)} hosts with their own loopback addresses each renew ${digits(instancesOfHost)} instances with one gRPC call every 10 s. The five minutes begin with the first successful batch. A host waits up to 30 s for a response before it sends its next batch, so an overloaded cluster gets fewer heartbeats. The first heartbeat of each instance changes its status from unknown to up. A pause is a delay of a member's timer, which includes the time that the member waits for a core. Pauses and elections are those of all members together. Memory and disk are those of the largest member.`,
      columns: [
        { key: 'seconds', title: 'time', unit: 's' },
        { key: 'cpu', title: 'CPU of a member', unit: '% of a core' },
        { key: 'memory', title: 'memory', unit: 'MiB' },
        { key: 'peakMemory', title: 'most memory so far', unit: 'MiB' },
        { key: 'quota', title: 'counted for the quota', unit: 'MiB' },
        { key: 'renewed', title: 'heartbeats a second' },
        { key: 'p50Ms', title: 'p50', unit: 'ms' },
        { key: 'p99Ms', title: 'p99', unit: 'ms' },
        { key: 'failed', title: 'failed batches' },
        ...pauseSeconds.map((seconds) => ({ key: `pauses over ${seconds}`, title: `pauses over ${seconds} s` })),
        { key: 'elections', title: 'elections' },
        { key: 'expiries', title: 'expiries' },
        { key: 'notUp', title: 'not up at the end' },
        { key: 'disk', title: 'disk', unit: 'MiB' },
        { key: 'backup', title: 'backup', unit: 'MiB' },
      ],
      rows,
    };
  },
});

async function measure(stage: Stage, system: ManifestSystem, count: number, minuteMs: number): Promise<Row[]> {
  const rows: Row[] = [];
  const add = (name: string, values: Round): void => {
    rows.push({ case: name, system: labelOf(system), operation: 'batches', values });
    // The figures are printed at once, so that they are not lost if a member ends later.
    stage.say(
      `  ${name}: ${Object.entries(values)
        .map(([key, value]) => `${key} ${digits(value)}`)
        .join(', ')}`,
    );
  };
  const backup = (await restoreFleet(stage, system, count)) / mib;
  const hosts = new Hosts(system.grpcTargets, count / instancesOfHost, intervalMs);
  stage.say('  The backup is restored, and the members start.');
  const startedMs = performance.now();
  for (const i of system.grpcTargets.keys()) system.startMember(i);
  // The leases run as soon as the leader serves, which is more than a minute before the other members have the data.
  hosts.start();
  try {
    while (hosts.take().latenciesMs.length === 0) {
      if (performance.now() - startedMs > startTimeoutMs) throw new Error('No batch of heartbeats has succeeded.');
      await sleep(500, undefined, { signal: stage.signal });
      expectAllRunning(system);
    }
    const seconds = (performance.now() - startedMs) / 1_000;
    const pids = system.pids();
    add('start', { seconds, cpu: (100 * cpuSecondsOf(pids)) / seconds / pids.length, ...sizesOf(system), backup });
    let [cpu, beganMs] = [cpuMeter(pids), performance.now()];
    for (const [name, minutes] of [
      ['the first minute', 1],
      ['the next four minutes', 4],
    ] as const) {
      await sleep(minutes * minuteMs, undefined, { signal: stage.signal });
      expectAllRunning(system);
      const seconds = (performance.now() - beganMs) / 1_000;
      const { latenciesMs, failed } = hosts.take();
      const latency = latenciesMs.length > 0 && latencyOf(Float64Array.from(latenciesMs));
      const renewed = (latenciesMs.length * instancesOfHost) / seconds;
      const used = { seconds, cpu: cpu(), ...sizesOf(system), renewed, failed };
      [cpu, beganMs] = [cpuMeter(pids), performance.now()];
      add(name, { ...used, ...(latency && { p50Ms: latency.p50, p99Ms: latency.p99 }) });
    }
    // A member may be too overloaded to return its metrics while the hosts send.
    setTimeout(() => hosts.stop(), patienceForMetricsMs).unref();
    add('the whole run', eventsIn(await metricsOf(stage, system)));
    return rows;
  } finally {
    hosts.stop();
  }
}

function expectAllRunning(system: ManifestSystem): void {
  const ended = system.cluster.members.findIndex(({ child }) => !child);
  if (ended >= 0) throw new Error(`A member has ended:\n${system.lastWords(ended)}`);
}

/** Returns the metrics of all members as one text. An overloaded member is asked again until it responds. */
async function metricsOf(stage: Stage, system: ManifestSystem): Promise<string> {
  const of = async (member: number): Promise<string> => {
    for (const untilMs = performance.now() + startTimeoutMs; performance.now() < untilMs;) {
      expectAllRunning(system);
      const text = await system.metrics(member).catch(() => '');
      if (text.includes('manifest_raft_term')) return text;
      await sleep(200, undefined, { signal: stage.signal });
    }
    throw new Error(`A member returned no metrics for ${startTimeoutMs} ms.`);
  };
  return (await Promise.all(system.grpcTargets.map((_, i) => of(i)))).join('\n');
}

/** Returns what the members have counted since they started. */
function eventsIn(metrics: string): Round {
  const total = (name: string, le?: string): number =>
    sumOf(samplesOf(metrics, name).filter(({ labels }) => labels.le === le));
  const buckets = 'manifest_event_loop_delay_seconds_bucket';
  const longerThan = (le: string): number => total(buckets, '+Inf') - total(buckets, le);
  const largest = (samples: readonly { readonly value: number }[]) => Math.max(0, ...samples.map(({ value }) => value));
  const notUp = samplesOf(metrics, 'manifest_services_total').filter(({ labels }) => labels.status !== 'up');
  const statuses = [...new Set(notUp.map(({ labels }) => labels.status))];
  return {
    ...Object.fromEntries(pauseSeconds.map((seconds) => [`pauses over ${seconds}`, longerThan(seconds)])),
    elections: total('manifest_elections_total'),
    // Every member counts every expiry.
    expiries: total('manifest_expiries_total') / samplesOf(metrics, 'manifest_raft_term').length,
    // A member omits these gauges if it cannot read the state in time.
    ...(notUp.length > 0 && {
      notUp: statuses.reduce((sum, one) => sum + largest(notUp.filter(({ labels }) => labels.status === one)), 0),
    }),
    quota: largest(samplesOf(metrics, 'manifest_registered_bytes')) / mib,
  };
}

function sizesOf(system: ManifestSystem): Round {
  const pids = system.pids();
  return {
    memory: largestMibOf(pids),
    peakMemory: Math.max(...pids.map(peakBytesOf)) / mib,
    disk: Math.max(...pids.map((_, i) => bytesBelow(system.dataDirectory(i)))) / mib,
  };
}

function bytesBelow(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  // A member can delete a file after the directory was read.
  return names.reduce((sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}
