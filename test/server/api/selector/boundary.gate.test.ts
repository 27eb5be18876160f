/** One caller gets the same instances from every interface of a member and of a gateway. */

import { connect } from 'node:http2';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { InstanceRecord } from '../../../../src/shared/replicated/records.ts';
import { TestRegions } from '../../../../src/testing/test-regions.ts';
import { call } from '../../../harness/rest.ts';
import { bearer, type MemberApis, startMemberApis } from '../access/member-apis.ts';
import { decode, queryOf, startMember } from '../dns/dns-member.ts';
import { connectAgent } from '../mcp/agent.ts';
import { RawXdsStream } from '../xds/xds-client.ts';
import { interfacesAt, numbersIn } from './ways.ts';

type Headers = Readonly<Record<string, string>>;

const preview = 'pr-1-on-staging';

/** Each row has the number in the address, the service, the environment, and further metadata. */
const fleet: readonly (readonly [number, string, string | undefined, object?])[] = [
  [1, 'web', 'production'],
  [2, 'web', undefined],
  [3, 'web', 'staging', { owner: 'development' }],
  [4, 'web', preview],
  [5, 'db', 'production'],
  [6, 'mail', 'production', { manifest_shared: true }],
  [7, 'mail', 'production'],
  [8, 'tool', 'staging'],
  [9, 'vault', 'production'],
  [10, 'vault', 'staging'],
  [11, 'vault', preview],
];

const instanceOf = ([number, name, environment, more]: (typeof fleet)[number]) => ({
  name,
  id: `at-${number}`,
  version: '1.0.0',
  interfaces: interfacesAt(number),
  metadata: { environment, ...more },
});

const on = (environment: string | undefined): Headers => (environment ? { 'x-manifest-environment': environment } : {});

const get = (url: string, path: string, headers: Headers = {}) =>
  call(url, 'GET', `/v1/${path}`, undefined, { headers });

async function numbersAt(url: string, path: string, headers?: Headers): Promise<number[]> {
  const { status, body } = await get(url, path, headers);
  expect([200, 404], path).toContain(status);
  return numbersIn(body);
}

async function askDns(url: string, name: string, headers?: Headers, type = 'A'): Promise<number[]> {
  const response = await fetch(`${url}/v1/dns-query?dns=${queryOf(name, type).toString('base64url')}`, {
    headers: { ...headers },
  });
  return numbersIn(decode(Buffer.from(await response.arrayBuffer())));
}

let apis: MemberApis;

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  for (const row of fleet) await apis.registry.register({ ...instanceOf(row), permanent: true });
  return () => apis.stop();
});

async function expectEverywhere(service: string, headers: Headers, numbers: readonly number[]): Promise<void> {
  for (const path of [`health/service/${service}`, `query/${service}/execute`])
    expect(await numbersAt(apis.url, path, headers), path).toEqual(numbers);
  for (const query of ['', '?status=up', '?fields=interfaces', '?datacenter=nearest', '?index=1&wait=1s'])
    for (const url of [apis.url, apis.gateway])
      expect(await numbersAt(url, `services/${service}${query}`, headers), url + query).toEqual(numbers);
  for (const name of [`${service}.service.manifest`, `${service}.query.manifest`])
    for (const type of ['A', 'SRV']) expect(await askDns(apis.url, name, headers, type), name).toEqual(numbers);
  const session = connect(`http://${apis.grpcAddress}`);
  onTestFinished(() => session.destroy());
  const { resources } = await new RawXdsStream(session, {}, headers).ask('assignment', [service]).next();
  expect(numbersIn(resources), 'xDS').toEqual(numbers);
  const { ask } = await connectAgent(`${apis.gateway}/mcp`, undefined, headers);
  for (const result of [
    await ask('wait_for', { service, timeout_seconds: 0 }),
    await ask('find_capability', { task: service }),
  ])
    expect(numbersIn(result), 'MCP').toEqual(numbers.length > 0 ? [expect.toBeOneOf([...numbers])] : []);
}

