import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { Observers } from '../../../src/member/observers.ts';
import { Watching } from '../../../src/member/service/watching.ts';
import type { ListingView } from '../../../src/shared/model/consul/compat-service.ts';
import { defaultVisibility } from '../../../src/shared/model/visibility.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { call } from '../../harness/rest.ts';
import { serveDns, startMember } from '../../server/api/dns/dns-member.ts';
import { serveXds } from '../../server/api/xds/xds-client.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const preview = 'pr-12-on-staging';
const hosts: Readonly<Record<string, number>> = { production: 1, staging: 2, [preview]: 3 };
const crash = { name: 'web', reason: 'exit code 7' };

/** The instance of an environment has that name as its id, and `hosts` names the end of its address and its port. */
function instanceIn(environment: Environment, more: object = {}) {
  const interfaces = { gRPC: `10.0.0.${hosts[environment]}:${hosts[environment]}` };
  return { name: 'web', id: environment, version: '1.0.0', interfaces, metadata: { environment }, ...more };
}

/** A member at which staging runs, and at which another environment has crashed. */
async function afterCrashIn(environment: Environment) {
  const running = await startMember(undefined, undefined, { datacenter: 'dc1' });
  onTestFinished(running.stop);
  const { member, url } = running;
  for (const each of ['staging', environment] as const)
    await member.registry.register(instanceIn(each, { permanent: true }));
  await member.registry.deregister({ ...crash, id: environment });
  const dns = await serveDns(member);
  onTestFinished(dns.close);
  const get = (path: string, headers = {}) => call(url, 'GET', `/v1/${path}`, undefined, { headers });
  const polls = vi.spyOn(Watching.prototype, 'longPoll');
  onTestFinished(() => polls.mockRestore());
  const untilPolling = () => expect.poll(() => polls).toHaveBeenCalled();
  return { ...running, registry: member.registry, dns, get, untilPolling };
}

type Running = Awaited<ReturnType<typeof afterCrashIn>>;

const end = ({ registry }: Running, environment: Environment) =>
  registry.expect({ name: 'web', environment, count: 0 });

const idsIn = (entries: readonly { Service: { Meta: { environment: string } } }[]) =>
  entries.map(({ Service }) => Service.Meta.environment);

describe.each([
  ['production', '', ''],
  [preview, `${preview}.or-base.`, `tag=${preview}.or-base`],
] as const)('the kept name of %s', (environment, labels, tag) => {
  test('ends for DNS, xDS, a blocking query and a view', async () => {
    const running = await afterCrashIn(environment);
    const { member, url, dns, get } = running;
    const name = `${labels}web`;
    const xds = await serveXds(member);
    const client = new ManifestClient([url], { discover: false, ...(labels && { environment }) });
    onTestFinished(async () => void (await Promise.all([client.close(), xds.close()])));
    const stream = xds.open().ask('assignment', [name]);
    const view = await client.follow({ services: ['web'] }).ready();
    const before = await get(`health/service/web?${tag}`);
    const first = await stream.next();
    expect([before.body, view.get('web'), first.resources[name]]).toEqual([[], [], []]);
    expect(await dns.find(`${name}.service.consul`)).not.toEqual(['10.0.0.2']);
    stream.ask('assignment', [name], { version_info: first.version, response_nonce: first.nonce });
    const index = Number(before.headers['x-consul-index']);
    const blocked = get(`health/service/web?${tag}&index=${index}&wait=60s`);
    await running.untilPolling();

    await end(running, environment);
    const after = await blocked;
    expect([idsIn(after.body), Number(after.headers['x-consul-index'])]).toEqual([['staging'], index + 1]);
    expect(await stream.nextPorts()).toEqual({ [name]: [[2]] });
    expect(await dns.find(`${name}.service.consul`)).toEqual(['10.0.0.2']);
    await expect.poll(() => view.get('web').map(({ id }) => id)).toEqual(['staging']);
  });
});

test.each(['services/web/instances?', 'services?name=web&'])(
  'the end of a kept name ends a long poll of %s, and changes its ETag',
  async (path) => {
    const running = await afterCrashIn('production');
    const { headers, body } = await running.get(path);
    expect(body).toMatchObject([{ claims: ['production', 'staging'] }]);
    const { revision } = await running.registry.list({});
    const polled = running.get(`${path}index=${revision}&wait=60s`, { 'if-none-match': headers.etag });
    await running.untilPolling();
    await end(running, 'production');
    expect((await polled).status).toBe(200);
    expect((await polled).body).toEqual([{ ...body[0], claims: undefined }]);
  },
);

