import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { deregisterOwn, noLeaseId } from '../../../src/client/registration/own-deregistration.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';

const body = { name: 'billing', id: 'billing-1', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };
const own = { ...body, leaseId: noLeaseId, unconfirmed: { body, idempotencyKey: 'own' } };

test.each([
  ['removes its own', ['other', 'own'], 'deregistered', 0],
  ['leaves a later one', ['own', 'other'], 'lease_mismatch', 1],
  ['leaves an earlier one if its own never arrived', ['other'], 'lease_mismatch', 1],
  ['leaves nothing if its own never arrived', [], 'deregistered', 0],
])('after a registration without a response, a client of a real member %s', async (_, keys, outcome, count) => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  using client = new ManifestClient(registry.url);
  for (const idempotencyKey of keys) await client.calls.register(body, { idempotencyKey });
  const result = await deregisterOwn(client.calls, own).then(
    () => 'deregistered',
    ({ code }) => code,
  );
  expect(result).toBe(outcome);
  expect(await client.getInstances('billing')).toHaveLength(count);
});

test.each([
  ['is not listed', false],
  ['is listed with its earlier lease', true],
])('a registration that arrives after the deregistration of an instance that %s has no effect', async (_, isListed) => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  using client = new ManifestClient(registry.url);
  const leaseId = isListed ? (await client.register(body)).lease_id : noLeaseId;
  await deregisterOwn(client.calls, { ...own, leaseId });
  await client.calls.register(body, { idempotencyKey: 'own' });
  expect(await client.getInstances('billing')).toEqual([]);
});

test('an instance is deregistered although the registry rejects its unconfirmed registration', async () => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  using client = new ManifestClient(registry.url);
  const { lease_id: leaseId } = await client.register(body);
  const unconfirmed = { body: { ...body, version: 'none' }, idempotencyKey: 'own' };
  await deregisterOwn(client.calls, { ...own, leaseId, unconfirmed });
  expect(await client.getInstances('billing')).toEqual([]);
});

test('a kept registration that has stopped names its own lease, so its successor stays', async () => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  using client = new ManifestClient(registry.url);
  const kept = await client.keepRegistered(body);
  await kept.stop();
  await client.register(body);
  await expect(client.heartbeat(kept)).rejects.toMatchObject({ code: 'lease_mismatch' });
  await expect(client.deregister(kept)).rejects.toMatchObject({ code: 'lease_mismatch' });
  expect(await client.getInstances('billing')).toHaveLength(1);
});
