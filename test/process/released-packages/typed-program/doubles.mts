/** The tests of a service build the client's results, and implement its interfaces. A new required field would break them. */

import { type RegionInstance, startTestRegistry, type TestRegistry } from 'chora-manifest/testing';
import {
  type FetchByName,
  type HeldLock,
  type InstanceRecord,
  type KeptRegistration,
  type LeaderTerm,
  LockNotAcquiredError,
  ManifestClient,
  type RegistrationBody,
  type RegistrationResult,
  RegistryError,
  type RunningService,
  type ViewChange,
} from 'chora-manifest-client';

const time = '2026-01-01T00:00:00.000Z';
const body = { name: 'db', id: 'db-1', version: '1.0.0', interfaces: { TCP: '10.0.0.1:5432' } };
const lease = { status: 'up', registered_at: time, revision: 1, lease_id: 1 } as const;
const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };

const record: InstanceRecord = { ...body, ...lease, metadata: {}, ttl, last_heartbeat: time };

export const change: ViewChange = { type: 'added', record, before: null };
export const term: LeaderTerm = { signal: new AbortController().signal, fencingToken: 1 };
export const lock: Pick<HeldLock, 'fencingToken' | 'signal' | 'release'> = { ...term, release: async () => true };
export const call: FetchByName = async () => new Response('ok');
export const runningWith = (instance: KeptRegistration): RunningService => ({ instance, stop: async () => {} });

export class FakeClient implements Pick<ManifestClient, 'register' | 'getService' | 'list' | 'acquireLock'> {
  async register({ name, version }: RegistrationBody): Promise<RegistrationResult> {
    return { ...lease, name, id: name, version, heartbeat_interval: 10, heartbeat_timeout: 30, created: true };
  }

  async getService(name: string): Promise<InstanceRecord> {
    throw new RegistryError('service_not_found', 'No instance is registered.', { field: 'name', value: name });
  }

  async list(): Promise<InstanceRecord[]> {
    return [record];
  }

  async acquireLock(name: string): Promise<HeldLock> {
    throw new LockNotAcquiredError(name, 'another holder');
  }
}

export class LoggingClient extends ManifestClient {
  override getService(name: string): Promise<InstanceRecord> {
    console.log(name);
    return super.getService(name);
  }
}

/** A team can run the same tests against a real registry. */
export const realRegistry: TestRegistry = {
  url: 'http://localhost:8500',
  grpcAddress: 'localhost:8502',
  advance: async () => {},
  setRegion: async () => {},
  close: async () => {},
  [Symbol.asyncDispose]: async () => {},
};

export async function failOver(): Promise<InstanceRecord> {
  await using registry = await startTestRegistry({ authToken: 'a token' });
  await using client = new ManifestClient(registry.url);
  const copies: RegionInstance[] = [body];
  await registry.setRegion('us', copies, { distance: 1 });
  await registry.advance(60_000);
  return await client.getService('db', { datacenter: 'nearest' });
}
