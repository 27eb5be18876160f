/** Today's clients and command line beside members and gateways of 0.4.0, as during an upgrade. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { delimiter, join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import type * as Rest from '../../../src/client/index.ts';
import { fetchByName, ManifestClient } from '../../../src/client/index.ts';
import { createRestServer } from '../../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../../src/server/gateway/gateway-calls.ts';
import { Cluster, freePorts, patientRequests } from '../../harness/cluster.ts';
import { howToInstall, httpLibraries } from '../../harness/http-libraries.ts';
import { projectDirectory, startPython } from '../../harness/python.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { registration } from '../../harness/rest.ts';
import { isMissing } from '../programs/program.ts';
import { startGateway } from './gateway.ts';
import { repeat } from './load.ts';
import { buildPackage, builds, commandOf, importFrom, programOf } from './packages.ts';

const [oldMember, newMember, otherNewMember] = [0, 1, 2];
let cluster: Cluster;
let old: string;

async function startMembers(): Promise<void> {
  for (const i of cluster.members.keys()) cluster.startMember(i, {}, i === oldMember ? programOf(old) : undefined);
  await cluster.ready();
}

beforeAll(async () => {
  old = await buildPackage(builds['level 11']);
  cluster = await Cluster.start({ manual: true, env: patientRequests });
  await startMembers();
});
afterAll(() => cluster?.stop());

const startOldGateway = () => startGateway(old, [String(cluster.grpcAddresses[newMember])]);

/** This gateway runs in the test's process, because the command would discover the new members. */
async function startNewGateway(): Promise<string> {
  const calls = new GatewayCalls([String(cluster.grpcAddresses[oldMember])], { discover: false });
  const logger = pino({ level: 'silent' });
  const gateway = createRestServer({ registry: calls, cluster: calls, authToken: null, passTokenOn: true, logger });
  onTestFinished(async () => {
    calls.close();
    await gateway.close();
  });
  const [port = 0] = await freePorts(1);
  await gateway.listen({ host: '127.0.0.1', port });
  return `http://127.0.0.1:${port}`;
}

/** Returns the addresses at which a client meets the old release. */
async function oldAddresses(): Promise<string[]> {
  const gateways = await Promise.all([startOldGateway(), startNewGateway()]);
  return [cluster.url(oldMember), String(cluster.grpcAddresses[oldMember]), ...gateways];
}

const isRest = (address: string): boolean => address.startsWith('http');

function connect(address: string): ManifestClient {
  const client = new (isRest(address) ? ManifestClient : GrpcClient)(address, { discover: false });
  onTestFinished(() => client.close());
  return client;
}

/** Returns the growing output of a Python program that has a `client`. The output includes warnings and errors. */
function outputOfPython(address: string, program: string): () => string {
  const beginning = `import time
from chora_manifest_client import CachedRegistry, ManifestClient
client = ManifestClient("${address}", discover=False)`;
  const PYTHONPATH = [httpLibraries, join(projectDirectory, 'clients/python/src')].join(delimiter);
  const child = startPython(['-u', '-c', `${beginning}\n${program}`], { PYTHONPATH });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  return () => output;
}

