import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Environment, InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { adminToken, type Secured, startSecured } from '../../server/security/secured.ts';
import { type Entry, HostWithDefaults } from './hosts-with-defaults.ts';
import { inFile } from './test-host.ts';

const preview = 'pr-12-on-staging';
let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

function startIn(environment: Environment | undefined, ...entries: readonly Entry[]): Promise<HostWithDefaults> {
  return Object.assign(new HostWithDefaults(member, entries), { environment }).start();
}

async function recordsOf(host: HostWithDefaults): Promise<InstanceRecord[]> {
  await host.settle();
  return host.atMember(`services/${host.name}/instances?include_environment=*`);
}

const environmentsOf = async (host: HostWithDefaults) =>
  (await recordsOf(host)).map(({ metadata }) => metadata.environment);

const manyKeys = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, at) => [`key${at}`, 'x']));

test.each([
  ['no meta', undefined, {}, undefined],
  ['its own environment', undefined, { environment: 'staging' }, 'staging'],
  ['its own environment', 'staging', { environment: 'prod' }, 'production'],
  ['its own preview', 'staging', { manifest_environment: preview }, preview],
  ['no meta', 'staging', {}, 'staging'],
  ['no meta', preview, {}, preview],
  ['an empty key', 'staging', { manifest_environment: '' }, 'staging'],
  ['an unknown word', 'staging', { environment: 'blue' }, 'staging'],
  ['as many keys as Consul allows', 'staging', manyKeys(64), 'staging'],
] as const)('a service with %s on a host in %s is listed rightly', async (_, ofHost, Meta, expected) => {
  const host = await startIn(ofHost, { meta: { team: 'a' } });
  expect(await host.register('one', { Meta })).toBe(200);
  expect(await environmentsOf(host)).toEqual([expected]);
  expect((await host.get('services')).one.Meta).toEqual(Meta);
  expect(host.warnings).not.toContain('a service has a mistake in its meta');
});

test.each(['staging', preview] as const)('stored services move to %s with their ids, checks and drains', async (to) => {
  const host = await startIn(undefined);
  host.config = { ...host.config, services: [inFile({ ID: 'filed', Name: host.name, Port: 81 })] };
  await host.reloadWith();
  await host.register('drained', { Port: 82, Check: { TTL: '1h', Status: 'passing' } });
  await host.register('paused', { Port: 83 });
  await host.put('service/maintenance/paused?enable=true');
  const { id } = await host.recordOf('drained');
  await member.ask(adminToken, 'PATCH', `/v1/services/${host.name}/${id}/maintenance`, { draining: true });
  const states = async () =>
    (await recordsOf(host)).map((each) => [each.id, each.draining === true, each.status, each.checks?.length]);
  const before = await states();
  expect(before.filter(([, draining]) => draining)).toHaveLength(2);

  host.environment = to;
  await host.restart();
  await host.pass(10);
  expect([await environmentsOf(host), await states()]).toEqual([[to, to, to], before]);
  const nodes: InstanceRecord[] = await host.atMember('services/manifest-agent/instances');
  expect(new Set(nodes.map(({ metadata }) => metadata.environment))).toEqual(new Set([undefined]));
});

test("a token's rights apply to the environment that a service has from its host", async () => {
  const host = await startIn('staging');
  const tokenFor = (environment: string) =>
    member.create(`of-${environment}`, { write: [host.name], environments: [environment] });
  const [ofStaging, ofProduction] = [await tokenFor('staging'), await tokenFor('production')];
  await host.register('one');
  expect(await host.put('service/deregister/one', undefined, ofProduction)).toBe(403);
  expect(await host.put('service/deregister/one', undefined, ofStaging)).toBe(200);
  expect(await host.register('two', {}, ofStaging)).toBe(200);
});

test("a service may begin and stop naming the host's environment", async () => {
  const host = await startIn(preview, { oneIdPerAddress: true });
  const named = { Meta: { manifest_environment: preview } };
  expect([await host.register('one'), await host.register('one', named)]).toEqual([200, 200]);
  await host.register('two');
  expect(Object.keys(await host.get('services'))).toEqual(['two']);
});

test("a service in the host's preview cannot take the id of staging's service", async () => {
  const host = await startIn(preview);
  await host.register('one', { Meta: { environment: 'staging' } });
  expect([await host.register('one'), await environmentsOf(host)]).toEqual([400, ['staging']]);
});