test.each([
  [undefined, 'web', [1, 2]],
  [undefined, 'tool', [8]],
  ['production', 'web', [1, 2]],
  ['production', 'tool', []],
  ['Stage', 'web', [3]],
  ['staging', 'db', []],
  ['staging', 'mail', [6]],
  ['development', 'web', []],
  [preview, 'web', [4]],
  [preview, 'tool', [8]],
  [preview, 'mail', [6]],
  ['all', 'web', [1, 2, 3]],
])('a host in %s finds the instances of %s at %j', (environment, service, numbers) =>
  expectEverywhere(service, on(environment), numbers),
);

test('a token holds its caller in its environment, whatever that of the host is', async () => {
  const tokenFor = async (environment: string) =>
    bearer(await apis.secured.create(`in-${environment}`, { write: ['*'], environments: [environment] }));
  const [ofPreview, ofStaging] = [await tokenFor(preview), await tokenFor('staging')];
  await expectEverywhere('web', { ...ofPreview, ...on('production') }, [4]);
  await expectEverywhere('web', ofStaging, [3]);
  await expectEverywhere('db', ofStaging, []);
  await expectEverywhere('mail', ofStaging, [6]);
  await expectEverywhere('web', { ...ofStaging, ...on('production') }, [3]);
  await expectEverywhere('tool', await tokenFor('production'), []);
});

test('the header does not widen what a token may read, and a refusal names nothing that the token cannot see', async () => {
  const limited = bearer(await apis.secured.create('reader', { read_services: ['*'], environments: ['staging'] }));
  for (const url of [apis.url, apis.gateway]) {
    for (const environment of ['all', 'production', preview]) {
      const { body } = await get(url, 'services/vault/instances', { ...limited, ...on(environment) });
      expect(numbersIn(body)).toEqual([10]);
      expect(body.flatMap(({ claims = [] }: InstanceRecord) => claims)).toEqual([]);
    }
    const { body } = await get(url, 'services/db', { ...limited, ...on('staging') });
    expect(body.message).toBe("No instance of service 'db' is registered.");
  }
});

test('an invalid header is refused, so that its host does not reach production', async () => {
  for (const url of [apis.url, apis.gateway])
    expect(await get(url, 'services/web', on('stagin'))).toMatchObject({
      status: 400,
      body: { message: expect.stringContaining('X-Manifest-Environment must be') },
    });
});

test('a gateway keeps apart the simultaneous lookups of hosts in different environments', async () => {
  const hosts = [undefined, 'staging', preview, undefined, 'staging', preview];
  const found = await Promise.all(hosts.map((each) => numbersAt(apis.gateway, 'services/web', on(each))));
  expect(found).toEqual([[1, 2], [3], [4], [1, 2], [3], [4]]);
});

test.each(['services/web', 'services/mail', 'services/db/instances', 'services/db/at-5', 'services?name=db'])(
  'the ETag of %s fits only its own caller',
  async (path) => {
    for (const url of [apis.url, apis.gateway]) {
      const revalidating = { 'if-none-match': String((await get(url, path)).headers.etag) };
      expect((await get(url, path, revalidating)).status).toBe(304);
      expect((await get(url, path, { ...revalidating, ...on('staging') })).status).toBe(200);
    }
  },
);

test.each([
  [undefined, 'db', {}],
  ['production', 'db', {}],
  ['staging', 'tool', {}],
  ['staging', 'db', { caller: 'staging' }],
  [undefined, 'web', { claims: ['production', 'staging'] }],
  [preview, 'web', { claims: ['production', 'staging', preview], caller: preview }],
])('a host in %s gets the records of %s with %j', async (environment, name, fields) => {
  const fieldsOf = ({ claims, caller, shared_with }: InstanceRecord) => ({ claims, caller, shared_with });
  for (const url of [apis.url, apis.gateway]) {
    for (const path of [`services/${name}/instances`, `services?service=${name}&fields=claims,caller,shared_with`])
      expect(fieldsOf((await get(url, path, on(environment))).body[0]), path).toEqual(fields);
    const end = new AbortController();
    const { body } = await fetch(`${url}/v1/watch?service=${name}&initial=true`, {
      headers: on(environment),
      signal: end.signal,
    });
    let text = '';
    const record = /event: current\ndata: (.*)\n/;
    for await (const chunk of body ?? []) {
      text += Buffer.from(chunk);
      if (record.test(text)) break;
    }
    end.abort();
    expect(fieldsOf(JSON.parse(record.exec(text)?.[1] ?? '')), 'a watch').toEqual(fields);
  }
});

