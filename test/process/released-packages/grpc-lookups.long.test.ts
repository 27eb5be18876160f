/**
 * The gRPC client and the gateway of 0.9.0 choose from a plain `GetService`, which now returns only what the member has chosen.
 * They may then find nothing, but never another environment. The current ones must work with the members of 0.9.0.
 */

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type * as Grpc from '../../../src/client/grpc/index.ts';
import type * as Rest from '../../../src/client/index.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { Cluster } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { commitOfLevel } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { interfacesAt, numbersIn } from '../../server/api/selector/ways.ts';
import { startGateway } from './gateway.ts';
import { buildPackage, importFrom, programOf } from './packages.ts';

const preview = 'pr-1-on-staging';

/** Each row has the number in the address, the service, the environment, and further metadata. */
const fleet: readonly (readonly [number, string, string | undefined, object?])[] = [
  [1, 'web', 'production', { tags: ['core'] }],
  [2, 'web', undefined, { tags: ['core'] }],
  [3, 'web', 'staging'],
  [4, 'web', 'development'],
  [5, 'web', preview],
  [6, 'db', 'production'],
  [7, 'mail', 'production', { manifest_shared: true }],
  [8, 'mail', 'production'],
  [9, 'mail', 'development'],
  [10, 'cache', undefined],
  [11, 'cache', 'staging'],
  [12, 'tool', 'staging'],
  [13, 'tool', 'development'],
];

/** The numbers of the instances that a caller finds, by service. */
type Found = Readonly<Record<string, readonly number[]>>;

const plain: Found = { web: [1, 2], db: [6], mail: [7, 8], cache: [10], tool: [12, 13] };
const inProduction: Found = { ...plain, tool: [] };
const inStaging: Found = { web: [3], db: [], mail: [7], cache: [11], tool: [12] };
const inDevelopment: Found = { web: [4], db: [], mail: [9], cache: [], tool: [13] };
const inPreview: Found = { ...inStaging, web: [5] };
const inventory: Found = { web: [1, 2, 3, 4], db: [6], mail: [7, 8, 9], cache: [10, 11], tool: [12, 13] };

let old: string;
let members: Record<'old' | 'new', Cluster>;

async function startMember(program?: string): Promise<Cluster> {
  const cluster = await Cluster.start({ nodes: 1, manual: true });
  cluster.startMember(0, {}, program);
  await cluster.ready();
  for (const [number, name, environment, more] of fleet) {
    const fields = { interfaces: interfacesAt(number), metadata: { environment, ...more }, permanent: true };
    const body = registration(name, `at-${number}`, fields);
    expect(await call(cluster.url(0), 'POST', '/v1/services', body)).toMatchObject({ status: 201 });
  }
  return cluster;
}

beforeAll(async () => {
  old = await buildPackage(commitOfLevel[16]);
  members = { old: await startMember(programOf(old)), new: await startMember() };
  return async () => void (await Promise.all([members.old.stop(), members.new.stop()]));
}, 600_000);

async function foundBy(read: (service: string) => Promise<unknown>): Promise<Found> {
  const found = Object.keys(plain).map(async (name) => [name, numbersIn(await read(name))]);
  return Object.fromEntries(await Promise.all(found));
}

async function connect(root: string, to: Cluster | string, setting: string | undefined) {
  const settings = { discover: false, timeoutMs: 60_000, environment: setting as Environment | undefined };
  const client =
    typeof to === 'string'
      ? new (await importFrom<typeof Rest>(root, 'client/index.js')).ManifestClient(to, settings)
      : new (await importFrom<typeof Grpc>(root, 'client/grpc/index.js')).ManifestClient(to.grpcAddresses, settings);
  onTestFinished(() => client.close());
  return client;
}

async function expectToFind(client: Awaited<ReturnType<typeof connect>>, expected: Found): Promise<void> {
  for (const filter of [{}, { status: 'serving' }, { version: '^1' }, { datacenter: 'nearest' }] as const)
    expect(await foundBy((name) => client.getInstances(name, filter)), JSON.stringify(filter)).toEqual(expected);
}

describe('the gRPC client of 0.9.0', () => {
  test.each([
    [undefined, plain, {}],
    ['production', { ...inProduction, web: [1] }, {}],
    ['staging', inStaging, { web: [], cache: [] }],
    ['development', inDevelopment, { web: [], mail: [] }],
    [preview, inPreview, {}],
  ])('in %s finds the same at a new member, or nothing', async (setting, before, lost) => {
    await expectToFind(await connect(old, members.old, setting), before);
    const client = await connect(old, members.new, setting);
    await expectToFind(client, { ...before, ...lost });
    const view = await client.follow().ready();
    expect(await foundBy(async (name) => view.get(name)), 'a view').toEqual(before);
  });

  test.each([
    ['old', {}],
    ['new', { web: [], cache: [] }],
  ] as const)('that has registered in staging gets no production beside staging at the %s member', async (at, lost) => {
    const client = await connect(old, members[at], undefined);
    await client.register(registration('shop', 'a', { metadata: { environment: 'staging' } }));
    // That release leaves staging for a service that staging lacks.
    await expectToFind(client, { ...inStaging, db: [6], mail: [7, 8], ...lost });
    expect(await client.getInstances('web', { tags: ['core'] })).toEqual([]);
  });
});

function reader(gateway: string, suffix: string, own: string | undefined) {
  const headers = own ? { 'x-manifest-own-environment': own } : {};
  return async (name: string) => {
    const { status, body } = await call(gateway, 'GET', `/v1/services/${name}${suffix}`, undefined, { headers });
    expect([200, 404], JSON.stringify(body)).toContain(status);
    return body;
  };
}

/** A gateway sends its long polls with `GetService`, and its other lookups with `GetServices`. */
const longPoll = 'index=1&wait=1s';

const callers = [
  [undefined, plain],
  ['production', inProduction],
  ['staging', inStaging],
  ['development', inDevelopment],
  [preview, inPreview],
] as const;

test('the gateway of 0.9.0 keeps each caller in its environment at a new member', async () => {
  const gateway = await startGateway(old, members.new.grpcAddresses);
  for (const [own, expected] of callers) {
    for (const suffix of ['', `?${longPoll}`, `/instances?${longPoll}`])
      expect(await foundBy(reader(gateway, suffix, own)), `${suffix} in ${own}`).toEqual(expected);
    await expectToFind(await connect(projectDirectory, gateway, own), expected);
  }
  await expectToFind(await connect(old, gateway, 'staging'), inStaging);
  // A program that chooses from that long poll by itself learns from the claims that staging has the service.
  const records = await reader(gateway, `/instances?${longPoll}`, undefined)('web');
  expect(records).toMatchObject([1, 2].map(() => ({ claims: expect.arrayContaining(['staging', 'development']) })));
});

describe.each(['old', 'new'] as const)('at the %s member', (at) => {
  test.each([...callers, ['', inventory] as const])(
    'the current gRPC client in "%s" finds its instances',
    async (own, expected) => expectToFind(await connect(projectDirectory, members[at], own), expected),
  );

  test('the current gateway serves the lookups and the inventory', async () => {
    const gateway = await startGateway(projectDirectory, members[at].grpcAddresses);
    for (const [own, expected] of callers)
      for (const suffix of ['', '?list=true', `?list=true&${longPoll}`])
        expect(await foundBy(reader(gateway, suffix, own)), `${suffix} in ${own}`).toEqual(expected);
    for (const suffix of ['/instances', `/instances?${longPoll}`])
      expect(await foundBy(reader(gateway, suffix, undefined)), suffix).toEqual(inventory);
  });
});