test("only a token for the preview ends the preview's kept name, and it may do so twice", async () => {
  const { registry, dns } = await afterCrashIn(preview);
  const ending = { name: 'web', environment: preview, count: 0 };
  for (const environments of [['staging'], ['pr-13-on-staging']])
    await expect(registry.expect(ending, { environments })).rejects.toMatchObject({ code: 'forbidden' });
  await expect(registry.expect({ ...ending, count: 1 })).rejects.toThrow('Use the number 0 to release the name');
  expect(await dns.find(`${preview}.or-base.web.service.consul`)).not.toEqual(['10.0.0.2']);
  for (const environments of [[preview], ['pr-*-on-staging']])
    expect(await registry.expect(ending, { environments })).toEqual({ ...ending, serving: 0 });
  expect(await dns.find(`${preview}.or-base.web.service.consul`)).toEqual(['10.0.0.2']);
});

describe('beside a peer region', () => {
  async function withPeer(...environments: Environment[]) {
    const running = await afterCrashIn('production');
    const { sources } = running.member;
    const { lease_id } = await sources.open({ name: 'us', kind: 'manifest', holder_id: 'a'.repeat(16), remote: true });
    const put = environments.map((each) => instanceIn(each, { id: `us-${each}` }));
    await sources.change({ name: 'us', lease_id, put, in_sync: true });
    return running;
  }

  const lookUp = async ({ dns, get }: Running, region: string) => [
    idsIn((await get(`health/service/web?dc=${region}`)).body),
    await dns.find(`web.service.${region}.consul`),
  ];

  test.each(['nearest', 'us'])('an outage of production fails over to production in the region %s', async (region) => {
    const running = await withPeer('production', 'staging');
    expect(await lookUp(running, region)).toEqual([['production'], ['10.0.0.1']]);
    expect((await running.get(`services/web?datacenter=${region}`)).body).toMatchObject({ id: 'us-production' });
  });

  test.each(['nearest', 'us'])('an outage never fails over to staging in the region %s', async (region) => {
    const running = await withPeer('staging');
    expect(await lookUp(running, region)).toEqual([[], expect.any(String)]);
    expect((await running.get(`services/web?datacenter=${region}`)).status).toBe(404);
    await end(running, 'production');
    expect(await lookUp(running, region)).toEqual([['staging'], ['10.0.0.2']]);
  });

  test('a blocking query for the peer region ends when production begins to claim the service here', async () => {
    const running = await withPeer('staging');
    await end(running, 'production');
    const index = Number((await running.get('health/service/web?dc=us')).headers['x-consul-index']);
    const blocked = running.get(`health/service/web?dc=us&index=${index}&wait=60s`);
    await running.untilPolling();
    await running.registry.register(instanceIn('production'));
    const { body, headers } = await blocked;
    expect(body).toEqual([]);
    expect(Number(headers['x-consul-index'])).toBeGreaterThan(index);
  });
});

test('all members have the same claims and the same growing index, also after a restart of the cluster', async () => {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const done = async <T>(work: T | Promise<T>) => clock.during(Promise.resolve(work), 'a call');
  const at = (id: string) => cluster.member(id).registry;
  const view: ListingView<string> = {
    key: 'claims',
    bytesOf: () => 0,
    *make(_instances, _origin, traffic) {
      yield;
      return String(traffic?.claims);
    },
  };
  const read = (id: string) =>
    at(id).compat.listing({ of: 'service', name: 'web' }, view, { visibility: defaultVisibility });
  let latest = 0;
  async function expectEverywhere(claims: string): Promise<void> {
    const listings = await done(Promise.all(ids.map(read)));
    const index = listings[0]?.index ?? 0;
    expect(listings).toMatchObject(ids.map(() => ({ value: claims, index })));
    expect(index).toBeGreaterThan(latest);
    latest = index;
  }
  async function restart(): Promise<void> {
    await done(cluster.stop());
    await done(cluster.start());
    await clock.until(() => cluster.leading !== undefined, 'a leader');
    await clock.pass(2_100);
  }
  onTestFinished(() => done(cluster.stop()));
  await restart();
  for (const each of ['staging', 'production'] as const) await done(at('a').register(instanceIn(each)));
  await done(at('a').deregister({ ...crash, id: 'production' }));
  await expectEverywhere('production,staging');
  await restart();
  await expectEverywhere('production,staging');
  await done(at('b').expect({ name: 'web', count: 0 }));
  await expectEverywhere('staging');
  await done(at('c').update({ name: 'web', id: 'staging', version: '2.0.0' }));
  await expectEverywhere('staging');
});

