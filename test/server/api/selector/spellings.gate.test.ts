/** Each spelling of an environment goes through every entry point. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { metaEntry } from '../../../../src/agent/containers/labels.ts';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { metaProblems } from '../../../../src/shared/consul/mapping.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { checkRegistrationValues } from '../../../../src/shared/replicated/validation/validation.ts';
import { exportedInstances } from '../../../../src/sync/kubernetes/exported-instances.ts';
import { importedSlices } from '../../../../src/sync/kubernetes/imported-slices.ts';
import { run } from '../../../cli/command-line.ts';
import { runPython } from '../../../harness/python.ts';
import { call } from '../../../harness/rest.ts';
import { pod, record, service, slice } from '../../../sync/kubernetes/objects.ts';
import { bearer, type MemberApis, startMemberApis } from '../access/member-apis.ts';
import { startMember } from '../dns/dns-member.ts';
import { interfacesAt, numbersIn, openWays } from './ways.ts';

const longNames = ['development', 'staging', 'production', 'staging-qa'] as const;
const spellings = Object.entries({
  dev: 'development',
  Development: 'development',
  STAGE: 'staging',
  Staging: 'staging',
  prod: 'production',
  Prod: 'production',
  PRODUCTION: 'production',
  'Staging-QA': 'staging-qa',
} as const);

const plain = { version: '1.0.0', interfaces: { REST: 'http://192.0.2.1:80' } };
const bodyOf = (name: string, environment: string) => ({
  ...plain,
  name,
  id: 'one',
  metadata: { environment: environment as Environment },
});

let apis: MemberApis;
let ways: Awaited<ReturnType<typeof openWays>>;
let admin: string;

const send = (method: Parameters<typeof call>[1], path: string, body?: object, token = admin, url = apis.url) =>
  call(url, method, `/v1/${path}`, body, { headers: bearer(token) });
const cli = (args: readonly string[], input = '') =>
  run(args, { environment: { MANIFEST_URL: apis.url, MANIFEST_AUTH_TOKEN: admin }, input });
const optionsWith = (flags: Record<string, string>) => readOptions({ flags, environment: {} });
const ruleFor = (environment: string) => ({
  'jwt-issuers': JSON.stringify([
    { issuer: 'https://id.test', audience: 'a', claims: { sub: 'b' }, write: ['*'], environments: [environment] },
  ]),
});
const labelled = (environment: string) =>
  service('web', { 'chora-manifest/import': 'db', 'chora-manifest/environment': environment });

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  admin = await apis.secured.create('admin', { admin: true });
  for (const [at, environment] of longNames.entries()) {
    const ttl = { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 };
    const more = { id: `at-${at + 1}`, interfaces: interfacesAt(at + 1), candidate: true, ttl };
    await apis.registry.register({ ...bodyOf('web', environment), ...more });
  }
  ways = await openWays(apis.secured.member, apis.url);
});

afterAll(async () => {
  await ways.close();
  await apis.stop();
});

describe.each(spellings.map(([given, long], at) => ({ given, long, at })))('$given', ({ given, long, at }) => {
  const number = longNames.indexOf(long) + 1;
  const environment = given as Environment;

  test('registers with the long name', async () => {
    const token = (await send('POST', 'tokens', { name: `t${at}`, write: ['*'], environments: [given] })).body;
    expect(token.environments).toEqual([long]);
    const limited = token.token;
    const other = long === 'production' ? 'stage' : 'prod';
    expect((await send('POST', 'services', bodyOf('other', other), limited)).status).toBe(403);
    const Meta = long === 'staging-qa' ? { manifest_environment: environment } : { environment };
    const writes: Record<string, (name: string) => Promise<unknown>> = {
      rest: (name) => send('POST', 'services', bodyOf(name, given), limited),
      gateway: (name) => send('POST', 'services', bodyOf(name, given), limited, apis.gateway),
      async update(name) {
        // Only an instance without an environment can move to a separate one.
        await apis.registry.register({ ...bodyOf(name, other), ...(long === 'staging-qa' && { metadata: {} }) });
        return send('PATCH', `services/${name}/one`, { metadata: { environment } });
      },
      consul: (Name) => send('PUT', 'agent/service/register', { Name, Port: 1, Meta }, limited),
      async source(name) {
        const { lease_id } = (await send('PUT', `sources/${name}`, { kind: 'k', holder_id: '0123456789abcdef' })).body;
        return send('POST', `sources/${name}/changes`, {
          lease_id,
          put: [{ ...bodyOf(name, given), id: `${name}-1` }],
        });
      },
      flag: (name) =>
        cli(['register', name, '--version', '1.0.0', '--interface', 'CLI=a', '--permanent', '--environment', given]),
      file: (name) => cli(['apply', '-'], JSON.stringify([bodyOf(name, given)])),
    };
    for (const [way, write] of Object.entries(writes)) {
      const response = await write(`${way}-${at}`);
      const [found] = await ways.get(`services/${way}-${at}/instances?include_environment=*`);
      expect(found?.metadata.environment, `${way}: ${JSON.stringify(response)}`).toBe(long);
    }
    const lock = await send('PUT', `locks/l${at}/claims/0123456789abcdef-${at}`, { environment }, limited);
    expect(lock.body.environment, JSON.stringify(lock.body)).toBe(long);
    expect((await ways.get(`locks?name=l${at}&environment=${given}`)).locks).toMatchObject([{ environment: long }]);
    expect((await cli(['expect', 'web', '1', '--environment', given])).out).toContain(`in ${long}`);
  });

  test('finds the instance and the leader', async () => {
    // A caller that chooses among the shown instances itself sees only the long name.
    for (const way of ways.all.filter(({ choosesItself, title }) => !choosesItself && title !== 'prometheus, labels')) {
      for (const leader of [undefined, true] as const) {
        const response = way.ask({ service: 'web', environment, leader, region: 'local' });
        if (response) expect(numbersIn(await response), way.title).toEqual([number]);
      }
    }
    expect(numbersIn(await ways.get(`services/web/instances?metadata.environment=${given}`))).toEqual([number]);
    for (const command of ['get', 'list'])
      expect(numbersIn(await cli([command, 'web', '--environment', given]))).toEqual([number]);
    const raw = await apis.client.call('manifest.v1.Registry/GetService', { name: 'web', filter: { environment } });
    expect(numbersIn(raw)).toEqual([number]);
  });

  test('works in the TypeScript clients', async () => {
    vi.stubEnv('MANIFEST_ENVIRONMENT', given);
    const clients = [new ManifestClient(apis.url), new GrpcClient(apis.grpcAddress, { environment })];
    vi.unstubAllEnvs();
    for (const client of clients) {
      onTestFinished(() => client.close());
      expect(numbersIn(await client.getInstances('web'))).toEqual([number]);
      expect(numbersIn(await client.getInstances('web', { environment }))).toEqual([number]);
    }
  });

  test('works in options, rules and labels', () => {
    expect(optionsWith({ 'default-environment': given }).defaultEnvironment).toBe(long);
    expect(optionsWith(ruleFor(given)).jwtIssuers).toEqual(optionsWith(ruleFor(long)).jwtIssuers);
    expect(() => metaEntry('environment', { key: 'manifest.environment', value: given })).not.toThrow();
    const slices = [slice('a', [pod('web-1', '192.0.2.1')])];
    const { instances } = exportedInstances('k', 'web', [{ service: labelled(given), slices }]);
    expect(instances[0]?.metadata?.environment).toBe(long);
    const records = longNames.map((each, i) => record(each, `10.0.0.${i + 1}:80`, { metadata: { environment: each } }));
    expect(numbersIn(importedSlices('k', labelled(given), records))).toEqual([number]);
  });
});

test('each spelling works in the Python client', async () => {
  const script = `
import sys
from chora_manifest_client import ManifestClient
for name in sys.argv[2:]:
    print(ManifestClient(sys.argv[1], environment=name).get_service("web")["metadata"]["environment"])`;
  const out = await runPython(['-c', script, apis.url, ...spellings.map(([given]) => given)], {
    PYTHONPATH: 'clients/python/src',
  });
  expect(out.trim().split(/\s+/)).toEqual(spellings.map(([, long]) => long));
});

test("Manifest's own entry points refuse a bare word, and suggest the full name", async () => {
  const advice = 'You may mean';
  for (const response of [
    await send('POST', 'services', bodyOf('web', 'qa')),
    await send('GET', 'services?environment=qa'),
    await send('POST', 'tokens', { name: 'qa', write: ['*'], environments: ['qa'] }),
    await cli(['register', 'web', '--version', '1.0.0', '--interface', 'CLI=a', '--environment', 'qa']),
    await cli(['status', '--environment', 'qa']),
    importedSlices('k', labelled('qa'), []),
  ])
    expect(JSON.stringify(response)).toContain(advice);
  expect(() => optionsWith({ 'default-environment': 'qa' })).toThrow(advice);
});

test('a short name cannot enter the log', () => {
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };
  expect(() => checkRegistrationValues({ ...bodyOf('web', 'prod'), ttl })).toThrow('long name');
});

test.each([{ env: 'dev' }, { Environment: 'prod' }, { environment: 'live' }])('the Meta %j gets a warning', (meta) => {
  expect(metaProblems(meta).join()).toContain('no environment');
});

test.each([{}, { 'default-environment': 'prod' }])("Consul's words and tags with the options %j", async (flags) => {
  const running = await startMember(undefined, undefined, flags);
  const { get, dns, close } = await openWays(running.member, running.url);
  onTestFinished(async () => {
    await close();
    await running.stop();
  });
  const planned: readonly (readonly [environment: string, ...tags: string[]])[] = [
    ['qa'],
    ['uat', 'prod'],
    ['prod', 'test', 'dev', 'a.test'],
    ['', 'prod', 'qa'],
    ['dev'],
    ['staging', 'test', 'a.test', 'non.prod'],
  ];
  for (const [at, [environment, ...Tags]] of planned.entries()) {
    const Address = `10.0.0.${at + 1}`;
    await running.putToConsul('service/register', { Name: 'db', ID: `${at}`, Address, Tags, Meta: { environment } });
  }
  const expected = { qa: [1, 4], uat: [2], prod: [3, 4], test: [3, 6], dev: [3, 5], stage: [1, 2, 6] };
  for (const [word, numbers] of Object.entries(expected)) {
    expect(numbersIn(await get(`health/service/db?tag=${word}`)), word).toEqual(numbers);
    expect(numbersIn(await dns.find(`${word}.db.service.consul`)), word).toEqual(numbers);
    expect(numbersIn(await get(`query/${word}.db/execute`)), word).toEqual(numbers);
  }
  for (const labels of ['prod.test', 'production.a.test'])
    expect(numbersIn(await dns.find(`${labels}.db.service.consul`)), labels).toEqual([3]);
  // A part of a tag with dots opens no environment, so the caller stays in production.
  expect(numbersIn(await get('health/service/db?tag=a.test'))).toEqual([3]);
  expect(numbersIn(await dns.find('a.test.db.service.consul'))).toEqual([3]);
  expect(numbersIn(await get('health/service/db?tag=non.prod&tag=staging'))).toEqual([6]);
  await running.putToConsul('service/register', { Name: 'test.db', Address: '10.0.0.9', Tags: ['staging'] });
  expect(numbersIn(await get('query/test.db/execute'))).toEqual([9]);
  expect(numbersIn(await get('query/staging.test.db/execute'))).toEqual([9]);
});
