/** Reads the copies of other regions through REST, gRPC and the gateway. */

import type { AddressInfo } from 'node:net';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { RegistryCalls } from '../../src/client/calls/registry-calls.ts';
import { grpcTransport } from '../../src/client/grpc/grpc-member.ts';
import { restTransport } from '../../src/client/rest/rest-member.ts';
import type { Member } from '../../src/member/member.ts';
import { createGrpcServer } from '../../src/server/api/grpc/server.ts';
import { PrometheusMetrics } from '../../src/server/api/metrics/metrics.ts';
import { createRestServer } from '../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../src/server/gateway/gateway-calls.ts';
import type { AnyWatchEvent } from '../../src/shared/model/results.ts';
import type { ListQuery, WatchQuery } from '../../src/shared/model/service.ts';
import type { InstanceKey } from '../../src/shared/replicated/queries/catalog-queries.ts';
import { SteppingClock } from '../member/hand-clock.ts';
import { MemoryCluster } from '../member/memory-cluster.ts';

const clock = new SteppingClock();
const cluster = new MemoryCluster({ datacenter: 'eu' }, clock);
const closers: (() => unknown)[] = [];
const clients = new Map<string, RegistryCalls>();
const leases = new Map<string, number | undefined>();
let member: Member;
let memberUrl = '';
let grpcAddress = '';

const body = (name: string, id: string, version = '1.0.0') => ({
  name,
  id,
  version,
  interfaces: { REST: 'http://10.0.0.1:80' },
});
const idsOf = (records: readonly InstanceKey[]) => records.map(({ id }) => id);
const weights = { passing: 1, warning: 1 };
const consul = {
  id: 'search_1',
  name: 'Search',
  address: '10.0.0.1',
  port: 80,
  tags: ['a'],
  meta: {},
  weights,
  others: {},
};

async function put(name: string, instances: readonly object[]): Promise<void> {
  const change = { name, lease_id: leases.get(name), put: instances, in_sync: true };
  expect((await member.sources.change(change)).refused).toEqual([]);
}

beforeAll(async () => {
  await cluster.start();
  member = cluster.member(await cluster.leader());
  const common = { authToken: null, passTokenOn: false, logger: pino({ level: 'silent' }) };
  const ofMember = { ...common, registry: member.registry, cluster: member.cluster };
  const grpc = createGrpcServer({ ...ofMember, metrics: new PrometheusMetrics() });
  grpcAddress = `127.0.0.1:${await grpc.listen({ host: '127.0.0.1', port: 0 })}`;
  const gateway = new GatewayCalls([grpcAddress], { timeoutMs: 5_000, discover: false });
  for (const [name, options] of [
    ['REST', ofMember],
    ['the gateway', { ...common, registry: gateway, cluster: gateway }],
  ] as const) {
    const rest = createRestServer({ ...options, metrics: new PrometheusMetrics() });
    await rest.listen({ host: '127.0.0.1', port: 0 });
    const url = `http://127.0.0.1:${(rest.server.address() as AddressInfo).port}`;
    memberUrl ||= url;
    clients.set(name, new RegistryCalls(restTransport, [url], { discover: false }));
    closers.push(() => rest.close());
  }
  clients.set('gRPC', new RegistryCalls(grpcTransport, [grpcAddress], { discover: false }));
  closers.push(
    () => gateway.close(),
    () => grpc.close(0),
    () => cluster.stop(),
  );

  const times = { takeover_after: 3_600, unknown_after: 36_000, remove_after: 86_400 };
  for (const [name, distance] of Object.entries({ asia: 200, us: 50, empty: 10 })) {
    const opening = { name, kind: 'manifest', holder_id: '0123456789abcdef', remote: true, distance, ...times };
    leases.set(name, (await member.sources.open(opening)).lease_id);
  }
  await member.registry.register({ ...body('billing', 'local-1'), permanent: true });
  await put('asia', [body('billing', 'asia-1', '2.0.0'), body('pdf', 'asia-2'), body('search', 'asia-3')]);
  await put('us', [
    body('billing', 'us-1'),
    body('pdf', 'us-2'),
    { ...body('pdf', 'us-3'), status: 'unhealthy' },
    { ...body('search', 'us-4'), status: 'unhealthy', consul },
  ]);
});

afterAll(async () => {
  for (const client of clients.values()) client.close();
  for (const close of closers) await close();
});

