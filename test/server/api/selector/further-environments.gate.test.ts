/** A further environment is visible only to a lookup that names it, on every way to ask. */

import { beforeAll, expect, test } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { metaProblems } from '../../../../src/shared/consul/mapping.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { TestRegions } from '../../../../src/testing/test-regions.ts';
import { call } from '../../../harness/rest.ts';
import { bearer, type MemberApis, startMemberApis } from '../access/member-apis.ts';
import { startMember } from '../dns/dns-member.ts';
import { nodeWithToken } from '../xds/xds-client.ts';
import { interfacesAt, numbersIn, openWays } from './ways.ts';

let apis: MemberApis;
let ways: Awaited<ReturnType<typeof openWays>>;

/** The instance of `web` at each position has the address 10.0.0.POSITION. */
const environments = ['production', 'staging', 'staging-qa', 'staging-uat', 'ann-on-staging-qa'];

const instanceAt = (number: number, name = 'web') => ({
  name,
  id: `at-${number}`,
  version: '1.0.0',
  interfaces: interfacesAt(number),
  metadata: { environment: environments[number] as Environment },
  permanent: true,
});

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  for (const number of environments.keys()) await apis.registry.register(instanceAt(number));
  await apis.registry.register(instanceAt(2, 'mail'));
  ways = await openWays(apis.secured.member, apis.url);
  return async () => {
    await ways.close();
    await apis.stop();
  };
});

async function read(path: string, token?: string, url = apis.url): Promise<number[]> {
  const { status, body } = await call(url, 'GET', `/v1/${path}`, undefined, { headers: token ? bearer(token) : {} });
  expect(status).toBe(200);
  return numbersIn(body);
}

test('each way finds a further environment only by its name', async () => {
  for (const { title, ask, isInventory, choosesItself } of ways.all) {
    const unnamed = ask({ service: 'web', region: 'local' }) ?? ask({ service: 'web', region: 'nearest' });
    const found = numbersIn(await unnamed);
    expect(found, title).toEqual(isInventory ? [0, 1] : [0]);
    const asked = { service: 'web', environment: 'staging-qa' };
    const named = ask({ ...asked, region: 'local' }) ?? ask({ ...asked, region: 'nearest' });
    // A caller that chooses among the results of a bare name has named nothing.
    const choosesLater = choosesItself || title === 'prometheus, labels';
    expect(numbersIn(await named), title).toEqual(choosesLater ? [] : [2]);
  }
});

test.each([
  ['', [0, 1]],
  ['include_environment=staging', [0, 1]],
  ['include_environment=staging-uat', [0, 1, 3]],
  ['include_environment=ann-on-staging-qa', [0, 1, 2, 4]],
  ['include_environment=*', [0, 1, 2, 3, 4]],
  ['environment=ann-on-staging-qa', [4]],
  ['environment=staging&include_environment=*', [1]],
  ['metadata.environment=staging-uat', [3]],
  ['instance_id=at-3', [3]],
  ['datacenter=*', [0, 1]],
])('the filter "%s" finds %j, even through a gateway', async (filter, numbers) => {
  for (const url of [apis.url, apis.gateway]) {
    expect(await read(`services/web/instances?${filter}`, undefined, url)).toEqual(numbers);
    expect(await read(`services?service=web&${filter}`, undefined, url)).toEqual(numbers);
  }
});

test.each([
  [undefined, [0, 1]],
  ['staging-uat', [0, 1, 3]],
])('a watch that includes %s gets the state and the changes of %j', async (include_environment, numbers) => {
  const { revision } = apis.registry.position();
  await apis.registry.register({ ...instanceAt(0, 'last'), id: `after-${revision}` });
  const client = new ManifestClient(apis.gateway);
  for (const start of [{ initial: true }, { from: 0 }]) {
    const records = [];
    for await (const event of client.watch({ include_environment, services: ['last', 'web'], ...start })) {
      if (event.type === 'synced' || (event.type === 'registered' && event.record.name === 'last')) break;
      if ('record' in event) records.push(event.record);
    }
    expect(numbersIn(records)).toEqual(numbers);
  }
  await client.close();
});

