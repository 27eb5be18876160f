/**
 * Counts the calls that fail while one of four instances fails or one user is limited, for calls by name and for a tuned HAProxy. All columns of
 * a row get the same requests at the same time, each with instances of its own.
 */
import { ManifestClient } from '../../../src/client/index.ts';
import { freePorts, startCluster } from '../../../test/harness/cluster.ts';
import { httpLibraries } from '../../../test/harness/http-libraries.ts';
import { howToInstallPackages } from '../../../test/harness/python.ts';
import { type Caller, callsAtOnce, haproxy, type Service, throughHaproxy, withFetch, withHttpx } from './callers.ts';
import { type Fault, faults, instanceCount, startInstances } from './instances.ts';

const warmUpCalls = 32;
const measuredCalls = 480;

/** Calls that are open when the fault begins fail by chance, in every column. */
const margin = callsAtOnce / 2;

if (!httpLibraries.every(Boolean))
  throw new Error(`The benchmark needs the HTTP libraries of Python. ${howToInstallPackages}`);
if (!haproxy) throw new Error('The benchmark needs HAProxy. Install the package "haproxy".');

/** The argument selects the rows whose titles contain it. */
const [selected = ''] = process.argv.slice(2);
const rows = Object.entries({ ...faults, 'is healthy like the others, and one user gets 429': undefined }).filter(
  ([title]) => title.includes(selected),
);
if (rows.length === 0) throw new Error('Usage: npm run tool -- bench:haproxy [PART_OF_THE_TITLE_OF_A_ROW]');

const cluster = await startCluster({ nodes: 1 });
const client = new ManifestClient(cluster.urls);

/** Returns how many of the measured calls have failed. Without a fault, one user is limited. */
async function measure(
  name: string,
  startCaller: (service: Service) => Caller | Promise<Caller>,
  fault: Fault | undefined,
): Promise<number> {
  const ports = await freePorts(instanceCount);
  const instances = await startInstances(ports);
  let caller: Caller | undefined;
  try {
    // The registry notices none of the faults, so the callers must cope by themselves.
    const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
    for (const port of ports) {
      const interfaces = { REST: `http://127.0.0.1:${port}` };
      await client.register({ name, id: `${name}-${port}`, version: '1.0.0', ttl, interfaces });
    }
    caller = await startCaller({ name, ports, registryUrl: cluster.url(0) });
    if ((await caller.failuresOf(warmUpCalls)) > 0) throw new Error(`Calls to ${name} have failed without a fault.`);
    if (fault) instances.fail(fault);
    else instances.limitOneUser();
    return await caller.failuresOf(measuredCalls, !fault);
  } finally {
    caller?.stop();
    instances.stop();
  }
}

try {
  const worse: string[] = [];
  console.log(`Failed calls of ${measuredCalls}:\n`);
  console.log('| one of four instances | `fetch` | httpx | HAProxy |\n| --- | --- | --- | --- |');
  for (const [row, [title, fault]] of rows.entries()) {
    const [byFetch, byHttpx, byHaproxy] = await Promise.all([
      measure(`fetch-${row}`, withFetch, fault),
      measure(`httpx-${row}`, withHttpx, fault),
      measure(`haproxy-${row}`, throughHaproxy, fault),
    ]);
    console.log(`| ${[title, byFetch, byHttpx, byHaproxy].join(' | ')} |`);
    for (const [library, failures] of Object.entries({ fetch: byFetch, httpx: byHttpx }))
      if (failures > byHaproxy + margin)
        worse.push(`If an instance ${title}, ${failures} calls fail with ${library}, and ${byHaproxy} behind HAProxy.`);
  }
  if (worse.length > 0) {
    console.error(`\nCalls by name may lose at most ${margin} calls more than HAProxy.\n${worse.join('\n')}`);
    process.exitCode = 1;
  }
} finally {
  client.close();
  await cluster.stop();
}
