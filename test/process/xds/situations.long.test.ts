/**
 * Runs one table of situations against the real Envoy and stock gRPC clients. The expected shares come from
 * `docs/failures.md` and `docs/xds.md`. Each instance has a REST server for Envoy and a gRPC server for the other clients.
 */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster, freePorts, patientRequests } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { type Backend, startBackend } from './backend.ts';
import { type Caller, grpcio, grpcJs, isFailure } from './callers.ts';
import { edsCluster, lacksEnvoy, startPlainEnvoy, startRestBackend } from './envoy.ts';
import { bootstrapFile, reaches } from './setting.ts';

/** A source can give an instance any state. The sources `us` and `asia` are peer regions, of which `us` is nearer. */
const sources = { here: {}, us: { remote: true, distance: 10 }, asia: { remote: true, distance: 20 } };

interface Instance {
  /** The instance's share of the calls, relative to the other instances. Without a share, it must get no call. */
  readonly share?: number;
  /** The registry lists the instance, but nothing listens at its address. */
  readonly isDead?: true;
  readonly source?: keyof typeof sources;
  readonly status?: 'unknown' | 'unhealthy';
  readonly warning?: true;
  readonly draining?: true;
  readonly maintenance?: true;
  readonly weight?: number;
  readonly metadata?: { readonly region?: string; readonly zone?: string };
}

// The clients are in the zone `a` of the region `eu`.
const ownZone = { metadata: { region: 'eu', zone: 'a' } };
const otherZone = { metadata: { region: 'eu', zone: 'b' } };
const far = { metadata: { region: 'west', zone: 'a' } };
const dead = { isDead: true } as const;
const draining = { draining: true } as const;
const unknown = { status: 'unknown' } as const;
const called = { share: 1 };

const situations: Readonly<Record<string, readonly Instance[]>> = {
  'a warning changes nothing': [called, { ...called, warning: true }],
  'weights divide the calls': [{ share: 3, weight: 300 }, called],
  'a canary gets its small share': [{ share: 10 }, { share: 10 }, { share: 1, weight: 10 }],
  'a draining instance gets no call, whatever its weight': [called, { ...draining, weight: 1_000 }],
  'the last instances get calls by weight while they drain': [
    { ...draining, share: 3, weight: 300 },
    { ...draining, ...called },
  ],
  'an unknown instance gets no call while one is up': [called, unknown],
  'an unknown instance comes before a draining one': [{ ...unknown, ...called }, draining],
  'an unhealthy instance and one in maintenance are no fallbacks': [{ status: 'unhealthy' }, { maintenance: true }],
  'the own zone comes first': [{ ...ownZone, ...called }, otherZone, far],
  'another zone comes before a draining instance in the own zone': [
    { ...ownZone, ...draining },
    { ...otherZone, ...called },
    far,
  ],
  'an unknown instance in the own region comes before another region': [{ ...otherZone, ...unknown, ...called }, far],
  'a local instance comes before a copy': [{ ...unknown, ...called }, { source: 'us' }],
  'the nearest copy comes before a local instance that drains': [
    draining,
    { source: 'us', ...called },
    { source: 'asia' },
  ],
  'one working instance among dead ones keeps the calls from the fallbacks': [
    called,
    dead,
    dead,
    dead,
    unknown,
    draining,
  ],
  'a draining instance gets the calls if no other can be reached': [dead, { ...draining, ...called }],
  'another zone gets the calls if the own zone cannot be reached': [
    { ...ownZone, ...dead },
    { ...otherZone, ...called },
    far,
  ],
  'the next region gets the calls if the nearer ones cannot be reached': [
    dead,
    { source: 'us', ...dead },
    { source: 'asia', ...called },
    draining,
  ],
};

const rows = Object.entries(situations).map(([title, instances], at) => ({ title, instances, name: `service-${at}` }));
const idOf = (position: number) => `server-${position}`;

let cluster: Cluster;
const backends: Backend[] = [];
const callers = new Map<string, Caller>();
const stockClients = [grpcJs, grpcio].filter(({ isAvailable }) => isAvailable);

async function send(method: 'PUT' | 'POST', path: string, request: object) {
  const { status, body } = await call(cluster.url(0), method, `/v1/sources/${path}`, request);
  expect(status, JSON.stringify(body)).toBe(200);
  return body;
}

/** Returns the interfaces of the servers. All services share them, and an instance's position selects its servers. */
async function startServers(position: number) {
  const [rest, grpc] = [await startRestBackend(idOf(position)), await startBackend(idOf(position))];
  backends.push(rest, grpc);
  const nowhere = `127.0.0.1:${(await freePorts(1))[0]}`;
  return { working: { REST: rest.address, gRPC: grpc.address }, dead: { REST: `http://${nowhere}`, gRPC: nowhere } };
}

async function registerAll(): Promise<void> {
  const count = Math.max(...rows.map(({ instances }) => instances.length));
  const servers = await Promise.all(Array.from({ length: count }, (_, position) => startServers(position)));
  const all = rows.flatMap(({ name, instances }) =>
    instances.map(({ share: _, isDead, source = 'here', ...state }, position) => {
      const interfaces = servers[position]?.[isDead ? 'dead' : 'working'];
      return { source, record: { name, id: `${source}-${position}`, version: '1.0.0', interfaces, ...state } };
    }),
  );
  for (const [name, settings] of Object.entries(sources)) {
    const lasting = { takeover_after: 3_600, unknown_after: 7_200 };
    const opening = { kind: 'manifest', holder_id: 'the-holder-of-this-test', ...lasting, ...settings };
    const { lease_id } = await send('PUT', name, opening);
    const put = all.filter(({ source }) => source === name).map(({ record }) => record);
    expect((await send('POST', `${name}/changes`, { lease_id, put, in_sync: true })).refused).toEqual([]);
  }
}

describe.skipIf(lacksEnvoy)('in the same situations', () => {
  beforeAll(async () => {
    cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, env: patientRequests });
    await registerAll();
    const clusters = rows.map(({ name }) => edsCluster(name, `${name}#REST`));
    callers.set('Envoy', await startPlainEnvoy(cluster, clusters));
    const file = await bootstrapFile(cluster, '--region', 'eu', '--zone', 'a', '--url', cluster.url(0));
    for (const client of stockClients) callers.set(client.title, client.start(file));
  });

  afterAll(async () => {
    for (const caller of callers.values()) await caller.close();
    for (const backend of backends) backend.kill();
    await cluster.stop();
  });

  describe.for(['Envoy', ...stockClients.map(({ title }) => title)])('%s', (client) => {
    test.for(rows)('$title', async ({ name, instances }) => {
      const caller = callers.get(client) as Caller;
      const ids = instances.flatMap(({ share }, position) => (share ? [idOf(position)] : []));
      if (ids.length === 0) {
        expect((await caller.call(name, caller.sampleSize)).filter((outcome) => !isFailure(outcome))).toEqual([]);
        return;
      }
      await reaches(caller, name, ids, true);
      const count = ids.length > 1 ? 800 : 100;
      const outcomes = await caller.call(name, count);
      expect(new Set(outcomes)).toEqual(new Set(ids));
      const allShares = instances.reduce((sum, { share = 0 }) => sum + share, 0);
      for (const [position, { share = 0 }] of instances.entries()) {
        const chance = share / allShares;
        const calls = outcomes.filter((id) => id === idOf(position)).length;
        // gRPC clients choose at random. The tolerance is six standard deviations.
        expect(Math.abs(calls - count * chance)).toBeLessThanOrEqual(6 * Math.sqrt(count * chance * (1 - chance)));
      }
    });
  });
});