test('the copies of another region pass the same test', async () => {
  await new TestRegions(() => apis.secured.member.sources).set(
    'us',
    [instanceAt(1, 'far'), instanceAt(3, 'far')].map(({ permanent: _, ...copy }) => copy),
  );
  for (const path of ['services?name=far&datacenter=us', 'services/far?datacenter=nearest', 'health/service/far?dc=us'])
    expect(await read(path), path).toEqual([1]);
  expect(await read('services?name=far&datacenter=us&include_environment=staging-uat')).toEqual([1, 3]);
  expect(await read('services?source=us')).toEqual([1, 3]);
});

test('the history shows all environments', async () => {
  expect(await read('history?service=web')).toEqual([0, 1, 2, 3, 4]);
});

test("a token's only environment is its caller's in Consul's API and xDS", async () => {
  const tokenFor = (name: string, ...environments: string[]) =>
    apis.secured.create(name, { write: ['*'], environments });
  const [staging, preview] = [await tokenFor('old', 'staging'), await tokenFor('ann', 'ann-on-staging-qa')];
  const several = await tokenFor('all-staging', 'staging-*');
  expect(await read('health/service/web', staging)).toEqual([1]);
  expect(await read('health/service/web', several)).toEqual([0]);
  expect(await read('health/service/web', preview)).toEqual([4]);
  expect(await read('health/service/mail', preview)).toEqual([2]);
  expect(await read('health/service/web?tag=production', preview)).toEqual([0]);
  expect(await read('services/web/instances', preview)).toEqual([0, 1, 2, 4]);
  const stream = ways.xds.open(nodeWithToken(preview)).ask('assignment', ['web']);
  expect(numbersIn((await stream.next()).resources)).toEqual([4]);
  stream.stream.end();
  // The responses for the tokens are cached by now.
  expect(await read('health/service/web')).toEqual([0]);
});

test("a member's default environment can be a further one, and then its services are in Consul's list", async () => {
  const member = await startMember(undefined, undefined, { 'default-environment': 'staging-qa' });
  try {
    for (const number of [1, 2, 3]) await member.member.registry.register(instanceAt(number));
    await member.member.registry.register(instanceAt(2, 'mail'));
    expect(await read('health/service/web', undefined, member.url)).toEqual([2]);
    expect((await call(member.url, 'GET', '/v1/catalog/services')).body).toHaveProperty('mail');
  } finally {
    await member.stop();
  }
});

test("in Consul's API, only the key manifest_environment sets a further environment", async () => {
  const register = (ID: string, Meta: object) =>
    call(
      apis.url,
      'PUT',
      '/v1/agent/service/register',
      { Name: 'db', ID, Address: '10.0.0.9', Port: 1, Meta },
      {
        headers: bearer('all-services'),
      },
    );
  await register('old', { environment: 'staging-eu' });
  await register('new', { environment: 'qa', manifest_environment: 'Staging-QA' });
  const { value } = await apis.registry.getInstances('db', {});
  expect(Object.fromEntries(value.map(({ id, metadata }) => [id.split('-')[0], metadata.environment]))).toEqual({
    old: undefined,
    new: 'staging-qa',
  });
  expect(metaProblems({ environment: 'staging-eu' }).join()).toContain('"manifest_environment" to "staging-eu"');
  expect(metaProblems({ environment: 'qa', manifest_environment: 'staging-qa' })).toEqual([]);
  expect(await register('wrong', { manifest_environment: 'qa' })).toMatchObject({
    status: 400,
    body: expect.stringContaining('You may mean "staging-qa"'),
  });
  expect(await ways.get('agent/services')).toHaveProperty('new');
  expect(await ways.get('catalog/service/db')).toMatchObject([{ ServiceID: 'old' }]);
});