test('a snapshot that ends a kept name wakes a subscriber of xDS and a view', async () => {
  const cluster = new MemoryCluster({ snapshotEveryEntries: 2, keepEntries: 0 });
  await cluster.start();
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    return cluster.stop();
  });
  const leader = await cluster.leader();
  const lagging = ids.find((id) => id !== leader) ?? '';
  const [{ registry }, behind] = [cluster.member(leader), cluster.member(lagging).registry];
  for (const each of ['staging', 'production'] as const) await registry.register(instanceIn(each, { permanent: true }));
  await registry.deregister({ ...crash, id: 'production' });
  const { revision } = await behind.list({});
  const options = { signal: stop.signal, consistency: 'stale' } as const;
  const changed = vi.fn();
  (await behind.compat.follow({ agent: 'test', changed, failed() {} }, options)).follow(new Set(['web']));
  const seen: unknown[] = [];
  void (async () => {
    for await (const event of behind.watch({ services: ['web'], initial: true, grouped: true }, options))
      if ('record' in event) seen.push(event.record.claims);
  })();
  await expect.poll(() => seen).toHaveLength(1);

  for (const id of ids) cluster.network.cut(id, lagging);
  const restored = vi.spyOn(Observers.prototype, 'restored');
  onTestFinished(() => restored.mockRestore());
  for (let entries = 0; entries < 30; entries++) await registry.expect({ name: 'web', count: 0 });
  cluster.network.heal();
  await expect.poll(() => seen).toEqual([['production', 'staging'], undefined]);
  await expect.poll(() => changed).toHaveBeenCalledWith('web');
  expect(restored).toHaveBeenCalled();
  expect((await behind.list({})).revision).toBe(revision + 1);
});

test('the leader gives its kept names to all members when the level rises, also beside other writes', async () => {
  const cluster = new MemoryCluster({ featureLevel: 16 });
  await cluster.start();
  onTestFinished(() => cluster.stop());
  await cluster.leader();
  const names: string[] = [];
  async function crashOne(): Promise<void> {
    const [{ registry }, name] = [cluster.member('a'), `web-${names.length}`];
    names.push(name);
    for (const each of ['staging', 'production'] as const)
      await registry.register(instanceIn(each, { name, permanent: true }));
    await registry.deregister({ ...crash, name, id: 'production' });
  }
  await crashOne();
  for (const id of ids) {
    await cluster.stop(id);
    cluster.settingsOf.set(id, { featureLevel: undefined });
    await cluster.start(id);
  }
  const crashUntilRaised = async () => {
    while (ids.some((id) => cluster.member(id).featureLevel === 16)) await crashOne();
  };
  await Promise.all([crashUntilRaised(), crashUntilRaised(), crashUntilRaised()]);
  for (const id of ids) {
    const lookups = names.map((name) => cluster.member(id).registry.getInstances(name, {}));
    const claims = (await Promise.all(lookups)).map(({ value }) => value[0]?.claims?.join());
    expect(claims).toEqual(names.map(() => 'production,staging'));
  }
});

test('members with other default environments name other visibilities, so that a client reads the state again', async () => {
  const cluster = new MemoryCluster({ defaultEnvironment: 'all' });
  await cluster.start();
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    return cluster.stop();
  });
  await cluster.leader();
  await cluster.stop('b');
  cluster.settingsOf.set('b', { defaultEnvironment: undefined });
  await cluster.start('b');
  async function marksAt(id: string): Promise<unknown[]> {
    const { registry } = cluster.member(id);
    const { visibility } = await registry.list({});
    for await (const event of registry.watch({ initial: true, grouped: true }, { signal: stop.signal }))
      if (event.type === 'synced') return [visibility, event.visibility];
    return [];
  }
  const [a, b, c] = await Promise.all(ids.map(marksAt));
  expect([a, b, c]).toEqual([[a?.[0], a?.[0]], [undefined, undefined], a]);
  expect(a?.[0]).toBeDefined();
});

test('before the level rises, a view gets the whole state when a kept name ends', async () => {
  const cluster = new MemoryCluster({ featureLevel: 16 });
  await cluster.start();
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    return cluster.stop();
  });
  const { registry } = cluster.member(await cluster.leader());
  for (const each of ['staging', 'production'] as const) await registry.register(instanceIn(each, { permanent: true }));
  await registry.deregister({ ...crash, id: 'production' });
  const seen: unknown[] = [];
  void (async () => {
    for await (const event of registry.watch(
      { services: ['web'], initial: true, grouped: true },
      { signal: stop.signal },
    ))
      if ('record' in event) seen.push(event.record.claims);
  })();
  await expect.poll(() => seen).toHaveLength(1);
  await registry.expect({ name: 'web', count: 0 });
  await expect.poll(() => seen).toEqual([['production', 'staging'], undefined]);
});
