/** `web` calls `orders`, which calls `billing`. All three run in staging, and a preview replaces the first two. */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages, projectDirectory } from '../../harness/python.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call, registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isMissing, startProgram } from '../programs/program.ts';
import { startBackend } from '../xds/backend.ts';
import { grpcJs, isFailure } from '../xds/callers.ts';
import { bootstrapFile, reaches, timeoutMs } from '../xds/setting.ts';

const preview = 'pr-12-on-staging';
const label = `${preview}.or-base`;
const addresses = { staging: '127.0.0.2', [preview]: '127.0.0.3' };

/** Starts a service, and gives its instance a gRPC server too. `orders` is written in Python, and the others in JavaScript. */
async function startLink(MANIFEST_URL: string, name: string, environment: keyof typeof addresses) {
  const PYTHONPATH = join(projectDirectory, 'clients/python/src');
  const options = { cwd: import.meta.dirname, env: { MANIFEST_URL, MANIFEST_ENVIRONMENT: environment, PYTHONPATH } };
  const [program, file] =
    name === 'orders' ? [process.env.PYTHON ?? 'python3', 'link.py'] : [process.execPath, 'link.mjs'];
  const child = startProgram(program, [file, name, addresses[environment]], options);
  const find = async () =>
    (await callAsAdmin(MANIFEST_URL, 'GET', `services/${name}/instances?environment=${environment}`))[0];
  const { id, interfaces } = await waitFor(find, { timeoutMs, what: `${name} in ${environment}` });
  const backend = await startBackend(`${name} in ${environment}`);
  onTestFinished(backend.kill);
  await callAsAdmin(MANIFEST_URL, 'PATCH', `services/${name}/${id}`, { interfaces: { gRPC: backend.address } });
  return {
    ask: async (path: string): Promise<string> =>
      (await call(interfaces.REST, 'GET', path, undefined, { timeoutMs })).body,
    stop: () => child.kill('SIGTERM') && once(child, 'exit'),
  };
}

/** A caller that chose among both environments would very probably show that in this many calls. */
const tenTimes = async (ask: () => Promise<string>) => [...new Set(await Promise.all(Array.from({ length: 10 }, ask)))];

test.skipIf(isMissing([...httpLibraries, toolPath('dig')], `Install dig. ${howToInstallPackages}`))(
  'a preview reaches its own services and otherwise those of staging, and staging never reaches the preview',
  async () => {
    const [dnsPort] = await freePorts(1);
    const cluster = await Cluster.start({
      hasDefaultTimers: true,
      nodes: 1,
      env: { MANIFEST_DNS_PORT: String(dnsPort) },
    });
    onTestFinished(() => cluster.stop());
    const url = cluster.url(0);
    const dig = async (name: string) => {
      const flags = ['@127.0.0.1', '-p', String(dnsPort), '+short', `${name}.service.manifest`];
      return (await promisify(execFile)(toolPath('dig'), flags)).stdout.trim();
    };
    const grpc = grpcJs.start(await bootstrapFile(cluster, '--url', url));
    onTestFinished(grpc.close);

    const [web, orders] = await Promise.all(
      ['web', 'orders', 'billing'].map((name) => startLink(url, name, 'staging')),
    );
    const [ownWeb, ownOrders] = await Promise.all(['web', 'orders'].map((name) => startLink(url, name, preview)));
    if (!web || !orders || !ownWeb || !ownOrders) throw new Error('A service has not started.');
    const expectStagingToBeAlone = async () => {
      expect(await tenTimes(() => web.ask('/orders/billing'))).toEqual([
        'web in staging, orders in staging, billing in staging',
      ]);
      expect(await tenTimes(() => orders.ask('/web'))).toEqual(['orders in staging, web in staging']);
      for (const name of ['orders', 'staging.orders', 'billing']) {
        expect(await dig(name)).toBe(addresses.staging);
        await reaches(grpc, name, [`${name.replace('staging.', '')} in staging`]);
      }
    };
    await expectStagingToBeAlone();

    const callsOfBilling = async () =>
      [await tenTimes(() => ownWeb.ask('/billing')), await tenTimes(() => ownOrders.ask('/billing'))].flat();
    const both = (outcome: string) => [`web in ${preview}, ${outcome}`, `orders in ${preview}, ${outcome}`];
    expect(await tenTimes(() => ownWeb.ask('/orders/billing'))).toEqual([
      `web in ${preview}, orders in ${preview}, billing in staging`,
    ]);
    expect(await tenTimes(() => ownOrders.ask('/web'))).toEqual([`orders in ${preview}, web in ${preview}`]);
    expect(await callsOfBilling()).toEqual(both('billing in staging'));
    expect([await dig(`${label}.orders`), await dig(`${label}.billing`)]).toEqual([
      addresses[preview],
      addresses.staging,
    ]);
    await reaches(grpc, `${label}.orders`, [`orders in ${preview}`]);
    await reaches(grpc, `${label}.billing`, ['billing in staging']);

    // The preview gets its own `billing`, which neither listens nor sends heartbeats.
    const [deadPort] = await freePorts(1);
    const broken = registration('billing', 'broken', {
      interfaces: { REST: `http://${addresses[preview]}:${deadPort}`, gRPC: `${addresses[preview]}:${deadPort}` },
      metadata: { environment: preview },
      ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 600 },
    });
    await callAsAdmin(url, 'POST', 'services', broken);
    await expect.poll(async () => (await callAsAdmin(url, 'GET', 'services/billing/broken')).status).toBe('unhealthy');
    await expect.poll(callsOfBilling).toEqual(both('failed'));
    await expect.poll(async () => (await grpc.call(`${label}.billing`, 10)).every(isFailure)).toBe(true);
    expect(await dig(`${label}.billing`)).toBe('');
    await expectStagingToBeAlone();

    await callAsAdmin(url, 'DELETE', 'services/billing/broken');
    await expect.poll(callsOfBilling).toEqual(both('billing in staging'));
    await reaches(grpc, `${label}.billing`, ['billing in staging'], true);

    await ownOrders.stop();
    await expect.poll(() => ownWeb.ask('/orders')).toBe(`web in ${preview}, orders in staging`);
    expect(await dig(`${label}.orders`)).toBe(addresses.staging);
    await ownWeb.stop();
    expect((await callAsAdmin(url, 'GET', 'overview')).problems).toEqual([]);
  },
);
