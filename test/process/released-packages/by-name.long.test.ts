/** Services of the latest release and of this build, in TypeScript and in Python, call each other by name. */

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages, projectDirectory } from '../../harness/python.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { registration } from '../../harness/rest.ts';
import { isMissing, startProgram } from '../programs/program.ts';
import { startGateway } from './gateway.ts';
import { repeat } from './load.ts';
import { buildPackage, commandOf, programOf } from './packages.ts';

const newPeers = ['new-python', 'new-typescript'];
const oldPeers = ['old-python', 'old-typescript'];
const peers = [...newPeers, ...oldPeers];

const failures: Readonly<Record<string, RequestListener>> = {
  unavailable: (_, response) => response.writeHead(503).end(),
  resetting: ({ socket }) => socket.resetAndDestroy(),
  broken: (_, response) => response.writeHead(500).end(),
};

function startPeer(name: string, root: string, MANIFEST_URL: string) {
  const PYTHONPATH = join(root, 'clients/python/src');
  const options = { cwd: import.meta.dirname, env: { MANIFEST_URL, MANIFEST_ENVIRONMENT: 'production', PYTHONPATH } };
  return name.endsWith('python')
    ? startProgram(process.env.PYTHON ?? 'python3', ['peer.py', name], options)
    : startProgram(process.execPath, ['peer.mjs', root, name], options);
}

async function startInstance(url: string, name: string, id: string, listener: RequestListener): Promise<void> {
  const server = createServer(listener);
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const interfaces = { REST: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
  await callAsAdmin(url, 'POST', 'services', registration(name, id, { interfaces, permanent: true }));
}

function connect(url: string): ManifestClient {
  const client = new ManifestClient(url, { discover: false });
  onTestFinished(() => client.close());
  return client;
}

const entries = { 'an old member': ['old', 'new'], 'a new member': ['new', 'old'], 'an old gateway': ['new'] };
const testEachEntry = test.skipIf(isMissing(httpLibraries, howToInstallPackages)).each(Object.entries(entries));

testEachEntry('services at %s call each other, and all members get their reports', async (entry, members) => {
  const old = await buildPackage(latestRelease);
  const cluster = await Cluster.start({
    hasDefaultTimers: true,
    nodes: members.length,
    manual: true,
    env: patientRequests,
  });
  onTestFinished(() => cluster.stop());
  for (const [i, release] of members.entries())
    cluster.startMember(i, {}, release === 'old' ? programOf(old) : undefined);
  await cluster.ready();
  const url = entry === 'an old gateway' ? await startGateway(old, cluster.grpcAddresses) : cluster.url(0);
  const client = connect(url);
  const children = peers.map((name) => startPeer(name, newPeers.includes(name) ? projectDirectory : old, url));
  await expect.poll(() => client.list({ services: peers }), { timeout: 90_000 }).toHaveLength(peers.length);
  const records = await client.list({ services: peers });
  expect(records.filter(({ metadata }) => metadata.manifest_served_as).map(({ name }) => name)).toEqual(peers);

  const allCall = (target: string, init?: RequestInit) =>
    Promise.all(records.map(async ({ interfaces }) => (await fetch(`${interfaces.REST}/${target}`, init)).text()));
  for (const target of peers) {
    expect(await allCall(target)).toEqual(peers.map(() => `${target} GET `));
    expect(await allCall(target, { method: 'POST', body: 'Größe' })).toEqual(peers.map(() => `${target} POST Größe`));
  }

  for (const [name, fail] of Object.entries(failures)) {
    await startInstance(cluster.url(0), name, 'working', (_, response) => response.end('fine'));
    await startInstance(cluster.url(0), name, 'failing', fail);
  }
  const calls = repeat('calls', 300, async () => {
    for (const name of ['unavailable', 'resetting']) expect(await allCall(name)).toEqual(peers.map(() => 'fine'));
    await allCall('broken');
  });
  const expectAlarm = (at: ManifestClient, name: string) =>
    expect
      .poll(async () => (await at.why(name)).verdict, { timeout: 90_000, interval: 500 })
      .toMatchObject({ state: 'failing_calls', failing_calls: { instances: ['failing'], callers: peers } });
  for (const member of cluster.urls.map(connect))
    for (const name of Object.keys(failures)) await expectAlarm(member, name);

  // The command line of the other release shows the alarm too.
  const other = entry === 'a new member' ? old : projectDirectory;
  const printed = (...words: readonly string[]) =>
    commandOf(other, words, { MANIFEST_URL: url }).catch((error) => error.stdout);
  expect(await printed('why', 'unavailable')).toContain('got 503');
  expect(await printed('status')).toMatch(/^resetting +failing.calls/m);
  await calls.stop();

  const exits = await Promise.all(children.map((child) => child.kill('SIGTERM') && once(child, 'exit')));
  expect(exits).toEqual(peers.map(() => [0, null]));
  expect(await client.list({ services: peers })).toEqual([]);
});
