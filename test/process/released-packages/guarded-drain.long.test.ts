/** Today's clients and gateway against a member and a gateway of 0.2.0, which cannot keep a minimum of instances up. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { createRestServer } from '../../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../../src/server/gateway/gateway-calls.ts';
import { freePorts } from '../../harness/cluster.ts';
import { projectDirectory, runPython } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { buildPackage, builds, programOf } from './packages.ts';

const addresses = { 'the member': '', 'its gRPC port': '', 'its gateway': '', 'a current gateway': '' };

beforeAll(async () => {
  const old = programOf(await buildPackage(builds['level 9']));
  const directory = mkdtempSync(join(tmpdir(), 'manifest-drain-'));
  const [rest, grpc, peer, oldGateway, newGateway] = await freePorts(5);
  const endpoint = `127.0.0.1:${grpc}`;
  const ports = ['--rest-port', rest, '--grpc-port', grpc, '--peer-port', peer].map(String);
  const children = [
    [old, 'serve', '--data-dir', directory, ...ports],
    [old, 'gateway', '--endpoints', endpoint, '--port', String(oldGateway)],
  ].map((line) => spawn(process.execPath, line, { env: {}, stdio: 'ignore' }));
  const exits = children.map((child) => once(child, 'exit'));
  const calls = new GatewayCalls([endpoint], { discover: false });
  const logger = pino({ level: 'silent' });
  const gateway = createRestServer({ registry: calls, cluster: calls, authToken: null, passTokenOn: true, logger });
  await gateway.listen({ host: '127.0.0.1', port: newGateway ?? 0 });
  addresses['the member'] = `http://127.0.0.1:${rest}`;
  addresses['its gRPC port'] = endpoint;
  addresses['its gateway'] = `http://127.0.0.1:${oldGateway}`;
  addresses['a current gateway'] = `http://127.0.0.1:${newGateway}`;
  return async () => {
    await gateway.close();
    calls.close();
    for (const child of children) child.kill('SIGKILL');
    await Promise.all(exits);
    rmSync(directory, { recursive: true });
  };
});

/** Waits until the address serves, and registers the instance `a` of a new service. */
async function register(address: string, name: string): Promise<void> {
  const url = address.startsWith('http') ? address : addresses['the member'];
  const registering = async () => (await call(url, 'POST', '/v1/services', registration(name, 'a'))).status;
  await expect.poll(registering, { timeout: 60_000 }).toBeLessThan(300);
}

test.each(Object.keys(addresses) as (keyof typeof addresses)[])(
  'the TypeScript client drains at %s only without a minimum, or by force',
  async (place) => {
    const [address, name] = [addresses[place], place.toLowerCase().replaceAll(' ', '-')];
    await register(address, name);
    const client = new (place === 'its gRPC port' ? GrpcClient : ManifestClient)(address, { discover: false });
    onTestFinished(() => client.close());
    const drain = { name, id: 'a', draining: true, min_up: 1, reason: 'kernel update' };
    await expect(client.setMaintenance(drain)).rejects.toThrow('Upgrade the members and gateways');
    await expect(client.setNodeMaintenance({ node: 'db-1', draining: true })).rejects.toMatchObject({
      message: expect.stringContaining('Upgrade the members'),
      problem: 'older_release',
    });
    const restart = { name, id: 'a', draining: true, restart: true };
    await expect(client.setMaintenance(restart)).rejects.toThrow('cannot guard a restart');
    expect(await client.getService(name)).not.toHaveProperty('draining');
    expect(await client.setMaintenance({ ...drain, force: true })).toMatchObject({ draining: true });
    expect(await client.setMaintenance({ ...restart, draining: false, force: true })).toMatchObject({
      draining: false,
    });
  },
);

test.each(['the member', 'its gateway'] as const)('the Python client does the same at %s', async (place) => {
  const name = `python-${place.replaceAll(' ', '-')}`;
  await register(addresses[place], name);
  const program = `import sys
from chora_manifest_client import ManifestClient, ValidationError
client, name = ManifestClient(sys.argv[1], discover=False), sys.argv[2]
try:
    client.set_maintenance(name, "a", draining=True, min_up=1, reason="kernel update")
except ValidationError as error:
    print("Upgrade" in error.message, "draining" in client.get_service(name))
print(client.set_maintenance(name, "a", draining=True, min_up=1, reason="kernel update", force=True)["draining"])`;
  const env = { PYTHONPATH: join(projectDirectory, 'clients/python/src') };
  expect(await runPython(['-c', program, addresses[place], name], env)).toBe('True False\nTrue\n');
});
