/** The command `drain` takes one server out of traffic, while the processes of the other server come and go. */

import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../../harness/cluster.ts';
import { noInstallation } from '../../no-installation.ts';
import { until } from '../../released-packages/load.ts';
import { commandOf } from '../../released-packages/packages.ts';
import type { CountsByVariant } from '../measures.ts';
import { listInstances, openResponse, type Service, type ServiceSettings, startService } from '../services.ts';
import { type Case, makeServiceName, type Trial } from '../trial.ts';

const exitCodeOfRefusal = 9;

const drainCount = 3;

const recycleEveryMs = 3_000;

/** With these times, a killed process stays listed as `up` for the whole case. */
const lastingTtl = { heartbeat_interval: 3, unhealthy_after: 300, remove_after: 600 };

interface Guarded extends ServiceSettings {
  readonly metadata: { readonly min_up: number };
}

function describeGuarded(min_up: number, more: Partial<ServiceSettings> = {}): Guarded {
  return { name: makeServiceName(), kind: 'node:http', ...more, metadata: { min_up } };
}

/** Counts the processes that respond at an address. The workers of a server take new connections in turn. */
async function countProcesses(server: Service): Promise<number> {
  const askForPid = async () => (await openResponse(server, '/pid')).body;
  const pids = new Set<string | undefined>();
  // A worker that is stopping can lose a connection.
  for (let count = 0; count < 30; count++) pids.add(await askForPid().catch(() => undefined));
  pids.delete(undefined);
  return pids.size;
}

/** Drains the target several times, and judges each result by the processes that respond at the other server. */
async function drainBeside(trial: Trial, settings: Guarded, target: Service, other: Service) {
  const env = { ...noInstallation, MANIFEST_URL: trial.registry };
  const drain = (...flags: string[]) =>
    commandOf(trial.contender.root, ['drain', settings.name, target.id, '--timeout', '60s', ...flags], env);
  const counts = { refusedDrains: 0, unsafeDrains: 0 };
  for (let count = 0; count < drainCount; count++) {
    const isSafe = (await countProcesses(other)) >= settings.metadata.min_up;
    const isGranted = await drain().then(
      () => true,
      (error) => (error.code === exitCodeOfRefusal ? false : Promise.reject(error)),
    );
    if (isGranted) await drain('--undo');
    if (isSafe && !isGranted) counts.refusedDrains++;
    if (!isSafe && isGranted) counts.unsafeDrains++;
  }
  return { drain: counts };
}

function untilAllHaveSentHeartbeats(trial: Trial, name: string): Promise<unknown> {
  return until('a heartbeat of each process', async () =>
    (await listInstances(trial, name)).every((each) => each.last_heartbeat > each.registered_at),
  );
}

async function drainBesideRecycledWorkers(trial: Trial): Promise<CountsByVariant> {
  const workers = 9;
  const settings = describeGuarded(workers - 2);
  const [port = 0] = await freePorts(1);
  const target = await startService(trial, settings);
  const other = await startService(trial, { ...settings, workers, port });
  const recycling = setInterval(() => other.program.send('recycle'), recycleEveryMs);
  try {
    // After this time, the workers have all ages, and their heartbeats are spread over the interval.
    await sleep(workers * recycleEveryMs);
    return await drainBeside(trial, settings, target, other);
  } finally {
    clearInterval(recycling);
  }
}

async function drainBesideKilledWorker(trial: Trial): Promise<CountsByVariant> {
  const workers = 2;
  const settings = describeGuarded(workers + 1, { ttl: lastingTtl });
  const target = await startService(trial, settings);
  const other = await startService(trial, { ...settings, workers });
  await untilAllHaveSentHeartbeats(trial, settings.name);
  const countListed = async (): Promise<number> => (await listInstances(trial, settings.name)).length;
  const formerCount = await countListed();
  other.program.send('kill');
  await until('the successor', async () => (await countListed()) > formerCount);
  return drainBeside(trial, settings, target, other);
}

async function drainBesideKilledServer(trial: Trial): Promise<CountsByVariant> {
  const settings = describeGuarded(2, { ttl: lastingTtl });
  const [port = 0] = await freePorts(1);
  const target = await startService(trial, settings);
  const predecessor = await startService(trial, { ...settings, port });
  await untilAllHaveSentHeartbeats(trial, settings.name);
  await predecessor.program.stop('SIGKILL');
  return drainBeside(trial, settings, target, await startService(trial, { ...settings, port }));
}

export const drainCases: readonly Case[] = [
  { title: 'a drain relies on recycled workers', run: drainBesideRecycledWorkers },
  { title: 'a drain would rely on a killed worker', run: drainBesideKilledWorker },
  { title: 'a drain would rely on a killed predecessor', run: drainBesideKilledServer },
];
