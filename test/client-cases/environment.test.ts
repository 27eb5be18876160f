/** `clients/python/tests/test_own_environment.py` runs the same cases, so that both clients use the same instances. */

import { readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { checkedEnvironment } from '../../src/client/discovery/own-environment.ts';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { type ClientSettings, ManifestClient } from '../../src/client/index.ts';
import type { Environment, InstanceRecord } from '../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { useIdleClock } from '../client/idle-clock.ts';

useIdleClock();

interface Given {
  readonly id: string;
  readonly environment?: Environment;
  readonly tags?: string[];
  readonly manifest_shared?: boolean;
  readonly region?: string;
}

interface Case {
  readonly title: string;
  readonly environment: Environment;
  readonly tag?: string;
  readonly datacenter?: string;
  /** A step registers or removes instances. `uses` has the ids that the client uses afterwards. */
  readonly steps: readonly { readonly put?: Given[]; readonly remove?: string; readonly uses: string[] }[];
}

const cases: readonly Case[] = JSON.parse(readFileSync(new URL('environment-cases.json', import.meta.url), 'utf8'));

const idsOf = (records: readonly InstanceRecord[]) => records.map(({ id }) => id);
const web = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };

describe.for(['REST', 'gRPC'])('over %s', (protocol) => {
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
    const put = async ({ id, region, ...metadata }: Given) => {
      if (!region) await writer.register({ ...web, id, metadata });
      else await registry.setRegion(region, [{ ...web, id: id.slice(region.length + 1), metadata, status: 'up' }]);
    };
    return { connect, writer, put };
  }

  test.for(cases)('a client in an environment $title', async ({ environment, tag, datacenter, steps }) => {
    const { connect, writer, put } = await start();
    const client = connect({ environment });
    const filter = { tags: tag ? [tag] : undefined, datacenter };
    const view = await client.follow(filter).ready();
    const reported = new Set<string>();
    void (async () => {
      for await (const { type, record } of view) reported[type === 'removed' ? 'delete' : 'add'](record.id);
    })();
    // Another service has an instance in the environment, which must not decide anything about `web`.
    await writer.register({ ...web, name: 'other', id: 'o', metadata: { environment, tags: ['unwanted'] } });
    for (const { put: instances = [], remove, uses } of steps) {
      for (const given of instances) await put(given);
      if (remove) await writer.deregister({ name: 'web', id: remove });
      expect(idsOf(await client.getInstances('web', filter))).toEqual(uses);
      expect(idsOf(await client.list(filter)).filter((id) => id !== 'o')).toEqual(uses);
      using fresh = await client.follow(filter).ready();
      expect(idsOf(fresh.get('web'))).toEqual(uses);
      await expect.poll(() => idsOf(view.get('web'))).toEqual(uses);
      await expect.poll(() => [...reported].filter((id) => id !== 'o').sort()).toEqual(uses);
      if (tag) continue;
      const choices = [
        () => client.getService('web', { datacenter }),
        () => writer.getService('web', { datacenter, environment }),
        async () => (await client.resolve(['web'], { datacenter })).web,
        async () => (await client.waitFor(['web'], { datacenter, timeoutMs: 1 })).web,
      ];
      for (const choose of choices) {
        if (uses.length > 0) expect(uses).toContain((await choose()).id);
        else await expect(choose()).rejects.toThrow(` in ${environment}`);
      }
    }
  });

  test('the variable sets the environment, a call can name another, and locks keep their meaning', async () => {
    const { connect, writer, put } = await start();
    await put({ id: 'p', environment: 'production' });
    await put({ id: 's', environment: 'staging' });
    vi.stubEnv('MANIFEST_ENVIRONMENT', 'production');
    onTestFinished(() => void vi.unstubAllEnvs());
    const client = connect();
    expect(idsOf(await client.getInstances('web'))).toEqual(['p']);
    expect(idsOf(await client.getInstances('web', { environment: 'staging' }))).toEqual(['s']);
    expect((await client.waitFor(['web'], { environment: 'staging' })).web.id).toBe('s');
    expect(idsOf(await connect({ environment: 'staging' }).getInstances('web'))).toEqual(['s']);
    expect(idsOf(await connect({ environment: '' }).getInstances('web'))).toEqual(['p', 's']);
    await writer.withLock('migrate', async () => {
      await expect(client.acquireLock('migrate', { waitMs: 0 })).rejects.toThrow('migrate');
    });
    await expect(client.getService('web', { environment: 'qa' as Environment })).rejects.toThrow('environment must');
    vi.stubEnv('MANIFEST_ENVIRONMENT', 'qa');
    expect(connect).toThrow(/^MANIFEST_ENVIRONMENT must be .*, not "qa". You may mean "staging-qa"/);
  });

  test('a broken preview does not fall back, and a filter can name other environments', async () => {
    const { connect, writer, put } = await start();
    await put({ id: 's', environment: 'staging' });
    await put({ id: 'pr', environment: 'pr-12-on-staging' });
    await writer.setMaintenance({ name: 'web', id: 'pr', draining: true });
    const client = connect({ environment: 'pr-12-on-staging' });
    using view = await client.follow({ status: 'serving' }).ready();
    expect(view.get('web')).toEqual([]);
    expect(await client.getInstances('web', { status: 'serving' })).toEqual([]);
    expect(idsOf(await client.getInstances('web', { include_environment: '*' }))).toEqual(['s', 'pr']);
    expect(idsOf(await writer.getInstances('web'))).toEqual(['s']);
  });

  test('a leader without an environment leads production, but not staging', async () => {
    const { connect, writer } = await start();
    const stand = (id: string, environment?: Environment) =>
      writer.register({ ...web, id, candidate: true, metadata: environment ? { environment } : {} });
    await stand('a');
    await stand('p', 'production');
    await stand('s', 'staging');
    await writer.setMaintenance({ name: 'web', id: 's', draining: true });
    using all = await writer.follow().ready();
    expect(all.leader('web', 'production')?.id).toBe('a');
    for (const environment of ['production', 'staging'] as const) {
      const [client, leaders] = [connect({ environment }), environment === 'production' ? ['a'] : []];
      using view = await client.follow().ready();
      expect(view.leader('web')?.id).toBe(leaders[0]);
      expect(view.leader('web', 'production')?.id).toBe('a');
      expect(() => view.leader('web', 'staging-qa')).toThrow('lacks the instances in staging-qa');
      expect(idsOf(await client.getInstances('web', { leader: true }))).toEqual(leaders);
    }
  });

  test('a client in staging uses a leader of production only if it is shared, and while staging has no instance', async () => {
    const { connect, writer, put } = await start();
    await writer.register({ ...web, id: 'a', candidate: true });
    const client = connect({ environment: 'staging' });
    using view = await client.follow().ready();
    expect(view.leader('web')).toBeNull();
    await writer.update({ name: 'web', id: 'a', metadata: { manifest_shared: true } });
    await expect.poll(() => view.leader('web')?.id).toBe('a');
    expect(idsOf(await client.getInstances('web', { leader: true }))).toEqual(['a']);
    expect(view.leader('web', 'staging')).toBeNull();
    expect(await client.getInstances('web', { leader: true, environment: 'staging' })).toEqual([]);
    await put({ id: 's', environment: 'staging' });
    await expect.poll(() => view.leader('web')).toBeNull();
    expect(await client.getInstances('web', { leader: true })).toEqual([]);
  });
});

describe('the name of an environment', () => {
  /** `accepted` has the long name of each text, and `refused` has the name that the refusal suggests. */
  const {
    accepted,
    refused,
  }: Record<'accepted' | 'refused', Record<string, string | null>> = JSON.parse(
    readFileSync(new URL('environment-name-cases.json', import.meta.url), 'utf8'),
  );

  test.for(Object.entries(accepted))('%j means %s', ([text, name]) => {
    expect(checkedEnvironment(text)).toBe(name);
  });

  test.for(Object.entries(refused))('%j is refused, with the suggestion %s', ([text, meant]) => {
    expect(() => checkedEnvironment(text)).toThrow(meant ? `You may mean "${meant}".` : 'Use a name');
  });
});
