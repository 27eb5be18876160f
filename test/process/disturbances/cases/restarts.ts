/** Safe restarts of all instances begin together. The member decides their order, so each contender runs its own. */

import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, freePorts, patientRequests } from '../../../harness/cluster.ts';
import { call, registration } from '../../../harness/rest.ts';
import { noInstallation } from '../../no-installation.ts';
import { until } from '../../released-packages/load.ts';
import { commandOf, programOf } from '../../released-packages/packages.ts';
import type { Counts, CountsByVariant } from '../measures.ts';
import { listInstances } from '../services.ts';
import { type Case, makeServiceName, runVariants, type Trial } from '../trial.ts';

/** An instance is down for this long, so that restarts overlap unless the member orders them. */
const restartMs = 6_000;

/** No service declares a minimum. */
const services = {
  'one instance': { size: 1, checks: [{ type: 'http', interval: 1 }] },
  checked: { size: 2, checks: [{ type: 'http', interval: 1 }] },
  unchecked: { size: 2, checks: [] },
} as const;

type Variant = keyof typeof services;

async function listen(server: Server, port: number): Promise<string> {
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function restartAll(trial: Trial, variant: Variant): Promise<Counts> {
  const [name, { size, checks }] = [makeServiceName(), services[variant]];
  const instances = (await freePorts(size)).map((port) => ({ port, server: createServer((_, out) => out.end('ok')) }));
  const counts = { outages: 0, refusedDrains: size };
  // The command of a restart calls this server with the position of its instance.
  const supervisor = createServer(async ({ url = '' }, response) => {
    const { port, server } = instances[Number(url.slice(1))] as (typeof instances)[number];
    server.close().closeAllConnections();
    counts.refusedDrains--;
    if (size > 1 && instances.every((each) => !each.server.listening)) counts.outages++;
    await sleep(restartMs);
    await listen(server, port);
    response.end();
  });
  trial.hooks.onTestFinished(() => {
    for (const { server } of [...instances, { server: supervisor }]) server.close().closeAllConnections();
  });
  const supervisorUrl = await listen(supervisor, 0);
  for (const [at, { port, server }] of instances.entries()) {
    const body = registration(name, `instance-${at}`, {
      permanent: true,
      interfaces: { REST: await listen(server, port) },
    });
    const register = () => call(trial.registry, 'POST', '/v1/services', { ...body, checks });
    await until('a registration', async () => (await register()).status < 300);
  }
  await until('all instances are up', async () =>
    (await listInstances(trial, name)).every(({ status }) => status === 'up'),
  );

  const env = { ...noInstallation, MANIFEST_URL: trial.registry };
  const restart = (at: number): Promise<string> => {
    const command = [process.execPath, '-e', `fetch('${supervisorUrl}/${at}')`];
    return commandOf(trial.contender.root, ['drain', name, `instance-${at}`, '--wait', '120s', '--', ...command], env);
  };
  await Promise.allSettled(instances.map((_, at) => restart(at)));
  return counts;
}

async function restartInParallel(shared: Trial): Promise<CountsByVariant> {
  const cluster = await Cluster.start({
    hasDefaultTimers: true,
    nodes: 1,
    env: patientRequests,
    program: programOf(shared.contender.root),
  });
  shared.hooks.onTestFinished(() => cluster.stop());
  const trial = { ...shared, registry: cluster.url(0) };
  return runVariants(Object.keys(services) as Variant[], (variant) => restartAll(trial, variant));
}

export const restartCases: readonly Case[] = [{ title: 'all instances restart in parallel', run: restartInParallel }];