describe.each(['REST', 'gRPC', 'the gateway'])('over %s', (api) => {
  const client = () => clients.get(api) as RegistryCalls;
  const services = ['billing', 'pdf', 'search'];

  async function untilSynced(query: WatchQuery): Promise<AnyWatchEvent[]> {
    const events: AnyWatchEvent[] = [];
    for await (const event of client().watch(query)) {
      if (event.type === 'synced') break;
      events.push(event);
    }
    return events;
  }

  test('simultaneous lookups each get their regions, and the age only with copies', async () => {
    const cases = [
      ['billing', {}, ['local-1'], false],
      ['billing', { datacenter: 'eu' }, ['local-1'], false],
      ['billing', { datacenter: 'us' }, ['us-1'], true],
      ['billing', { datacenter: 'empty' }, [], true],
      ['billing', { source: 'asia' }, ['asia-1'], true],
      ['billing', { source: 'asia', datacenter: 'local' }, [], false],
      ['billing', { datacenter: 'all' }, ['asia-1', 'local-1', 'us-1'], true],
      ['billing', { datacenter: 'nearest' }, ['local-1'], false],
      ['billing', { datacenter: 'nearest', version: '^2' }, ['asia-1'], true],
      ['pdf', { datacenter: 'nearest' }, ['us-2', 'us-3'], true],
      ['search', { datacenter: 'nearest' }, ['asia-3'], true],
    ] as const;
    const results = await Promise.all(cases.map(([name, filter]) => client().getInstances(name, filter)));
    expect(results.map(({ value, copy_age }) => [idsOf(value), copy_age !== undefined])).toEqual(
      cases.map(([, , ids, hasAge]) => [ids, hasAge]),
    );
    expect(results[2]?.value).toMatchObject([{ source: 'us', datacenter: 'us', distance: 50 }]);
  });

  test.each<[ListQuery, string[]]>([
    [{}, ['local-1']],
    [{ datacenter: 'us' }, ['us-1', 'us-2', 'us-3', 'us-4']],
    [{ source: 'us', status: 'up' }, ['us-1', 'us-2']],
    [{ datacenter: '*' }, ['asia-1', 'local-1', 'us-1', 'asia-2', 'us-2', 'us-3', 'asia-3', 'us-4']],
    [{ datacenter: '*', status: 'unhealthy' }, ['us-3', 'us-4']],
    [{ datacenter: 'nearest' }, ['local-1', 'us-2', 'us-3', 'asia-3']],
  ])('the pages of the list %j are complete, by cursor and by offset', async (filter, ids) => {
    const query = { ...filter, services, limit: 3 };
    let cursor: string | null = '';
    for (let offset = 0; offset < ids.length; offset += 3) {
      const { value }: Awaited<ReturnType<RegistryCalls['list']>> = await client().list({
        ...query,
        cursor: cursor ?? 'ended',
      });
      expect([idsOf(value.instances), value.total]).toEqual([ids.slice(offset, offset + 3), ids.length]);
      expect((await client().list({ ...query, offset })).value).toEqual(value);
      cursor = value.next;
    }
    expect(cursor).toBeNull();
  });

  test('the catalog and the history show the region that is asked for', async () => {
    const { value, copy_age } = await client().catalog({ datacenter: 'us', services });
    expect(value.services.map(({ instances }) => instances)).toEqual([1, 2, 1]);
    expect(copy_age).toBeGreaterThanOrEqual(0);
    const changed = async (datacenter?: string) =>
      (await client().history({ datacenter, services: ['billing'] })).value.changes.map(({ record }) => record.id);
    expect([await changed(), await changed('eu'), await changed('us')]).toEqual([['local-1'], ['local-1'], ['us-1']]);
  });

  test('a watch gets the state of its regions at the start and after compacted', async () => {
    const idsIn = async (query: WatchQuery) =>
      (await untilSynced({ services: ['billing'], ...query })).map((event) =>
        'record' in event ? event.record.id : event.type,
      );
    expect(await idsIn({ initial: true })).toEqual(['local-1']);
    expect(await idsIn({ initial: true, datacenter: 'eu' })).toEqual(['local-1']);
    expect(await idsIn({ initial: true, datacenter: 'mars' })).toEqual([]);
    expect(await idsIn({ initial: true, datacenter: '*' })).toEqual(['asia-1', 'local-1', 'us-1']);
    expect(await idsIn({ from: 1, datacenter: 'us' })).toEqual(['compacted', 'us-1']);
  });

  test("only a watch with consul gets Consul's details, in the state and in changes", async () => {
    const query = { datacenter: 'us', instance_id: 'us-4' };
    expect(await untilSynced({ ...query, initial: true, consul: true })).toMatchObject([{ record: { consul } }]);
    expect((await untilSynced({ ...query, initial: true }))[0]).not.toHaveProperty('record.consul');
    for (const shown of [consul, undefined]) {
      for await (const event of client().watch({ ...query, from: 0, consul: shown !== undefined })) {
        if (!('record' in event)) continue;
        expect(event.record.consul).toEqual(shown);
        break;
      }
    }
  });

  test('maintenance and a warning reach the records, and a watch names them as changed', async () => {
    const name = `marked-${api.toLowerCase().replace(' ', '-')}`;
    const instance = body(name, 'us-marked');
    await put('us', [{ ...instance, draining: true }]);
    const { revision } = member.registry.position();
    await put('us', [{ ...instance, maintenance: true, warning: true }]);
    const marks = { draining: true, maintenance: true, warning: true };
    expect((await client().getInstances(name, { datacenter: 'us' })).value).toMatchObject([marks]);
    for await (const event of client().watch({ services: [name], datacenter: 'us', from: revision })) {
      if (!('record' in event)) continue;
      expect(event.record).toMatchObject({ ...marks, changed: ['maintenance', 'warning'] });
      break;
    }
  });

  test('a watch gets its progress events as often as it asks', async () => {
    const watch = client().watch({ services: ['silent'], progress: 1 });
    const startMs = clock.monotonicMs();
    const types: string[] = [];
    for await (const { type } of watch) if (types.push(type) === 2) break;
    expect(types).toEqual(['progress', 'progress']);
    expect(clock.monotonicMs() - startMs).toBeLessThan(15_000);
  });

  test('a long poll with nearest returns for a change in another region', async () => {
    const name = `late-${api.toLowerCase().replace(' ', '-')}`;
    const { revision } = await client().getInstances(name);
    const longPoll = { after: revision, waitMs: 300_000 };
    const polling = client().getInstances(name, { datacenter: 'nearest' }, { longPoll });
    await put('us', [body(name, 'us-late')]);
    expect(idsOf((await polling).value)).toEqual(['us-late']);
  });

  test('reads refuse an unknown region, and what a copy cannot answer', async () => {
    const mars = { datacenter: 'mars' };
    const longPoll = { after: member.registry.position().revision, waitMs: 300_000 };
    for (const read of [
      () => client().getInstances('billing', mars),
      () => client().getInstances('billing', mars, { longPoll }),
      () => client().list(mars),
      () => client().catalog(mars),
      () => client().history(mars),
    ]) {
      const message = expect.stringContaining('eu (local), asia, empty, us');
      await expect(read()).rejects.toMatchObject({ code: 'not_found', message });
    }
    for (const [read, text] of [
      [() => untilSynced({ datacenter: 'nearest' }), 'use "*"'],
      [() => client().history({ datacenter: 'nearest' }), 'use "*"'],
      [() => client().catalog({ datacenter: '*' }), 'one region at a time'],
      [() => client().getInstances('billing', { datacenter: 'us', leader: true }), 'never a leader'],
    ] as const) {
      await expect(read()).rejects.toMatchObject({ code: 'invalid_parameter', message: expect.stringContaining(text) });
    }
  });
});

