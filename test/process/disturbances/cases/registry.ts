/** The registry is killed and starts again, while served programs get calls by name. */

import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '../../../harness/cluster.ts';
import { call } from '../../../harness/rest.ts';
import type { Counts, CountsByVariant } from '../measures.ts';
import { listInstances, type ServerKind, startService } from '../services.ts';
import { readOrPay, Traffic } from '../traffic.ts';
import { type Case, runVariants, type Trial } from '../trial.ts';

const outageMs = 5_000;

/** Each instance sends a heartbeat within this time, even if its first one fails. */
const recoveryMs = 22_000;

/** Starts a service and its caller. Returns a function that calls during the restart, and then counts. */
async function prepareService(trial: Trial, kind: ServerKind): Promise<(restart: Promise<void>) => Promise<Counts>> {
  const traffic = new Traffic(trial, kind === 'node:http' ? 'fetch' : 'httpx');
  const start = () => startService(trial, { name: traffic.service, kind }, (each) => traffic.note(each));
  const first = await start();
  const readOrPayment = readOrPay(trial);
  await traffic.connect();

  // The calls survive a new release only if the caller follows the registry again.
  const replaceInstance = async () => {
    const successor = await start();
    await first.program.stop('SIGTERM');
    return successor;
  };
  return async (restart) => {
    await traffic.repeatDuring(restart, readOrPayment);
    const [listed] = await listInstances(trial, traffic.service);
    const isReachable =
      listed?.status === 'up' && (await call(String(listed.interfaces.REST), 'GET', '/pid')).status === 200;
    const successor = await traffic.repeatDuring(replaceInstance(), readOrPayment);
    await traffic.repeat(20, readOrPayment);
    await successor.program.stop('SIGKILL');
    return { ...traffic.count(), unreachableInstances: Number(!isReachable) };
  };
}

async function restartRegistry(shared: Trial): Promise<CountsByVariant> {
  const cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1 });
  shared.hooks.onTestFinished(() => cluster.stop());
  const trial = { ...shared, registry: cluster.url(0) };
  const services = {
    'node:http': await prepareService(trial, 'node:http'),
    'http.server': await prepareService(trial, 'http.server'),
  };
  const restart = (async () => {
    await cluster.kill(0);
    await sleep(outageMs);
    cluster.startMember(0);
    await cluster.ready();
    await sleep(recoveryMs);
  })();
  return runVariants(['node:http', 'http.server'], (kind) => services[kind](restart));
}

export const registryCases: readonly Case[] = [{ title: 'the registry restarts', run: restartRegistry }];
