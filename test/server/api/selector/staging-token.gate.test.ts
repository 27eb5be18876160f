/** Whatever a token for staging registers, it gets no traffic for a name that is set to production. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { bearer, startMemberApis } from '../access/member-apis.ts';
import { send } from '../http.ts';
import { type Asked, interfacesAt, numbersIn, openWays } from './ways.ts';

let apis: Awaited<ReturnType<typeof startMemberApis>>;
let ways: Awaited<ReturnType<typeof openWays>>;
let token: string;

const environment = 'staging';
/** Production has the addresses 10.0.0.1 and, in the peer region, 10.0.0.2. All higher addresses belong to staging. */
let lastNumber = 2;

const write = (method: string, path: string, json: unknown) =>
  send(apis.url, { method, path: `/v1/${path}`, json, headers: bearer(token) });

const native = (more: object) => ({
  name: 'billing',
  id: `at-${++lastNumber}`,
  version: '1.0.0',
  interfaces: interfacesAt(lastNumber),
  metadata: { environment },
  ...more,
});

const tags = [
  'production',
  'PRODUCTION',
  'prod',
  'Prod.eu',
  'a,prod',
  'Production',
  'production.eu',
  'eu.production',
  'leader.production',
  'production.v1',
  'a,production',
  'leader',
  'eu',
  'v1',
];

const definitions = [
  ...tags.map((tag) => ({ Tags: [tag] })),
  { Tags: tags },
  { Meta: { environment, Environment: 'production', leader: 'true' } },
  { ID: 'production' },
  ...[
    'prod.billing',
    'production.billing',
    'leader.production.billing',
    'Production.Billing',
    'production-billing',
  ].map((Name) => ({
    Name,
  })),
];

beforeAll(async () => {
  apis = await startMemberApis({}, 'read');
  const { member } = apis.secured;
  token = await apis.secured.create('staging', { write: ['*'], environments: [environment], sources: ['staging-*'] });
  const production = { metadata: { environment: 'production', tags: ['eu'] } };
  await member.registry.register(native({ ...production, interfaces: interfacesAt(1), candidate: true }));
  const { lease_id } = await member.sources.open({
    name: 'us',
    kind: 'manifest',
    holder_id: '0123456789abcdef',
    remote: true,
  });
  const put = [native({ ...production, id: 'us-1', interfaces: interfacesAt(2) })];
  expect((await member.sources.change({ name: 'us', lease_id, put, in_sync: true })).refused).toEqual([]);

  const accepted = async (...request: Parameters<typeof write>) => {
    const { status, body } = await write(...request);
    expect(status, JSON.stringify([request, body])).toBeLessThan(300);
    return body as Record<string, unknown>;
  };
  const tagged = { metadata: { environment, tags: ['production', 'prod', 'leader', 'eu'], region: 'production' } };
  for (const more of [
    { ...tagged, candidate: true },
    tagged,
    { version: '1.0.0-production' },
    { id: 'production' },
    { id: 'productionat-3' },
    { name: 'production' },
  ])
    await accepted('POST', 'services', native(more));
  for (const more of definitions) {
    const base = () => ({
      ID: `at-${++lastNumber}`,
      Name: 'billing',
      Address: `10.0.0.${lastNumber}`,
      Port: 90,
      Meta: { environment },
    });
    // The named port gives the instance a gRPC interface without a check, which the member would probe.
    const Ports = [{ Name: 'gRPC', Port: 90, Default: true }];
    await accepted('PUT', 'agent/service/register', { ...base(), ...more, Port: undefined, Ports });
    const { Name, ...external } = { ...base(), ...more };
    await accepted('PUT', 'catalog/register', {
      Node: 'production',
      Address: external.Address,
      Service: { ...external, Service: Name },
    });
  }
  // A source gives the fields for Consul's API separately, so they can contradict the metadata.
  const opened = await accepted('PUT', 'sources/staging-sync', { kind: 'consul', holder_id: '0123456789abcdef' });
  const copies = [
    native(tagged),
    native({
      consul: {
        id: 'copy',
        name: 'billing',
        address: `10.0.0.${lastNumber + 1}`,
        port: 90,
        tags,
        meta: { environment: 'production' },
        weights: { passing: 1, warning: 1 },
      },
    }),
  ];
  const changed = await accepted('POST', 'sources/staging-sync/changes', {
    lease_id: opened.lease_id,
    put: copies.map((copy) => ({ ...copy, id: `staging-sync-${copy.id}` })),
    in_sync: true,
  });
  expect(changed.refused).toEqual([]);
  ways = await openWays(member, apis.url);
});