test('equal facts give the same record object, whose encoding is cached', async () => {
  const read = async () => (await apis.registry.getInstances('web', {})).value[0];
  expect(await read()).toHaveProperty('claims');
  expect(await read()).toBe(await read());
});

test.each([
  ['', [3]],
  ['Service.Meta.owner != "production"', [3]],
  ['Node.Node != "development"', [3]],
  ['Service.ID != "at-1"', [3]],
  ['Service.ID == "at-1"', [1]],
  ['"production" in Service.Tags', [1]],
  ['Service.Meta.environment == "production"', [1]],
  ['Service.Meta["environment"] != "staging"', [1, 2]],
])("Consul's filter '%s' finds %j for a host in staging", async (filter, numbers) => {
  const path = `health/service/web?filter=${encodeURIComponent(filter)}`;
  expect(await numbersAt(apis.url, path, on('staging'))).toEqual(numbers);
});

test.each(['production', 'staging'])(
  'inventories, labels and ids cross the boundary for a host in %s',
  async (host) => {
    for (const path of ['catalog/service/web', 'services/web/instances'])
      expect(await numbersAt(apis.url, path, on(host)), path).toEqual([1, 2, 3]);
    expect(await numbersAt(apis.url, 'services/tool?instance_id=at-8', on(host))).toEqual([8]);
    expect(await numbersAt(apis.url, 'services/db?environment=production', on(host))).toEqual([5]);
    expect(await askDns(apis.url, 'at-8.tool.instance.manifest', on(host))).toEqual([8]);
    expect(await askDns(apis.url, 'at-5.db.instance.manifest', on(host))).toEqual([5]);
    expect(await askDns(apis.url, `${preview}.or-base.mail.service.manifest`, on(host))).toEqual([6]);
  },
);

test('a filter does not fall through to another environment', async () => {
  for (const row of [
    [21, 'cart', 'production'],
    [22, 'cart', 'staging', { tags: ['blue'] }],
  ] as const)
    await apis.registry.register({ ...instanceOf(row), permanent: true });
  for (const url of [apis.url, apis.gateway])
    expect(await get(url, 'services/cart?tag=blue')).toMatchObject({
      status: 404,
      body: {
        message: expect.stringContaining('has instances in staging, but production has it too or keeps its name'),
      },
    });
  expect(await numbersAt(apis.url, 'health/service/cart?tag=blue')).toEqual([]);
});

test('a tag that only may mean an environment leads no caller out of its own', async () => {
  for (const row of [
    [23, 'probe', 'production', { tags: ['test', 'production'] }],
    [24, 'probe', 'staging', { tags: ['test'] }],
  ] as const)
    await apis.registry.register({ ...instanceOf(row), permanent: true });
  for (const path of ['services/probe', 'health/service/probe']) {
    expect(await numbersAt(apis.url, `${path}?tag=test`, on('staging')), path).toEqual([24]);
    expect(await numbersAt(apis.url, `${path}?tag=production`, on('staging')), path).toEqual([23]);
  }
});

test('the nearest region is chosen among the instances that the caller reaches', async () => {
  await apis.registry.register({ ...instanceOf([31, 'far', 'production']), permanent: true });
  await new TestRegions(() => apis.secured.member.sources).set('us', [instanceOf([32, 'far', 'staging'])] as never);
  for (const [environment, numbers] of [
    [undefined, [31]],
    ['staging', [32]],
  ] as const) {
    for (const url of [apis.url, apis.gateway])
      expect(await numbersAt(url, 'services/far?datacenter=nearest', on(environment))).toEqual(numbers);
    expect(await askDns(apis.url, 'far.query.manifest', on(environment))).toEqual(numbers);
  }
});