test('an unknown region makes a client try no other member, and a gateway keep its batches', async () => {
  const alone = vi.spyOn(RegistryCalls.prototype, 'getInstances');
  const served = vi.spyOn(member.registry, 'getInstances');
  const twice = new RegistryCalls(grpcTransport, [grpcAddress, grpcAddress.replace('127.0.0.1', 'localhost')], {
    discover: false,
  });
  const gateway = new GatewayCalls([grpcAddress], { discover: false });
  onTestFinished(() => {
    vi.restoreAllMocks();
    twice.close();
    gateway.close();
  });
  await expect(twice.getInstances('billing', { datacenter: 'mars' })).rejects.toMatchObject({ code: 'not_found' });
  expect(served).toHaveBeenCalledTimes(1);
  await expect(gateway.getInstances('billing', { datacenter: 'mars' })).rejects.toMatchObject({ code: 'not_found' });
  alone.mockClear();
  await gateway.getInstances('billing');
  expect(alone).not.toHaveBeenCalled();
});

test('one instance needs its region, whose ETag fits no other region, and a 304 has the age', async () => {
  const get = (query: string, etag = '"none"') =>
    fetch(`${memberUrl}/v1/services/billing/us-1${query}`, { headers: { 'if-none-match': etag } });
  expect((await get('')).status).toBe(404);
  const etag = (await get('?datacenter=us')).headers.get('etag') ?? '';
  const again = await get('?datacenter=us', etag);
  expect([again.status, again.headers.get('x-manifest-copy-age-ms')]).toEqual([304, expect.stringMatching(/^\d+$/)]);
  expect((await get('?datacenter=*', etag)).status).toBe(200);
});

test('only the Prometheus targets of copies have a label for the region', async () => {
  const response = await fetch(`${memberUrl}/v1/sd/prometheus?service=billing&datacenter=all`);
  const targets = (await response.json()) as { labels: Record<string, string> }[];
  expect(targets.map(({ labels }) => labels.__meta_manifest_datacenter)).toEqual(['asia', undefined, 'us']);
});
