import { waitFor } from '../../test/harness/wait-for.ts';
import type { LoadPlan } from './load/load.ts';
import { probed } from './probe.ts';
import type { Stage } from './scenario.ts';
import type { System } from './systems/system.ts';
import { batchSize, heartbeatStream, registerEtcd, registerGrpc } from './workloads.ts';

const inFlight = 256;
const maxMs = 1_800_000;

/** After a longer load, the first instances can be unhealthy, which adds revisions. */
const exactForSeconds = 25;

/** Members that were stopped a moment ago can change their own instances. */
const ownChanges = 12;

/** Stops the other systems, and registers the instances. */
export async function seed(stage: Stage, system: System, count: number): Promise<void> {
  await stage.onlyRuns(system);
  await registerAll(stage, system, count);
}

/** Registers the instances 0 to `count` - 1, in etcd each with a lease, and checks that they are all there. */
export async function registerAll(stage: Stage, system: System, count: number): Promise<void> {
  const before = await system.revision();
  const unprobed = { ...(system.name === 'manifest' ? registerGrpc : registerEtcd), access: system.access };
  const request = await probed(system.grpcTargets[0] ?? '', unprobed, { less: 12, more: 12 });
  const plan: LoadPlan = {
    targets: system.grpcTargets,
    request,
    inFlight: Math.min(inFlight, count),
    durationMs: maxMs,
    requests: count,
    numbers: { first: 0, count },
  };
  const term = await system.term();
  const { seconds } = await stage.load(plan).catch(async (error: Error) => {
    const elections = (await system.term()) === term ? 'without an election' : 'with an election';
    throw new Error(`The registrations at ${system.name} failed, ${elections}. ${error.message}`);
  });
  const grown = (await system.revision()) - before;
  // The probe wrote number 0 as well.
  if (grown < count + 1 || (grown > count + 1 + ownChanges && seconds < exactForSeconds))
    throw new Error(`${count + 1} records were to be written, and there are ${grown} new revisions.`);
}

/** Sends a heartbeat for each instance of Manifest, so that all are `up`, as in a fleet that was working before a restart. */
export async function renewAll(stage: Stage, { name, grpcTargets: targets }: System, count: number): Promise<void> {
  if (name !== 'manifest') return;
  const requests = count / batchSize;
  const renew = async () => {
    const request = await probed(targets[0] ?? '', heartbeatStream('batch'), { less: 0, more: 0 });
    const numbers = { first: 0, count: requests };
    return stage.load({ targets, request, inFlight: 12, durationMs: maxMs, requests, numbers });
  };
  // A cluster that was stopped until now can hold an election, during which heartbeats fail.
  await waitFor(async () => stage.signal.aborted || renew(), {
    timeoutMs: 120_000,
    what: 'heartbeats of all instances',
  });
  stage.signal.throwIfAborted();
}
