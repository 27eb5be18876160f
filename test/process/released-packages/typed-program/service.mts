/** A service that uses the client as the manual shows. `types.long.test.ts` compiles it, and nothing runs it. */

import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { ManifestClient as MainClient } from 'chora-manifest';
import {
  type ByNameOptions,
  type ClientSettings,
  DependenciesNotReadyError,
  type ErrorCode,
  type FetchByName,
  fetchByName,
  type HeldLock,
  type InstanceFilter,
  type InstanceRecord,
  type KeepOptions,
  type KeptRegistration,
  LockLostError,
  LockNotAcquiredError,
  type LockOptions,
  ManifestClient,
  RegistryError,
  type RunningService,
  related,
  type ServeOptions,
  type ServiceDefinition,
  type Status,
  shortfallIn,
  type WatchEvent,
} from 'chora-manifest-client';
import { ManifestClient as GrpcClient } from 'chora-manifest-client/grpc';

const settings: ClientSettings = { authToken: async () => 'a token', timeoutMs: 5_000, environment: 'pr-1-on-staging' };
const client = new ManifestClient(['http://node-1:8500', new URL('http://node-2:8500')], settings);

const hooks: KeepOptions = {
  keepTrying: true,
  lead: async ({ signal, fencingToken }) => console.log(signal.aborted, fencingToken.toFixed()),
  onFailure: (error, failuresInARow) => console.error(error, failuresInARow.toFixed()),
  onRecovered: (failuresBefore) => console.log(failuresBefore.toFixed()),
  onReregistered: ({ lease_id, warnings = [] }) => console.log(lease_id, warnings[0]?.field),
  onSuperseded: ({ code }) => console.error(code),
};

export async function serve(): Promise<RunningService[]> {
  const billing: ServiceDefinition = {
    name: 'billing',
    version: '1.0.0',
    server: createServer().listen(9000),
    metadata: { environment: 'staging', tags: ['core'], dependencies: ['db'], min_up: 2 },
    checks: [{ type: 'http', target: '/health', interval: 5 }, { type: 'ttl' }],
    ttl: { heartbeat_interval: 5 },
  };
  const options: ServeOptions = { ...hooks, graceMs: 10_000, close: async () => {} };
  return [
    await client.serve(billing, options),
    await client.serve({ name: 'feed', version: '1.0.0', server: createHttp2Server() }),
    await client.serve({ name: 'ledger', version: '1.0.0', port: 9001, interfaces: { gRPC: '{address}' } }),
  ];
}

export async function lead(): Promise<number | null> {
  const registration = { name: 'invoices', version: '1.0.0', interfaces: { CLI: 'invoices' }, candidate: true };
  await using instance: KeptRegistration = await client.keepRegistered(registration, hooks);
  await instance.update({ version: '1.1.0', interfaces: { CLI: null } });
  if (instance.isLeader) await instance.resign();
  const { outcome } = await instance.stop({ reason: 'done' });
  return outcome === 'deregistered' ? null : instance.leaderToken;
}

export async function callByName(): Promise<string> {
  const filter: InstanceFilter = { status: 'serving', tags: ['core'], version: '^1', datacenter: 'nearest' };
  const options: ByNameOptions = { zone: 'a', attemptTimeoutMs: 2_000, filters: { db: filter }, reportAs: false };
  const call: FetchByName = fetchByName(client, options);
  using view = await client.follow(filter, { keepMs: 60_000 }).ready({ timeoutMs: 10_000 });
  const plainFetch: typeof fetch = fetchByName(view);
  await plainFetch(new Request('http://db/rows'));
  for await (const { type, record, before } of view)
    console.log(type, record.id, before?.status, view.leader('db')?.id);
  return (await call('http://db/rows', { method: 'POST', body: '{}', attemptTimeoutMs: 500 })).text();
}

export async function migrate(): Promise<number> {
  const options: LockOptions = { ttl: 30, waitMs: 0, owner: 'ci', onWaiting: ({ state }) => console.log(state) };
  try {
    await using lock: HeldLock = await client.acquireLock('migrate', options);
    await client.revokeLock('migrate', { fencingToken: lock.fencingToken });
    console.log((await client.locks({ name: 'migrate' })).length, await client.withLock('a', ({ isHeld }) => isHeld));
    return await client.withLock('report', options, async ({ fencingToken }) => fencingToken);
  } catch (error) {
    if (error instanceof LockNotAcquiredError) return error.holder?.length ?? 0;
    if (error instanceof LockLostError) return 0;
    throw error;
  }
}

/** A further status would break this table. */
const colours: Record<Status, string> = { up: 'green', unhealthy: 'red', unknown: 'grey' };

/** A further type of event would break this function, because it would lack a result. */
function describe(event: WatchEvent): string {
  switch (event.type) {
    case 'current':
    case 'registered':
    case 'updated':
    case 'status':
    case 'deregistered':
    case 'expired':
      return event.record.id;
    case 'compacted':
    case 'synced':
    case 'progress':
      return event.revision.toFixed();
  }
}

export async function report(anyClient: ManifestClient | GrpcClient = new GrpcClient('node-1:8502')): Promise<void> {
  const { db, cache } = await anyClient.waitFor(['db', 'cache'], { timeoutMs: 1_000 });
  const found: InstanceRecord[] = [db, cache, await anyClient.getService('db', { consistency: 'stale' })];
  found.push(...(await anyClient.list({ leader: true })), ...(await anyClient.getInstances('db')));
  for await (const instance of anyClient.instances()) found.push(instance);
  console.log(found.map(({ status, interfaces }) => `${colours[status]} ${interfaces.REST}`));
  for await (const event of anyClient.watch({ services: ['db'], initial: true })) console.log(describe(event));
  const { summary, facts, current_facts = [] } = await anyClient.why('db', { environment: 'staging' });
  const sentences: string[] = [summary, ...[...facts, ...current_facts].map(({ text }) => text)];
  const names: string[] = [
    ...related(await anyClient.dependencies(), 'db', 'dependents', true).map(({ name }) => name),
    ...(await anyClient.catalog()).map(({ name }) => name),
    ...(await anyClient.history({ limit: 10 })).changes.map(({ record }) => record.name),
    ...(await anyClient.overview()).problems.map(({ kind }) => kind),
  ];
  console.log(sentences, names, await anyClient.search('db', 5));
}

export async function drain(name: string, id: string): Promise<ErrorCode | readonly string[] | undefined> {
  try {
    await client.expect({ name, count: 2 });
    await client.setMaintenance({ name, id, draining: true, min_up: 1, reason: 'update' });
    await client.setNodeMaintenance({ node: 'host-a', draining: false });
    await client.heartbeat({ name, id }, { signal: AbortSignal.timeout(1_000), requestId: 'r-1' });
    await client.deregister({ name, id, reason: 'scaled in' });
    return undefined;
  } catch (error) {
    if (error instanceof DependenciesNotReadyError) return error.missing;
    if (!(error instanceof RegistryError)) throw error;
    console.log(shortfallIn(error), error.retryable, error.problem === 'token_expired');
    return error.code;
  }
}

export async function listWithMainPackage(): Promise<readonly InstanceRecord[]> {
  const main = new MainClient('node-1:8502');
  return main.getInstances('db').finally(() => main.close());
}
