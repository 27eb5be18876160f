/** Each filter goes from a client through a real member, so that no layer can accept a filter and then ignore it. */

import { beforeAll, describe, expect, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../../../src/client/index.ts';
import {
  catalogFilters,
  type FilterParameter,
  instanceFilters,
  parametersOf,
} from '../../../../src/shared/model/queries/query-parameters.ts';
import type { InstanceFilter } from '../../../../src/shared/replicated/queries/catalog-queries.ts';
import { TestRegions } from '../../../../src/testing/test-regions.ts';
import { startMemberApis } from '../../../server/api/access/member-apis.ts';

/** Each service has one instance. Without a filter, a read returns all except `copied`, and the member's own service. */
const services = ['copied', 'plain', 'special', 'unsure'] as const;

/**
 * Each case has a filter, and the only service that it selects. `include_environment` selects nothing, and is tested in
 * `test/server/api/selector/further-environments.gate.test.ts`.
 */
const cases: Record<
  Exclude<FilterParameter, 'include_environment'>,
  readonly [InstanceFilter, (typeof services)[number]]
> = {
  status: [{ status: 'unknown' }, 'unsure'],
  tag: [{ tags: ['canary'] }, 'special'],
  environment: [{ environment: 'staging' }, 'special'],
  dependency: [{ dependency: 'plain' }, 'special'],
  interface: [{ interface: 'TCP' }, 'special'],
  instance_id: [{ instance_id: 'two' }, 'special'],
  version: [{ version: '2.0.0' }, 'special'],
  region: [{ metadata: { region: 'north' } }, 'special'],
  owner: [{ metadata: { owner: 'payments' } }, 'special'],
  'metadata.KEY': [{ metadata: { KEY: 'value' } }, 'special'],
  leader: [{ leader: true }, 'special'],
  source: [{ source: 'us' }, 'copied'],
  datacenter: [{ datacenter: 'us' }, 'copied'],
  service: [{ services: ['special'] }, 'special'],
  name: [{ name: 'spec' }, 'special'],
};

let clients: Record<'REST' | 'gRPC', RestClient | GrpcClient>;
let from: number;

beforeAll(async () => {
  const apis = await startMemberApis({}, 'read');
  const { registry, sources } = apis.secured.member;
  from = registry.position().revision;
  const common = { version: '1.0.0', interfaces: { CLI: 'run' } };
  const { lease_id } = await sources.open({ name: 'pods', kind: 'kubernetes', holder_id: 'the-holder-of-this-test' });
  await sources.change({
    name: 'pods',
    lease_id,
    put: [
      { ...common, name: 'plain', id: 'pods-one' },
      { ...common, name: 'unsure', id: 'pods-four', status: 'unknown' },
    ],
  });
  await registry.register({
    name: 'special',
    id: 'two',
    version: '2.0.0',
    interfaces: { TCP: '127.0.0.1:9000' },
    metadata: {
      tags: ['canary'],
      environment: 'staging',
      dependencies: ['plain'],
      region: 'north',
      owner: 'payments',
      KEY: 'value',
    },
    ttl: { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 },
    candidate: true,
  });
  await new TestRegions(() => sources).set('us', [{ ...common, name: 'copied', id: 'three' }]);
  clients = { REST: new RestClient(apis.url), gRPC: new GrpcClient(apis.grpcAddress) };
  return async () => {
    for (const client of Object.values(clients)) await client.close();
    await apis.stop();
  };
});

const namesOf = (found: readonly { readonly name: string }[]) => [...new Set(found.map(({ name }) => name))];

test('a list without a filter has the local services', async () => {
  expect(namesOf(await clients.REST.list())).toEqual(expect.arrayContaining(['plain', 'special', 'unsure']));
});

describe.each(Object.entries(cases))('the filter %s', (parameter, [filter, selected]) => {
  test('is the only parameter of its case', () => {
    expect(Object.keys(parametersOf(filter))).toEqual([parameter]);
  });

  test.each(['REST', 'gRPC'] as const)('applies to lookups and to the history over %s', async (protocol) => {
    const client = clients[protocol];
    expect(namesOf(await client.list(filter))).toEqual([selected]);
    expect(namesOf((await client.history(filter)).changes.map(({ record }) => record))).toEqual([selected]);
    if (catalogFilters.some((name) => name === parameter))
      expect(namesOf(await client.catalog(filter as object))).toEqual([selected]);
    if (instanceFilters.some((name) => name === parameter)) {
      const found = await Promise.all(services.map((name) => client.getInstances(name, filter)));
      expect(namesOf(found.flat())).toEqual([selected]);
    }
  });

  test.each(['REST', 'gRPC'] as const)('applies to the state and the changes of a watch over %s', async (protocol) => {
    // A watch that ignores its filter has `plain` in its state, and begins its changes before those of `selected`.
    for (const start of [{ initial: true }, { from }]) {
      const records = [];
      for await (const event of clients[protocol].watch({ ...filter, ...start })) {
        if ('record' in event) records.push(event.record);
        if (event.type !== 'current' && event.type !== 'progress') break;
      }
      expect(namesOf(records)).toEqual([selected]);
    }
  });
});
