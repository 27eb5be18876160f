import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { ManifestClient } from '../../../src/client/index.ts';
import { AssertionFailure, fastProgram } from '../../../test/harness/cluster.ts';
import { ApiServer } from '../../../test/harness/kubernetes-api-server.ts';
import { call } from '../../../test/harness/rest.ts';
import { toolPath } from '../../../test/harness/tools.ts';
import { waitFor } from '../../../test/harness/wait-for.ts';
import { latencyOf } from '../percentiles.ts';
import type { Measured, Row, Scenario, Stage } from '../scenario.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import {
  createWorkload,
  endpointsOfAService,
  hasImported,
  importedService,
  movePod,
  namespace,
  serviceName,
  services,
  sliceWritesOf,
} from '../systems/kubernetes-workload.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';

const source = 'bench';
const changes = 20;
const pauseMs = 200;
const idleMs = 15_000;
const timeoutMs = 60_000;

export const syncScenario: Scenario = {
  name: 'sync',
  title: 'Syncing 10,000 endpoints from Kubernetes',
  async run(stage) {
    const missing = ['etcd', 'openssl', 'kube-apiserver'].filter((name) => toolPath(name) === '');
    if (missing.length > 0) throw new Error(`These programs are missing: ${missing.join(', ')}. See --help.`);
    const server = await ApiServer.start({ hasControllers: false });
    try {
      await createWorkload(server);
      return await measure(stage, await stage.startManifest(), server);
    } finally {
      await server.stop();
    }
  },
};

async function measure(stage: Stage, system: ManifestSystem, server: ApiServer): Promise<Measured> {
  const { cluster } = system;
  const interfaces = { REST: 'http://10.3.0.1:8080' };
  const imported = { name: importedService, id: 'machine', version: '1.0.0', interfaces, permanent: true };
  const { status } = await call(cluster.url(0), 'POST', '/v1/services', imported);
  if (status >= 300) throw new Error(`A registration got the status ${status}.`);

  /** @param work returns the times that it has measured */
  const phase = async (name: string, work: () => Promise<readonly number[]>): Promise<Row> => {
    const before = await countsOf(system, server);
    const times = await work();
    const after = await countsOf(system, server);
    const latency = times.length > 0 ? latencyOf(Float64Array.from(times)) : null;
    const values = {
      p50Ms: latency?.p50 ?? null,
      worstMs: times.length > 1 ? (latency?.worst ?? null) : null,
      events: after.events - before.events,
      sourceWrites: after.sourceWrites - before.sourceWrites,
      sliceWrites: after.sliceWrites - before.sliceWrites,
    };
    stage.say(`  ${name}: done`);
    return { case: name, system: system.name, operation: 'sync', values };
  };

  let sync: ChildProcess | undefined;
  const firstSync = async (): Promise<number[]> => {
    const startedMs = performance.now();
    const flags = ['--source', source, '--kubeconfig', server.kubeconfig, '--import-namespace', namespace];
    const child = spawn(process.execPath, [fastProgram(), 'sync', 'kubernetes', ...flags], {
      env: { MANIFEST_URL: cluster.urls.join() },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    sync = child;
    const isComplete = async () => {
      if (child.exitCode !== null || stage.signal.aborted) throw new AssertionFailure('The sync has ended early.');
      const [record] = (await call(cluster.url(0), 'GET', '/v1/sources')).body.sources;
      return (record?.state === 'current' && record.instances === services * endpointsOfAService) || undefined;
    };
    await waitFor(isComplete, { timeoutMs, what: 'the first sync' });
    const tookMs = performance.now() - startedMs;
    await waitFor(async () => (await hasImported(server)) || undefined, { timeoutMs, what: 'the imported slice' });
    return [tookMs];
  };

  try {
    return {
      method: `\`chora-manifest sync kubernetes\` runs between a real kube-apiserver and three members, all on one machine. It exports ${services} Services with ${endpointsOfAService} endpoints each, and imports one service. The first sync is timed from the start of the process until the source is current and has all instances. A change gives one pod another address, and is timed from the request to Kubernetes until a watch of Manifest has the event. The writes to the source include the renewals of its lease.`,
      columns: [
        { key: 'p50Ms', title: 'time or median', unit: 'ms' },
        { key: 'worstMs', title: 'slowest change', unit: 'ms' },
        { key: 'events', title: 'events in Manifest' },
        { key: 'sourceWrites', title: 'writes to the source' },
        { key: 'sliceWrites', title: 'writes to Kubernetes' },
      ],
      rows: [
        await phase('first sync of 10,000 endpoints', firstSync),
        await phase(`${changes} later changes`, () => timeChanges(stage, system, server)).then(withoutOwnWrites),
        await phase(`${idleMs / 1_000} s without changes`, () => sleep(idleMs, [], { signal: stage.signal })),
      ],
    };
  } finally {
    sync?.kill('SIGKILL');
  }
}

/** The benchmark makes each change with one write to Kubernetes, which does not count for the sync. */
function withoutOwnWrites(row: Row): Row {
  return { ...row, values: { ...row.values, sliceWrites: Number(row.values.sliceWrites) - changes } };
}

async function timeChanges(stage: Stage, system: ManifestSystem, server: ApiServer): Promise<number[]> {
  const client = new ManifestClient(system.cluster.urls);
  const times: number[] = [];
  try {
    for (let service = 0; service < changes; service++) {
      const address = `10.2.0.${100 + service}`;
      const query = { name: serviceName(service), from: await system.revision() };
      const arrival = async (): Promise<number> => {
        for await (const event of client.watch(query, { signal: AbortSignal.timeout(timeoutMs) }))
          if (JSON.stringify(event).includes(address)) return performance.now();
        throw new Error(`The address ${address} did not arrive within ${timeoutMs / 1_000} s.`);
      };
      const send = async (): Promise<number> => {
        await sleep(pauseMs, null, { signal: stage.signal });
        const sentMs = performance.now();
        await movePod(server, service, address);
        return sentMs;
      };
      const [arrivedMs, sentMs] = await Promise.all([arrival(), send()]);
      times.push(arrivedMs - sentMs);
    }
    return times;
  } finally {
    client.close();
  }
}

async function countsOf(
  system: ManifestSystem,
  server: ApiServer,
): Promise<Record<'events' | 'sourceWrites' | 'sliceWrites', number>> {
  const texts = await Promise.all(system.grpcTargets.map((_, member) => system.metrics(member)));
  const sourceWrites = texts
    .flatMap((text) => ['http', 'grpc'].flatMap((api) => samplesOf(text, `manifest_${api}_requests_total`)))
    .filter(({ labels }) => Object.values(labels).some((value) => /\/sources\/|(Open|Change)Source/.test(value)));
  return {
    events: await system.revision(),
    sourceWrites: sumOf(sourceWrites),
    sliceWrites: await sliceWritesOf(server),
  };
}
