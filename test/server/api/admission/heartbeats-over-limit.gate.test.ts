import type { AddressInfo } from 'node:net';
import { status as grpcStatus } from '@grpc/grpc-js';
import { pino } from 'pino';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { createGrpcServer } from '../../../../src/server/api/grpc/server.ts';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { call, registration } from '../../../harness/rest.ts';
import { RegistryWorld } from '../../../member/registry-world.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { RawClient } from '../grpc/grpc-calls.ts';
import { fillLane, smallBudget } from './places.ts';

const targets = ['a', 'b', 'c'].map((id) => ({ name: 'billing', id }));
const unknown = { name: 'billing', id: 'nobody' };

let world: RegistryWorld;

beforeEach(async () => {
  world = new RegistryWorld();
  for (const { name, id } of targets) await world.registry.register(registration(name, id));
  world.machine.leaseMs = 7_000;
});

const renewedIds = () =>
  [...world.machine.state.catalog.all()].flatMap((each) =>
    each.leaseRenewedAtMs === 7_000 ? each.registration.id : [],
  );

const budget = smallBudget();
fillLane(budget, 'heartbeat');

const options = () => ({
  registry: world.registry,
  cluster: new FakeRegistry(),
  authToken: null,
  passTokenOn: false,
  logger: pino({ level: 'silent' }),
  budget,
});

test('REST renews known leases although no place is left', async () => {
  const rest = createRestServer(options());
  await rest.listen({ host: '127.0.0.1', port: 0 });
  onTestFinished(() => rest.close());
  const url = `http://127.0.0.1:${(rest.server.address() as AddressInfo).port}`;
  expect((await call(url, 'PUT', '/v1/services/billing/nobody/heartbeat')).status).toBe(503);
  expect((await call(url, 'PUT', '/v1/services/billing/a/heartbeat')).status).toBe(204);
  expect((await call(url, 'POST', '/v1/heartbeats', { instances: targets.slice(0, 2) })).body).toEqual({
    renewed: 2,
    failed: [],
  });
  expect(renewedIds()).toEqual(['a', 'b']);
  expect((await call(url, 'POST', '/v1/heartbeats', { instances: [unknown, targets[2]] })).status).toBe(503);
  await expect.poll(renewedIds).toEqual(['a', 'b', 'c']);
});

test('gRPC renews known leases although no place is left', async () => {
  const grpc = createGrpcServer(options());
  const raw = new RawClient(`127.0.0.1:${await grpc.listen({ host: '127.0.0.1', port: 0 })}`);
  onTestFinished(() => {
    raw.close();
    return grpc.close(0);
  });
  const codeOf = async (method: string, request: object) => {
    const answer = await raw.call(`manifest.v1.Registry/${method}`, request);
    return 'code' in answer ? answer.code : grpcStatus.OK;
  };
  expect(await codeOf('Heartbeat', unknown)).toBe(grpcStatus.UNAVAILABLE);
  expect(await codeOf('Heartbeat', { name: 'billing', id: 'a' })).toBe(grpcStatus.OK);
  expect(await codeOf('Heartbeats', { instances: targets.slice(1) })).toBe(grpcStatus.OK);
  expect(renewedIds()).toEqual(['a', 'b', 'c']);
});

test('only one heartbeat of each lease waits beyond the limits', async () => {
  const overLimit = new Error('no place');
  const send = () => world.registry.heartbeat(targets[0], { overLimit });
  const entries = world.entries;
  const results = await Promise.allSettled(Array.from({ length: 100 }, send));
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
  expect(world.entries).toBe(entries + 1);
  await expect(send()).resolves.toMatchObject({ lease_renewed: true });
});
