import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { callingServiceOf, reportingClients } from '../../../src/client/by-name/reporting-client.ts';
import { ReportedRecords } from '../../../src/client/discovery/reported-records.ts';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { type ClientSettings, ManifestClient, type ServiceView } from '../../../src/client/index.ts';
import type { StreamedEvent } from '../../../src/shared/model/queries/grouped-watch.ts';
import type { WatchEvent } from '../../../src/shared/model/results.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { Environment, InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { useIdleClock } from '../idle-clock.ts';
import { clientOf, member, protocols, speak } from '../members.ts';
import { compacted, current, gone, lost, record, registered, ScriptedWatch, synced } from '../scripted-watch.ts';

const idsOf = (records: readonly InstanceRecord[]) => records.map(({ id }) => id);
const shown = (view: ServiceView) => expect.poll(() => idsOf(view.get('web')));

/** Returns the ids that a reader of the view's changes knows. */
function readChanges(view: ServiceView): () => string[] {
  const ids = new Set<string>();
  void (async () => {
    for await (const { type, record } of view) ids[type === 'removed' ? 'delete' : 'add'](record.id);
  })();
  return () => [...ids].sort();
}

useIdleClock();

describe.for(protocols)('over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  describe('with a registry', () => {
    const web = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };

    async function start() {
      const registry = await startTestRegistry();
      onTestFinished(() => registry.close());
      const connect = (settings: ClientSettings = {}) => {
        const client =
          protocol === 'REST'
            ? new ManifestClient(registry.url, settings)
            : new GrpcClient(registry.grpcAddress, settings);
        onTestFinished(() => client.close());
        return client;
      };
      const writer = connect({ environment: '' });
      const put = (id: string, environment?: Environment, more = {}) =>
        writer.register({ ...web, id, permanent: true, metadata: { ...(environment && { environment }), ...more } });
      return { registry, connect, writer, put };
    }

    test('a filter does not lead a client without an environment to staging', async () => {
      const { connect, writer, put } = await start();
      const client = connect();
      const filters = [{ tags: ['canary'] }, { status: 'serving' }] as const;
      await put('s', 'staging', { tags: ['canary'] });
      const views = await Promise.all(filters.map((filter) => client.follow(filter).ready()));
      for (const view of views) expect(idsOf(view.get('web'))).toEqual(['s']);
      await put('p', 'production');
      await writer.setMaintenance({ name: 'web', id: 'p', draining: true, force: true });
      for (const filter of filters) expect(await client.getInstances('web', filter)).toEqual([]);
      for (const view of views) await shown(view).toEqual([]);
      expect(idsOf(await client.list())).toEqual(['p', 's']);
    });

    test('the nearest region of a client without an environment is the nearest one of production', async () => {
      const { registry, connect, put } = await start();
      await put('s', 'staging');
      const setCopy = (status: 'up' | 'unhealthy') =>
        registry.setRegion('us', [{ ...web, id: '1', status, metadata: { environment: 'production' } }]);
      await setCopy('up');
      const [client, filter] = [connect(), { datacenter: 'nearest', status: 'up' } as const];
      const view = await client.follow(filter).ready();
      expect(idsOf(view.get('web'))).toEqual(['us-1']);
      expect((await client.getService('web', { datacenter: 'nearest' })).id).toBe('us-1');
      await setCopy('unhealthy');
      expect(await client.getInstances('web', filter)).toEqual([]);
      await shown(view).toEqual([]);
    });

    test('a view reports the end of a kept name as a change', async () => {
      const { registry, connect, writer, put } = await start();
      await put('s', 'staging');
      const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };
      await writer.register({ ...web, id: 'pr', ttl, metadata: { environment: 'pr-1-on-staging' } });
      const client = connect({ environment: 'pr-1-on-staging' });
      const view = await client.follow().ready();
      const known = readChanges(view);
      await expect.poll(known).toEqual(['pr']);
      await registry.advance(4_000);
      await expect.poll(known).toEqual([]);
      await expect(client.getService('web')).rejects.toThrow(
        'has instances in staging, but pr-1-on-staging has it too or keeps its name',
      );
      await writer.expect({ name: 'web', count: 0, environment: 'pr-1-on-staging' });
      await expect.poll(known).toEqual(['s']);
    });

    const shopIn = (environment?: Environment, id = 'a') => ({
      ...web,
      name: 'shop',
      id,
      metadata: environment ? { environment } : {},
    });
    const reached = async (client: Pick<ManifestClient, 'getInstances'>, filter: InstanceFilter = {}) =>
      idsOf(await client.getInstances('web', filter));

    test.for(['staging', 'staging-qa'] as const)(
      'all clients of a process stay in %s once it has registered there',
      async (own) => {
        const { connect, writer, put } = await start();
        await put('p', undefined, { tags: ['qa'] });
        await put('own', own);
        const [client, other] = [connect(), connect()];
        const known = readChanges(await other.follow({ services: ['web'] }).ready());
        await client.register({ ...shopIn(own, 'permanent'), permanent: true });
        expect(await reached(client)).toEqual(['p']);
        await client.register(shopIn(own));
        expect([await reached(client), await reached(other)]).toEqual([['own'], ['own']]);
        await expect.poll(known).toEqual(['own']);
        await writer.deregister({ name: 'web', id: 'own' });
        await expect(other.getService('web')).rejects.toThrow(`a caller in ${own} does not reach`);
        expect(await reached(other, { tags: ['qa'] })).toEqual([]);
        await expect.poll(known).toEqual([]);
        expect([await reached(connect({ environment: 'production' })), await reached(writer)]).toEqual([['p'], ['p']]);
        await other.register(shopIn(undefined, 'b'));
        await expect.poll(known).toEqual(['p']);
      },
    );

    test('a process stays in its environment after its deregistration, and after its client is closed', async () => {
      const { connect, put } = await start();
      await put('p');
      const client = connect();
      await client.deregister(await client.register(shopIn('staging')));
      client.close();
      expect(await reached(connect())).toEqual([]);
    });

    test.for([
      ['production', []],
      [undefined, ['d']],
    ] as const)('a process with the label %s gets %j of a service in development', async ([label, ids]) => {
      const { connect, put } = await start();
      await put('d', 'development');
      const client = connect();
      await client.register(shopIn(label));
      expect(await reached(client)).toEqual(ids);
    });

    test('a process follows the label of its only instance, and ignores that of another program', async () => {
      const { connect, put } = await start();
      for (const environment of ['production', 'staging', 'development'] as const) await put(environment, environment);
      const client = connect();
      await client.register(shopIn('staging'));
      await client.update({ name: 'web', id: 'production', metadata: { environment: 'production' } });
      expect(await reached(client)).toEqual(['staging']);
      await client.update({ name: 'shop', id: 'a', metadata: { environment: 'development' } });
      expect(await reached(client)).toEqual(['development']);
      const kept = await client.keepRegistered(shopIn('development'));
      await kept.update({ metadata: { environment: 'staging' } });
      expect(await reached(client)).toEqual(['staging']);
    });

    test('the registrations at one registry do not count at another', async () => {
      const [first, second] = [await start(), await start()];
      await second.put('p');
      await first.connect().register(shopIn('staging'));
      expect(await reached(second.connect())).toEqual(['p']);
    });

    test('a filter by the source does not lead staging to the shared instances of a region in which it has the service', async () => {
      const { registry, connect } = await start();
      const shared = { ...web, id: 'p', metadata: { manifest_shared: true, tags: ['canary'] } };
      await registry.setRegion('us', [shared]);
      const client = connect({ environment: 'staging' });
      const filter = { source: (await client.list({ datacenter: 'us' }))[0]?.source, tags: ['canary'] };
      const view = await client.follow(filter).ready();
      expect([await reached(client, filter), idsOf(view.get('web'))]).toEqual([['us-p'], ['us-p']]);
      await registry.setRegion('us', [shared, { ...web, id: 's', metadata: { environment: 'staging' } }]);
      expect([await reached(client, filter), await client.list(filter)]).toEqual([[], []]);
      await shown(view).toEqual([]);
    });

    test('a client without an environment gets the leader of production, and can name another election', async () => {
      const { connect, writer } = await start();
      await writer.register({ ...web, id: 'p', candidate: true });
      await writer.register({ ...web, id: 's', candidate: true, metadata: { environment: 'staging' } });
      const view = await connect().follow().ready();
      expect([view.leader('web')?.id, view.leader('web', 'staging')?.id]).toEqual(['p', 's']);
      const all = await writer.follow().ready();
      expect(() => all.leader('web')).toThrow('several environments');
    });

    test('each error names the environment that has the service, and how to share it', async () => {
      const { connect, put } = await start();
      await put('p');
      const client = connect({ environment: 'staging' });
      const calls = [
        () => client.getService('web'),
        () => client.resolve(['web']),
        () => client.waitFor(['web'], { timeoutMs: 1 }),
      ];
      for (const call of calls) await expect(call()).rejects.toThrow(/in staging.*in production.*manifest_shared/);
      await expect(client.getService('other')).rejects.toThrow(/is registered in staging\.$/);
    });

    test('a record with claims can be registered again', async () => {
      const { writer, put } = await start();
      await put('p');
      await put('s', 'staging');
      const [found] = await writer.getInstances('web', { environment: 'staging' });
      expect(found?.claims).toEqual(['production', 'staging']);
      const sentBack = { ...found, shared_with: 'all', caller: 'staging', version: '2.0.0' } as InstanceRecord;
      await writer.register(sentBack);
      const [again] = await writer.getInstances('web', { environment: 'staging' });
      expect([again?.version, again?.shared_with, again?.caller]).toEqual(['2.0.0', undefined, undefined]);
    });
  });

  describe('with a scripted member', () => {
    const placed = (id: string, environment?: Environment, more: Partial<InstanceRecord> = {}): InstanceRecord => ({
      ...record('web', id),
      metadata: environment ? { environment } : {},
      ...more,
    });

    async function follow(
      state: readonly InstanceRecord[],
      settings: ClientSettings = {},
      filter: InstanceFilter = {},
    ) {
      const registry = new ScriptedWatch();
      registry.greeting = () => [...current(...state), synced(1)];
      const client = clientOf([await member(registry)], settings);
      return { registry, client, view: await client.follow(filter).ready() };
    }

    const behindAgent = { claims: ['production', 'staging'], caller: 'staging' };
    const both = [placed('p', 'production', behindAgent), placed('s', 'staging', behindAgent)];

    test.for([
      [undefined, {}, ['s']],
      [undefined, { tags: ['qa'] }, ['s']],
      [undefined, { include_environment: '*' }, ['p', 's']],
      ['production', {}, ['p']],
      ['', {}, ['p', 's']],
    ] as const)(
      'behind an agent in staging, the setting %j with the filter %j gets %j',
      async ([environment, filter, ids]) => {
        const { client, view } = await follow(both, { environment }, filter);
        expect(idsOf(view.get('web'))).toEqual(ids);
        vi.spyOn(client.calls, 'getInstances').mockResolvedValue({ value: both } as never);
        expect(idsOf(await client.getInstances('web', filter))).toEqual(ids);
      },
    );

    test('a view learns its environment from a later record, and its call reports name that environment', async () => {
      const { registry, client, view } = await follow([placed('s', 'staging')]);
      registry.say(registered(placed('p', undefined, { ...behindAgent, revision: 2 })));
      await expect.poll(() => view.revision).toBe(2);
      expect(idsOf(view.get('web'))).toEqual(['s']);
      const [reporting, shop] = [reportingClients.get(client), { name: 'shop', id: 'a' }];
      expect(reporting && callingServiceOf(reporting, shop)).toEqual({ ...shop, environment: 'staging' });
    });

    test('a view forgets the claims on a service with its last instance', async () => {
      const staging = placed('s', 'staging', { claims: ['production', 'staging'] });
      const { registry, view } = await follow([staging]);
      expect([view.get('web'), view.claimsOn('web')]).toEqual([[], ['production', 'staging']]);
      registry.say(gone({ ...staging, claims: ['production'] }, 2));
      await expect.poll(() => view.claimsOn('web')).toBeUndefined();
    });

    test('a view wakes its readers if only the claims have changed', async () => {
      const staging = placed('s', 'staging', { claims: ['production', 'staging'] });
      const { registry, view } = await follow([staging], { environment: '' });
      const next = view.next();
      registry.say(compacted(1), ...current(placed('s', 'staging')), synced(1));
      await next;
      expect(view.claimsOn('web')).toBeUndefined();
    });

    test('a filtered view of shared instances needs one watch', async () => {
      const shared = placed('p', undefined, { metadata: { manifest_shared: true } });
      const { registry, view } = await follow([shared], { environment: 'staging' }, { tags: ['canary'] });
      expect([idsOf(view.get('web')), registry.watches.length]).toEqual([['p'], 1]);
    });

    test('a view of up instances does not borrow what the members share while its own instance is unhealthy', async () => {
      const state = [placed('s', 'staging'), placed('u', undefined, { shared_with: 'all', claims: ['staging'] })];
      const { registry, view } = await follow(state, { environment: 'staging' }, { status: 'up' });
      registry.say(registered(placed('s', 'staging', { status: 'unhealthy', revision: 2 })));
      await expect.poll(() => view.revision).toBe(2);
      expect(view.get('web')).toEqual([]);
      registry.say(gone(placed('s', 'staging'), 3));
      await shown(view).toEqual(['u']);
    });

    test('a client stays in staging if a member of 0.9.0 says that its token prefers staging', async () => {
      const { view } = await follow(both.map((each) => ({ ...each, caller: 'prefers:staging' })));
      expect(idsOf(view.get('web'))).toEqual(['s']);
    });

    test('a view asks for the whole state if a group names an unknown instance', async () => {
      const { registry, view } = await follow([placed('a')]);
      registry.greeting = () => [...current(placed('b')), synced(2)];
      registry.say(groupOf('b') as WatchEvent);
      await shown(view).toEqual(['b']);
      expect(registry.watches[1]).toMatchObject({ initial: true, grouped: true });
    });

    test.for([
      ['production', 'production'],
      [undefined, 'production'],
      [undefined, undefined],
      ['pr-12-on-staging', 'pr-12-on-staging'],
    ] as const)(
      'after a loss of data, the return of the base or of staging does not replace for a client in %s an instance in %s',
      async ([environment, kept]) => {
        const { registry, view } = await follow([placed('own', kept), placed('d', 'development')], { environment });
        registry.say(lost(2), ...current(placed('s', 'staging')), synced(2));
        await expect.poll(() => view.revision).toBe(2);
        expect([view.state, idsOf(view.get('web'))]).toEqual(['stale', ['own']]);
        // The view does not wait for development, which it does not reach.
        registry.say(registered(placed('new', kept, { revision: 3 })));
        await shown(view).toEqual(['new']);
        expect(view.state).toBe('live');
      },
    );

    test('after a loss of data, staging keeps a shared instance until a shared one returns', async () => {
      const shared = placed('shared', undefined, { metadata: { manifest_shared: true } });
      const { registry, view } = await follow([shared], { environment: 'staging' });
      registry.say(lost(2), ...current(placed('p')), synced(2));
      await expect.poll(() => view.revision).toBe(2);
      expect(idsOf(view.get('web'))).toEqual(['shared']);
    });
  });
});

function groupOf(id: string): StreamedEvent {
  const group = { name: 'web', status: 'up', ids: [id], revisions: [2], last_heartbeats_ms: [0] } as const;
  return { type: 'statuses', revision: 2, group };
}

test.for([[undefined], [['production', 'development']]] as const)(
  'the records of a group have the latest claims on their service, %j',
  ([claims]) => {
    const reported = new ReportedRecords();
    reported.take(registered({ ...record('web', 'a'), claims: ['production', 'staging'] }));
    reported.take(gone({ ...record('web', 'b'), ...(claims && { claims }) }, 2));
    expect(reported.take(groupOf('a'))?.map((event) => 'record' in event && event.record.claims)).toEqual([claims]);
  },
);
