/** Three regions follow each other through links that the tests delay and cut. The tests share the regions, and run in order. */
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { startPython } from '../../harness/python.ts';
import { Following, linkWithRoundTrip, restPortsOf } from '../../harness/region-following.ts';
import { call } from '../../harness/rest.ts';
import { startBackend } from '../xds/backend.ts';
import { grpcio, grpcJs } from '../xds/callers.ts';
import { bootstrapFile, reaches } from '../xds/setting.ts';
import { defaultReadsOf } from './default-reads.ts';
import { command, Region, until } from './region.ts';

let eu: Region;
let us: Region;
let ap: Region;
const pairs: { readonly local: Region; readonly origin: Region; readonly following: Following }[] = [];
let readsWithoutPeers: Record<string, unknown>;
let revisionWithoutPeers: number;

const distantLink = linkWithRoundTrip(40, 10);

const followingOf = (local: Region, origin: Region) =>
  pairs.find((pair) => pair.local === local && pair.origin === origin)?.following as Following;
const allCopied = () => Promise.all(pairs.map(({ local, origin, following }) => local.hasCopied(origin, following)));
const idsOf = (records: readonly InstanceRecord[]) => records.map(({ id }) => id);
const statesOf = (records: readonly InstanceRecord[]) => records.map(({ id, status }) => `${id} ${status}`);

/** The tests cut only the links between `us` and `ap`. The other copies must not become unknown on a busy machine. */
function flagsOf(local: Region, origin: Region): string[] {
  const unknownAfter = local === eu || origin === eu ? '10m' : '3s';
  return ['--takeover-after', '2s', '--unknown-after', unknownAfter, '--distance', origin === ap ? '200' : '80'];
}

beforeAll(async () => {
  [eu, us, ap] = await Promise.all([Region.start('eu'), Region.start('us'), Region.start('ap')]);
  for (const [i, region] of [eu, us, ap].entries()) {
    const address = `http://10.${i}.0.1:8080`;
    const interfaces = { REST: address, metrics: `${address}/metrics` };
    const metadata = { description: 'Sends invoices', tags: ['core', region.name], dependencies: [`db-${i}`] };
    await region.register('billing', 'one', { interfaces, metadata });
    if (region !== eu)
      await region.register('abroad', 'one', { interfaces, metadata: { ...metadata, dependencies: ['billing'] } });
  }
  readsWithoutPeers = await defaultReadsOf(eu);
  revisionWithoutPeers = await eu.revision();
  for (const local of [eu, us, ap]) {
    for (const origin of [eu, us, ap].filter((other) => other !== local)) {
      const flags = flagsOf(local, origin);
      const following = await Following.prepare(local.cluster, restPortsOf(origin.cluster), { flags });
      pairs.push({ local, origin, following });
      following.setLinks(distantLink);
      following.start();
    }
  }
  await allCopied();
});

beforeEach(() =>
  onTestFailed(() => {
    for (const { local, origin, following } of pairs)
      console.error(`${local.name} follows ${origin.name}:\n${following.output}`);
  }),
);

afterAll(async () => {
  await Promise.all(pairs.map(({ following }) => following.close()));
  await Promise.all([eu, us, ap].map((region) => region?.cluster.stop()));
});

test('default reads and watches are the same with and without peer regions', async () => {
  expect(readsWithoutPeers).toMatchObject({
    'services/billing': { body: { id: 'one' } },
    'sd/prometheus': { body: expect.arrayContaining([expect.objectContaining({ targets: ['10.0.0.1:8080'] })]) },
    'health/service/billing': { body: [{ Service: { Address: '10.0.0.1' } }] },
    'DNS A billing': ['10.0.0.1'],
  });
  expect(await defaultReadsOf(eu)).toEqual(readsWithoutPeers);

  await eu.register('marker', 'one');
  for (const made of [new ManifestClient(eu.url), new GrpcClient(eu.cluster.grpcAddresses)]) {
    using client = made;
    for await (const event of client.watch({ from: revisionWithoutPeers })) {
      if (event.type === 'progress') continue;
      expect(event).toMatchObject({ type: 'registered', record: { name: 'marker', id: 'one' } });
      break;
    }
  }
});