afterAll(async () => {
  await ways.close();
  await apis.stop();
});

test.each([undefined, 'production', 'Production', 'prod', 'dev', 'other'])(
  'the token cannot register with the environment %s',
  async (given) => {
    const Meta = given ? { environment: given } : {};
    const service = { Name: 'billing', Address: '10.0.0.250', Port: 90, Tags: ['production'], Meta };
    expect((await write('PUT', 'agent/service/register', service)).status).toBe(403);
    expect([400, 403]).toContain(
      (await write('POST', 'services', native({ metadata: { ...Meta, tags: ['production'] } }))).status,
    );
  },
);

test('its instances are found in staging', async () => {
  for (const way of ways.all) {
    const response = way.ask({
      service: 'billing',
      environment,
      region: 'local',
      leader: way.returnsOne ? undefined : true,
    });
    expect(
      numbersIn(await response).filter((number) => number > 2),
      way.title,
    ).toHaveLength(1);
  }
});

async function expectOnly(number: number, more: Pick<Asked, 'region' | 'leader'>): Promise<void> {
  for (const labels of [{}, { tag: 'eu' }, { version: 1 }, { environment: 'prod' }]) {
    // A caller that chooses among the shown instances itself sees only the long name.
    const isShort = 'environment' in labels;
    for (const way of ways.all) {
      if (isShort && (way.choosesItself || way.title === 'prometheus, labels')) continue;
      const asked = { service: 'billing', environment: 'production', ...labels, ...more };
      const response = way.ask(asked);
      if (response) expect(numbersIn(await response), `${way.title}: ${JSON.stringify(asked)}`).toEqual([number]);
    }
  }
}

test('each interface returns only production', async () => {
  await expectOnly(1, { region: 'local' });
  await expectOnly(1, { region: 'local', leader: true });
});

test('no other spelling of production finds them', async () => {
  for (const name of [
    'eu.production.billing.service',
    'PRODUCTION.billing.service',
    'production.at-3.billing.instance',
  ])
    expect(numbersIn(await ways.dns.find(`${name}.manifest`)), name).toEqual([1]);
  for (const path of [
    'health/service/billing?tag=production.eu',
    'services/billing/instances?tag=production',
    'services?tag=production',
    'sd/prometheus?tag=production',
  ])
    expect(numbersIn(await ways.get(path)), path).toEqual([]);
  const counted = await fetch(`${apis.url}/v1/services?tag=production&limit=1`);
  expect(counted.headers.get('x-total-count')).toBe('0');
  expect(JSON.stringify(await ways.get('sd/prometheus'))).not.toContain(',production,');
  // Prometheus joins the tags of Consul's API in this way.
  const entries: { ServiceTags: string[] }[] = await ways.get('catalog/service/billing');
  expect(numbersIn(entries.filter(({ ServiceTags }) => /,production,/i.test(`,${ServiceTags.join()},`)))).toEqual([1]);
});

test('without a local instance, production fails over to the peer region, or finds nothing', async () => {
  await apis.registry.deregister({ name: 'billing', id: 'at-3' });
  await expectOnly(2, { region: 'nearest' });
  for (const way of ways.all) {
    const response = way.ask({ service: 'billing', environment: 'production', region: 'local', leader: true });
    expect(numbersIn(await response), way.title).toEqual([]);
  }
});
