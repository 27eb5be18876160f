/** The guarded drain through each API of a real member, and the rights that the drain of a node needs. */

import { status as grpcStatus } from '@grpc/grpc-js';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient, type RestartRun, shortfallIn } from '../../../../src/client/index.ts';
import { send } from '../http.ts';
import { bearer, type MemberApis, startMemberApis } from './member-apis.ts';

const staging = ['staging'];
const agents = 'manifest-agent';
const workloads = {
  'without-db': { write: ['web*', agents] },
  'only-staging': { write: ['*'], environments: staging },
  crosswise: {
    write: ['web*', 'db*', agents],
    grants: [{ write: ['db*'], environments: staging }, { write: ['web*', agents] }],
  },
  fitting: {
    write: ['web*', 'db*', agents],
    grants: [{ write: ['web*'], environments: staging }, { write: ['db*', agents] }],
  },
};

let apis: MemberApis;
beforeAll(async () => {
  apis = await startMemberApis(workloads);
  return () => apis.stop();
});

/** Registers a node with one instance of each service, as its host agent does. */
async function host(name: string, services: Readonly<Record<string, object>>): Promise<void> {
  const node = { name, address: '10.0.0.7', meta: {}, version: '0.3.0' };
  for (const service of [null, ...Object.entries(services).map(([Name, Meta]) => ({ Name, Meta, Port: 80 }))]) {
    const json = { node, service, checks: [], maintenance: null };
    const response = await send(apis.url, { method: 'PUT', path: '/v1/agent/hosted', json, headers: all });
    expect(response.status, JSON.stringify(response.body)).toBe(200);
  }
}

const all = bearer('all-services');
const drainingOf = async (...services: readonly string[]) =>
  (await apis.registry.list({ services })).value.instances.filter(({ draining }) => draining).map(({ name }) => name);

async function registerThree(name: string, metadata: object): Promise<void> {
  for (const id of 'abc')
    await apis.registry.register({ name, id, version: '1.0.0', interfaces: { CLI: name }, metadata });
}

describe.each(['rest', 'grpc', 'gateway'] as const)('through %s', (way) => {
  function connect(authToken = 'all-services') {
    const settings = { authToken, discover: false };
    const url = way === 'rest' ? apis.url : apis.gateway;
    const client = way === 'grpc' ? new GrpcClient(apis.grpcAddress, settings) : new ManifestClient(url, settings);
    onTestFinished(() => client.close());
    return client;
  }

  test('a second run of an instance or a node is refused until the first abandons its drain', async () => {
    const [client, name] = [connect(), `runs-${way}`];
    await registerThree(name, {});
    await host(name, {});
    const restart = { draining: true, restart: true };
    for (const drain of [
      (run: RestartRun) => client.setMaintenance({ name, id: 'a', ...restart, run }),
      (run: RestartRun) => client.setNodeMaintenance({ node: name, ...restart, run }),
    ]) {
      await drain({ id: 'first', due_in: 60, hold: 0 });
      const refusal = await drain({ id: 'second' }).catch((error) => error);
      expect(shortfallIn(refusal)).toMatchObject({
        running: { since: expect.any(String) },
        retry_in: expect.any(Number),
      });
      await drain({ id: 'first', step: 'abandon' });
      await drain({ id: 'second' });
      await expect(drain({ id: 'a b' })).rejects.toMatchObject({ field: 'run.id' });
      await expect(drain({ id: 'second', step: 'cancel' })).rejects.toMatchObject({ field: 'run' });
    }
    await client.setNodeMaintenance({ node: name, draining: false });
  });

  test('a drain below the minimum is refused with its details, unless it is forced', async () => {
    const [client, name] = [connect(), `billing-${way}`];
    await registerThree(name, { min_up: 1 });
    await client.setMaintenance({ name, id: 'a', draining: true, min_up: 2 });
    const refusal = await client.setMaintenance({ name, id: 'b', draining: true, min_up: 2 }).catch((error) => error);
    expect(refusal).toMatchObject({ code: 'too_few_instances', retryable: false });
    expect(shortfallIn(refusal)).toMatchObject({
      service: name,
      min_up: 2,
      counting: ['c'],
      not_counting: [{ id: 'a', why: 'draining', since: expect.any(String) }],
    });
    await client.setMaintenance({ name, id: 'b', draining: true, min_up: 2, force: true });
    const last = { name, id: 'c', draining: true };
    await expect(client.setMaintenance(last)).rejects.toMatchObject({ details: { min_up: 1, counting: [] } });
    await expect(client.setMaintenance({ ...last, force: true })).resolves.toMatchObject({ draining: true });
  });

  test.each([{ min_up: -1 }, { min_up: 1.5 }, { min_up: '2' }, { min_up: 2 ** 32 }, { force: 'no' }, { minUp: 2 }])(
    'a drain with %j is rejected',
    async (wrong) => {
      const error = { code: 'validation_error', field: Object.keys(wrong)[0] };
      const [client, drain] = [connect(), { draining: true, ...(wrong as object) }];
      await expect(client.setMaintenance({ name: 'billing', id: 'a', ...drain })).rejects.toMatchObject(error);
      await expect(client.setNodeMaintenance({ node: 'db-1', ...drain })).rejects.toMatchObject(error);
    },
  );

  test('a node is drained as a whole, and only with the right for each of its instances', async () => {
    const [node, web, db] = [`node-${way}`, `web-${way}`, `db-${way}`];
    await host(node, { [web]: { environment: 'staging' }, [db]: { environment: 'production' } });
    const drain = { node, draining: true };
    for (const token of ['without-db', 'only-staging', 'crosswise']) {
      const refusal = { code: 'forbidden', message: expect.stringContaining(db) };
      await expect(connect(token).setNodeMaintenance(drain), token).rejects.toMatchObject(refusal);
    }
    const client = connect('fitting');
    await expect(client.setNodeMaintenance({ ...drain, min_up: 1 })).rejects.toMatchObject({
      code: 'too_few_instances',
    });
    expect(await drainingOf(web, db)).toEqual([]);
    const result = await client.setNodeMaintenance({ ...drain, min_up: 1, force: true, restart: true });
    expect(result).toMatchObject({ ...drain, instances: [{ name: db }, { name: agents }, { name: web }] });
    expect(await drainingOf(web, db)).toEqual([db, web]);
    expect(await client.setNodeMaintenance({ node, draining: false })).toMatchObject({ draining: false });
    expect(await drainingOf(web, db)).toEqual([]);
  });

  test('an unknown node is not found', async () => {
    await expect(connect().setNodeMaintenance({ node: 'nowhere', draining: true })).rejects.toMatchObject({
      code: 'service_not_found',
      field: 'node',
    });
  });
});

test('a refusal is 409 in REST, and FAILED_PRECONDITION in gRPC', async () => {
  await registerThree('full', { min_up: 3 });
  const json = { name: 'full', id: 'a', draining: true };
  const path = '/v1/services/full/a/maintenance';
  expect((await send(apis.url, { method: 'PATCH', path, json, headers: all })).status).toBe(409);
  expect(await apis.client.call('manifest.v1.Registry/SetMaintenance', json, all)).toMatchObject({
    code: grpcStatus.FAILED_PRECONDITION,
    error: { details: { impossible: true } },
  });
});