test('the same id in three regions gives three instances, and no copy is copied', async () => {
  // A follower that has copied a later change has also seen the copies that its peer region made before.
  for (const region of [eu, us, ap]) await region.register('marker', 'two');
  await allCopied();
  const copies = await eu.instances('datacenter=all&service=billing');
  expect(copies.map(({ id, datacenter, distance, interfaces }) => [id, datacenter, distance, interfaces.REST])).toEqual(
    [
      ['ap-one', 'ap', 200, 'http://10.2.0.1:8080'],
      ['one', undefined, undefined, 'http://10.0.0.1:8080'],
      ['us-one', 'us', 80, 'http://10.1.0.1:8080'],
    ],
  );
  expect(idsOf(await us.instances('datacenter=all&service=billing'))).toEqual(['ap-one', 'eu-one', 'one']);
  expect(idsOf(await ap.instances('datacenter=all&service=billing'))).toEqual(['eu-one', 'one', 'us-one']);
  expect(await eu.get('services/manifest/instances?datacenter=all')).toHaveLength(1);

  expect(await eu.dns.resolve4('billing.service.us.manifest')).toEqual(['10.1.0.1']);
  expect(await eu.get('health/service/billing?dc=ap')).toMatchObject([{ Service: { Address: '10.2.0.1' } }]);
  expect(await eu.get('catalog/datacenters')).toEqual(['eu', 'us', 'ap']);
  expect(await command({ MANIFEST_URL: eu.url }, 'regions')).toMatch(/^us +.*80 .*current/m);
});

test('stock gRPC clients, DNS and both of our clients move to the nearest region, and return', async () => {
  const backends = await Promise.all([startBackend('eu'), startBackend('us'), startBackend('ap')]);
  onTestFinished(() => {
    for (const backend of backends) backend.kill();
  });
  const registrationOf = (i: number) => ({ interfaces: { gRPC: backends[i]?.address } });
  // The instance in `eu` has a lease, so that it can fail as instances do.
  const lease = (seconds: number) => ({ heartbeat_interval: 1, unhealthy_after: seconds, remove_after: 3_600 });
  const registerLocally = (seconds: number) =>
    eu.register('greeter', 'one', { ...registrationOf(0), permanent: false, ttl: lease(seconds) });
  await registerLocally(600);
  await us.register('greeter', 'one', registrationOf(1));
  await ap.register('greeter', 'one', registrationOf(2));
  await allCopied();

  const file = await bootstrapFile(eu.cluster, '--url', eu.url);
  const callers = [grpcJs, grpcio].filter(({ isAvailable }) => isAvailable).map((client) => client.start(file));
  const python = startPython(['test/process/regions/nearest.py', eu.url, 'greeter'], {
    PYTHONPATH: 'clients/python/src',
  });
  python.stderr.pipe(process.stderr);
  const pythonClosed = once(python, 'close');
  const pythonLines = createInterface({ input: python.stdout })[Symbol.asyncIterator]();
  onTestFinished(async () => {
    python.kill('SIGKILL');
    await Promise.all([pythonClosed, ...callers.map((caller) => caller.close())]);
  });
  using rest = new ManifestClient(eu.url);
  using grpc = new GrpcClient(eu.cluster.grpcAddresses);
  using restView = await rest.follow({ datacenter: 'nearest' }).ready();
  using grpcView = await grpc.follow({ services: ['greeter'], datacenter: 'nearest' }).ready();

  const allUse = async (region: Region): Promise<void> => {
    const id = region === eu ? 'one' : `${region.name}-one`;
    const port = Number(backends.find((backend) => backend.id === region.name)?.address.split(':')[1]);
    await until(`the clients to choose ${region.name}`, async () => {
      for (const view of [restView, grpcView]) expect(view.pick('greeter')?.id).toBe(id);
      python.stdin.write('\n');
      expect((await pythonLines.next()).value).toBe(id);
    });
    for (const client of [rest, grpc])
      expect(idsOf(await client.list({ name: 'greeter', datacenter: 'nearest' }))).toEqual([id]);
    const targets = await eu.dns.resolveSrv('greeter.query.manifest');
    expect(targets).toMatchObject([{ port }]);
    expect(await eu.dns.resolve4(targets[0]?.name ?? '')).toEqual(['127.0.0.1']);
    expect(await eu.get('query/greeter/execute')).toMatchObject({ Nodes: [{ Service: { Port: port } }] });
    await Promise.all(callers.map((caller) => reaches(caller, 'greeter', [region.name])));
  };

  await allUse(eu);
  await registerLocally(1.1);
  await allUse(us);
  await us.send('DELETE', 'services/greeter/one');
  await allUse(ap);
  await registerLocally(600);
  await allUse(eu);
});