test("an outage of a peer region's production moves no calls to its staging", async () => {
  const regions = new TestRegions(() => apis.secured.member.sources);
  const [live, ofStaging] = [instanceOf([41, 'remote', 'production']), instanceOf([42, 'remote', 'staging'])];
  async function expectFromPeer(numbers: readonly number[], headers?: Headers): Promise<void> {
    for (const datacenter of ['nearest', 'ap', '*'])
      for (const url of [apis.url, apis.gateway])
        expect(await numbersAt(url, `services/remote?datacenter=${datacenter}`, headers), datacenter).toEqual(numbers);
    for (const path of ['health/service/remote?dc=ap', 'query/remote/execute'])
      expect(await numbersAt(apis.url, path, headers), path).toEqual(numbers);
    for (const name of ['remote.query.manifest', 'remote.service.ap.manifest'])
      expect(await askDns(apis.url, name, headers), name).toEqual(numbers);
    const session = connect(`http://${apis.grpcAddress}`);
    onTestFinished(() => session.destroy());
    const { resources } = await new RawXdsStream(session, {}, headers).ask('assignment', ['remote']).next();
    expect(numbersIn(resources), 'xDS').toEqual(numbers);
  }
  await regions.set('ap', [live, ofStaging] as never);
  await expectFromPeer([41]);
  await regions.set('ap', [ofStaging] as never);
  await expectFromPeer([]);
  await expectFromPeer([42], on('staging'));
  await apis.registry.expect({ name: 'remote', count: 0 });
  await expectFromPeer([42]);
});

test('REST and MCP explain a refusal', async () => {
  const text = expect.stringMatching(/'db' has instances in production, but a caller in staging .*manifest_shared/);
  for (const url of [apis.url, apis.gateway]) {
    expect((await get(url, 'services/db', on('staging'))).body).toMatchObject({
      error: 'service_not_found',
      message: text,
    });
    const { ask } = await connectAgent(`${url}/mcp`, undefined, on('staging'));
    expect(await ask('wait_for', { service: 'db', timeout_seconds: 0 })).toMatchObject({ ready: false, hint: text });
    expect(await ask('find_capability', { task: 'db' })).toMatchObject({ services: [], hint: text });
  }
});

describe.each([
  [{ 'default-environment': 'all' }, {}, 'all', { plain: [1, 2, 3], development: [2], 'staging-qa': [2] }],
  [{ 'default-environment': 'staging' }, {}, 'all', { plain: [2, 3], development: [2], 'staging-qa': [2] }],
  [{ 'default-environment': 'production' }, {}, undefined, { plain: [1, 2], development: [], 'staging-qa': [] }],
  [{}, { isStartedByDev: true }, 'development', { plain: [1, 2], development: [2], 'staging-qa': [] }],
])('members with the options %j and the settings %j', (flags, settings, sharedWith, byHost) => {
  test(`share the instances without an environment with ${sharedWith}`, async () => {
    const { member, url, stop } = await startMember(undefined, undefined, flags, settings);
    onTestFinished(stop);
    for (const row of fleet) await member.registry.register({ ...instanceOf(row), permanent: true });
    expect((await get(url, 'services/web/at-2')).body.shared_with).toBe(sharedWith);
    expect((await get(url, 'services/web/at-1')).body.shared_with).toBeUndefined();
    for (const [host, numbers] of Object.entries(byHost)) {
      const headers = on(host === 'plain' ? undefined : host);
      expect(await numbersAt(url, 'health/service/web', headers), host).toEqual(numbers);
      expect(await askDns(url, 'web.service.manifest', headers), host).toEqual(numbers);
      // The members' default environment does not apply to REST.
      expect(await numbersAt(url, 'services/web', headers), host).toEqual(host === 'plain' ? [1, 2] : numbers);
    }
  });
});