async function startInstance(id: string, status: number): Promise<void> {
  const server = createServer((_, response) => response.writeHead(status).end());
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const interfaces = { REST: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  await callAsAdmin(
    cluster.url(newMember),
    'POST',
    'services',
    registration('billing', id, { interfaces, permanent: true }),
  );
}

/** Returns a function that stops the callers, and fails if one of them has had an error or a warning. */
async function startCallers(address: string, name: string): Promise<() => Promise<void>> {
  const client = connect(address);
  const failures: unknown[] = [];
  const ttl = { heartbeat_interval: 5, unhealthy_after: 60, remove_after: 120 };
  const kept = await client.keepRegistered(registration(name, 'a', { ttl }), {
    onFailure: (error) => failures.push(error),
  });
  const send = fetchByName(client);
  const calls = repeat('calls', 200, async () => expect((await send('http://billing/')).status).toBe(200));
  const program = `import httpx
from chora_manifest_client.for_httpx import ServiceTransport
http = httpx.Client(transport=ServiceTransport(client, report_as="${name}-python"), timeout=30)
for _ in range(1500):
    print(http.get("http://billing/").status_code)
    time.sleep(0.2)`;
  const output = isRest(address) ? outputOfPython(address, program) : undefined;
  if (output) await expect.poll(output, { timeout: 60_000 }).toMatch(/^200/);
  return async () => {
    await calls.stop();
    await kept.stop();
    expect(failures).toEqual([]);
    if (output) expect(output()).toMatch(/^(200\n?)+$/);
  };
}

test.skipIf(isMissing([httpLibraries], howToInstall))(
  'reports of failing calls count at new members, and their refusal by the old release harms no caller',
  async () => {
    await startInstance('working', 200);
    await startInstance('failing', 503);
    const stops = await Promise.all((await oldAddresses()).map((address, i) => startCallers(address, `unheard-${i}`)));
    // These callers begin last, so the others have reported too when the alarm begins.
    stops.push(await startCallers(cluster.url(newMember), 'heard'));
    const [atOld, atNew] = [connect(cluster.url(oldMember)), connect(cluster.url(otherNewMember))];
    await expect
      .poll(async () => (await atNew.why('billing')).verdict, { timeout: 120_000, interval: 500 })
      .toMatchObject({
        state: 'failing_calls',
        failing_calls: { instances: ['failing'], callers: ['heard', 'heard-python'] },
      });
    expect((await atOld.why('billing')).verdict).toMatchObject({ state: 'up' });

    // The old programs do not know the new state.
    const { ManifestClient: OldClient } = await importFrom<typeof Rest>(old, 'client/grpc/index.js');
    const oldClient = new OldClient(String(cluster.grpcAddresses[newMember]), { discover: false });
    onTestFinished(() => oldClient.close());
    expect((await oldClient.why('billing')).verdict).toMatchObject({ state: 'failing_calls', needs_attention: true });
    // An old gateway reads with this client too, but would also ask the old member.
    const problem = { service: 'billing', verdict: { state: 'failing_calls' } };
    expect((await oldClient.overview()).problems).toMatchObject([problem]);
    const printed = (...words: readonly string[]) =>
      commandOf(old, words, { MANIFEST_URL: cluster.url(newMember) }).catch((error) => error.stdout);
    expect(await printed('why', 'billing')).toContain('to billing have been failing');
    expect(await printed('status')).toMatch(/^billing +failing_calls/m);
    for (const stop of stops) await stop();
  },
);

test('caches that ask for groups get each change of status from the old release', async () => {
  const ids = ['a', 'b', 'c'];
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
  const writer = connect(cluster.url(newMember));
  for (const id of ids) await writer.register(registration('web', id, { ttl }));
  const program = `cache = CachedRegistry(client)
for _ in range(1500):
    print("statuses:", *(record["status"] for record in cache.get_instances("web")), end=".")
    time.sleep(0.2)`;
  const addresses = [...(await oldAddresses()), cluster.url(newMember)];
  const views = await Promise.all(
    addresses.map((address) =>
      connect(address)
        .follow({ services: ['web'] })
        .ready(),
    ),
  );
  const outputs = addresses.filter(isRest).map((address) => outputOfPython(address, program));
  const shown = () => [
    ...views.map((view) =>
      view
        .get('web')
        .map(({ status }) => status)
        .join(' '),
    ),
    ...outputs.map((output) =>
      output()
        .match(/(?<=statuses: )[a-z ]*(?=\.)/g)
        ?.at(-1),
    ),
  ];
  const allShow = (status: string) =>
    expect.poll(shown, { timeout: 90_000 }).toEqual([...views, ...outputs].map(() => ids.map(() => status).join(' ')));
  await allShow('up');

  // A cold start and a batch of heartbeats each change all statuses at once.
  await Promise.all([...cluster.members.keys()].map((i) => cluster.kill(i)));
  await startMembers();
  await allShow('unknown');
  await callAsAdmin(cluster.url(newMember), 'POST', 'heartbeats', {
    instances: ids.map((id) => ({ name: 'web', id })),
  });
  await allShow('up');
});

test('the command line works at the old release, and `expect` asks for the upgrade', async () => {
  await callAsAdmin(cluster.url(oldMember), 'POST', 'services', registration('mail', 'a', { permanent: true }));
  for (const MANIFEST_URL of [...(await oldAddresses()).filter(isRest), cluster.url(newMember)]) {
    const run = (line: string) => commandOf(projectDirectory, line.split(' '), { MANIFEST_URL });
    for (const line of ['why mail', 'services']) expect(await run(line)).toContain('mail');
    expect(await run('status')).toContain('feature level 11');
    const stderr = await run('expect mail 2').catch((error) => error.stderr);
    expect(stderr).toMatch(/upgrade/i);
  }
});