test('a link that is closed or silent makes copies unknown, and its return loses no change', async () => {
  const sides = [
    { local: us, origin: ap, kind: 'refusing' },
    { local: ap, origin: us, kind: 'silent' },
  ] as const;
  for (const { origin } of sides)
    for (const id of ['drained', 'kept', 'removed', 'updated']) await origin.register('orders', id);
  await allCopied();

  for (const { local, origin, kind } of sides) followingOf(local, origin).setLinks({ kind });
  for (const { origin } of sides) {
    await origin.register('orders', 'added');
    await origin.send('PATCH', 'services/orders/drained/maintenance', { draining: true, weight: 7 });
    await origin.send('DELETE', 'services/orders/removed');
    await origin.register('orders', 'updated', { version: '2.0.0' });
  }
  for (const { local, origin } of sides) {
    const query = `service=orders&datacenter=${origin.name}`;
    const unknown = ['drained', 'kept', 'removed', 'updated'].map((id) => `${origin.name}-${id} unknown`);
    await until('unknown copies', async () => expect(statesOf(await local.instances(query))).toEqual(unknown));
    expect(await local.source(origin.name)).toMatchObject({ state: 'stale' });
    const { headers } = await call(local.url, 'GET', `/v1/services?${query}`);
    expect(Number(headers['x-manifest-copy-age-ms'])).toBeGreaterThanOrEqual(3_000);
    // The cut affects neither local writes nor the third region.
    await local.register('orders', 'during-the-cut');
    await eu.hasCopied(local, followingOf(eu, local));
    expect(new Set((await local.instances()).map(({ status }) => status))).toEqual(new Set(['up']));
  }

  for (const { local, origin } of sides) followingOf(local, origin).setLinks(distantLink);
  await allCopied();
});

test.each(['SIGTERM', 'SIGKILL'] as const)('a follower that restarts after %s causes no event', async (signal) => {
  await allCopied();
  const following = followingOf(eu, us);
  const before = await eu.revision();
  await following.kill(signal);
  following.start();
  await until('the new process to be in sync', async () => {
    following.expectRunning();
    expect(await eu.source('us')).toMatchObject({ holder: expect.stringContaining(`pid ${following.pid})`) });
  });
  // This change is the only event, and it arrives after the comparison of the new process.
  await us.register('marker', signal.toLowerCase());
  await eu.hasCopied(us, following);
  const { changes } = await eu.get(`history?datacenter=us&limit=1`);
  expect(changes).toMatchObject([{ revision: before + 1, record: { id: `us-${signal.toLowerCase()}` } }]);
  expect(await eu.revision()).toBe(before + 1);
});

test('the copies of a region that lost its data stay, even after a restart of the follower', async () => {
  await allCopied();
  const earlier = idsOf(await eu.instances('datacenter=ap'));
  const following = followingOf(eu, ap);
  const expected = earlier.map((id) => `${id} unknown`);
  const arrives = async (id: string): Promise<void> => {
    await ap.register('zone', id);
    expected.push(`ap-${id} up`);
    await until(`the instance ${id}`, async () => {
      following.expectRunning();
      expect(statesOf(await eu.instances('datacenter=ap'))).toEqual(expected);
    });
  };

  await ap.loseData();
  await arrives('first');
  await following.kill('SIGTERM');
  following.start();
  await arrives('second');
  // The followers in the emptied region fill it again.
  await ap.hasCopied(eu, followingOf(ap, eu));
  expect(statesOf(await eu.instances('datacenter=ap'))).toEqual(expected);
});
