/** The same use of a lock in both systems, through the same gRPC library. */
import { randomUUID } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import type { Client, MethodDefinition, ServiceDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { findMethod } from '../../../src/shared/grpc-messages/protocol.ts';
import { callEtcd, callMethod } from './etcd-calls.ts';
import type { SystemName } from './system.ts';

/** The leases outlast the scenario, so neither system needs renewals. */
const leaseSeconds = 3_600;

const waitSeconds = 10;

/** Waits until the client holds the lock. @returns the function that releases the lock */
export type TakeLock = (name: string) => Promise<() => Promise<unknown>>;

export const lockClients: Readonly<Record<SystemName, (client: Client) => Promise<TakeLock>>> = {
  manifest: async (client) => {
    const [claim, awaitClaim, release] = ['Claim', 'AwaitClaim', 'ReleaseClaim'].map((name) => {
      const method = findMethod<object, Record<string, unknown>>('manifest.v1.Locks', name);
      return (request: object) => callMethod(client, method, request, 2_000 * waitSeconds);
    }) as [Call, Call, Call];
    const isHeld = (response: Record<string, unknown>) =>
      (response.claim as { readonly state: string }).state === 'held';
    return async (name) => {
      const key = { name, claim_id: randomUUID() };
      const holds =
        isHeld(await claim({ ...key, ttl: leaseSeconds })) || isHeld(await awaitClaim({ ...key, wait: waitSeconds }));
      if (!holds) throw new Error(`A claim did not get the lock within ${waitSeconds} s.`);
      return () => release(key);
    };
  },
  etcd: async (client) => {
    const { ID: lease } = await callEtcd(client, 'Lease/LeaseGrant', { TTL: leaseSeconds });
    return async (name) => {
      const { key } = await callMethod(
        client,
        etcdLock('Lock'),
        { name: Buffer.from(name), lease },
        1_000 * waitSeconds,
      );
      return () => callMethod(client, etcdLock('Unlock'), { key });
    };
  },
};

type Call = (request: object) => Promise<Record<string, unknown>>;

const lockProtocol = loadSync(fileURLToPath(new URL('../etcd-lock.proto', import.meta.url)), { longs: String });

function etcdLock(name: 'Lock' | 'Unlock'): MethodDefinition<object, Record<string, unknown>> {
  const method = (lockProtocol['v3lockpb.Lock'] as ServiceDefinition)[name];
  if (!method) throw new Error(`There is no ${name} in etcd-lock.proto.`);
  return method;
}
