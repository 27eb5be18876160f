/** Generated from the table in `src/shared/model/traffic.ts`: each state, alone and beside each other state, through each interface. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { never, type TrafficInterface, traffic, trafficInterfaces } from '../../../src/shared/model/traffic.ts';
import type { CheckStatus } from '../../../src/shared/replicated/checks/checks.ts';
import { conditionOfRecord, type TrafficState } from '../../../src/shared/replicated/conditions.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { copyOf, type RegionCopy } from '../../../src/sync/regions/copies.ts';
import { runPython } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { serveDns, startMember } from './dns/dns-member.ts';
import { connectAgent } from './mcp/agent.ts';
import { serveXds } from './xds/xds-client.ts';

useVirtualTime();

const states = Object.keys(traffic) as TrafficState[];

/** One service for each state and for each pair of states. The port of an instance says which state it has. */
const services = states.flatMap((one, at) =>
  states.slice(at).map((other) => ({ name: `svc${one}${other}`, has: [...new Set([one, other])] })),
);
const portOf = (state: TrafficState) => 9_000 + states.indexOf(state);
const stateAt = (address: string) => states[Number(/\b900(\d)\b/.exec(address)?.[1])];

/** What the probe of an instance finds, by the id of its check. */
const results = new Map<string, CheckStatus>([
  ['warning', 'warning'],
  ['unhealthy', 'critical'],
  ['unchecked', 'unknown'],
]);

let running: Awaited<ReturnType<typeof startMember>>;
let dns: Awaited<ReturnType<typeof serveDns>>;
let xds: Awaited<ReturnType<typeof serveXds>>;
let client: ManifestClient;
const get = async (path: string) => (await call(running.url, 'GET', path)).body;

beforeAll(async () => {
  const files = new MemoryFiles();
  const start = () =>
    startMember(async ({ id }) => ({ status: results.get(id) ?? 'passing', output: 'probed' }), files);
  running = await start();
  for (const { name, has } of services) {
    for (const state of has) {
      const address = `127.0.0.1:${portOf(state)}`;
      const interfaces = { REST: `http://${address}`, MCP: `http://${address}/mcp`, gRPC: address };
      const checks = [{ id: state, type: 'tcp', target: address, interval: state === 'presumed' ? 600 : 1 }];
      await running.register(name, `${name}-${state}`, address, { interfaces, checks });
      if (state === 'draining')
        await running.member.registry.setMaintenance({ name, id: `${name}-${state}`, draining: true });
      if (state === 'maintenance')
        await running.member.registry.compat.drain({ name, id: `${name}-${state}` }, 'why', {});
    }
  }
  const until = async (id: string, status: string) => {
    const isThere = async () =>
      (await get('/v1/services?limit=1000')).every(
        ({ checks: [check] }: { checks: [{ id: string; status: string }] }) =>
          check.id !== id || check.status === status,
      );
    while (!(await isThere())) await running.clock.advance(500);
  };
  for (const state of states) await until(state, results.get(state) ?? 'passing');
  results.set('unknown', 'unknown');
  await until('unknown', 'unknown');
  // After the restart, one check has no result. Its long interval keeps the result from being overdue.
  await running.stop();
  results.set('presumed', 'unknown');
  running = await start();
  await running.clock.advance(12_000);
  for (const state of states) await until(state, results.get(state) ?? 'passing');
  dns = await serveDns(running.member);
  xds = await serveXds(running.member);
  client = new ManifestClient(running.url, { discover: false });
});

afterAll(async () => {
  client.close();
  await dns.close();
  await xds.close();
  await running.stop();
});

function expected(has: readonly TrafficState[], through: TrafficInterface): TrafficState[] {
  if (through === 'consul') return has.filter((state) => traffic[state].consul === 'passing');
  const best = Math.min(...has.map((state) => traffic[state][through]));
  return has.filter((state) => best !== never && traffic[state][through] === best);
}

interface Way {
  /** Returns the addresses that the interface gives for each service. */
  addresses(names: readonly string[]): Promise<readonly (readonly string[])[]>;
  /** The interface returns a single instance of those that qualify. */
  readonly returnsOne?: true;
  /** A wait accepts no presumed instance. */
  readonly isWait?: true;
}

const each = (addressesOf: (name: string) => Promise<readonly string[]>) => (names: readonly string[]) =>
  Promise.all(names.map(addressesOf));

const chooseInPython = `
import json, sys
from chora_manifest_client import ManifestClient
client = ManifestClient(sys.argv[1])
print(json.dumps([[client.get_service(name)["interfaces"]["REST"] for _ in range(2)] for name in sys.argv[2:]]))
`;

async function askAgent(names: readonly string[], tool: string, inputOf: (name: string) => object) {
  const { ask } = await connectAgent(`${running.url}/mcp`);
  const found = [];
  for (const name of names) {
    const result = await ask(tool, inputOf(name));
    const instance = (result.services ?? [result]).find(({ service }: { service: string }) => service === name);
    found.push(instance?.interfaces ? [instance.interfaces.REST] : []);
  }
  return found;
}

const ways: Record<TrafficInterface, Record<string, Way>> = {
  clients: {
    TypeScript: {
      addresses: each(async (name) => {
        const chosen = [await client.getService(name), await client.getService(name)];
        return chosen.map((record) => record?.interfaces.REST ?? '');
      }),
    },
    Python: {
      addresses: async (names) =>
        JSON.parse(
          await runPython(['-c', chooseInPython, running.url, ...names], { PYTHONPATH: 'clients/python/src' }),
        ),
    },
  },
  xds: {
    'the first priority': {
      addresses: each(async (name) => {
        const { resources } = await xds.open().ask('assignment', [name]).next();
        return resources[name]?.flatMap(({ priority, addresses }) => (priority === 0 ? addresses : [])) ?? [];
      }),
    },
  },
  dns: {
    SRV: {
      addresses: each(async (name) => {
        const found = await dns.find(`${name}.service.consul`, 'SRV');
        return found === 'NXDOMAIN' ? [] : [found].flat();
      }),
    },
  },
  consul: {
    '?passing': {
      addresses: each(async (name) =>
        (await get(`/v1/health/service/${name}?passing`)).map(
          ({ Service }: { Service: { Port: number } }) => `${Service.Port}`,
        ),
      ),
    },
  },
  prometheus: {
    targets: {
      addresses: each(async (name) =>
        (await get(`/v1/sd/prometheus?name=${name}`)).flatMap(({ targets }: { targets: string[] }) => targets),
      ),
    },
  },
  mcp: {
    find_capability: {
      returnsOne: true,
      addresses: (names) => askAgent(names, 'find_capability', (task) => ({ task })),
    },
    wait_for: {
      isWait: true,
      returnsOne: true,
      addresses: (names) => askAgent(names, 'wait_for', (service) => ({ service, timeout_seconds: 0 })),
    },
    registry: {
      returnsOne: true,
      addresses: each(async (name) => {
        const { server } = await get(`/v0.1/servers/manifest%2F${name}/versions/latest`);
        return server ? [server.remotes[0].url] : [];
      }),
    },
  },
};

test.each(
  trafficInterfaces.flatMap((through) => Object.entries(ways[through]).map((way) => [through, ...way] as const)),
)('%s (%s) returns the instances that the table names', async (through, _, { addresses, returnsOne, isWait }) => {
  const found = await addresses(services.map(({ name }) => name));
  for (const [at, { name, has }] of services.entries()) {
    const returned = [...new Set(found[at]?.map(stateAt))].sort();
    const allowed = expected(
      has.filter((state) => !isWait || state !== 'presumed'),
      through,
    ).sort();
    if (returnsOne && allowed.length > 1)
      expect(
        allowed.map((state) => [state]),
        name,
      ).toContainEqual(returned);
    else expect(returned, name).toEqual(allowed);
  }
});

/** Returns the ids of the instances in those states that DNS returns even beside an instance that is up. */
async function preferredByDns(domain = 'service.consul'): Promise<string[]> {
  const found = await Promise.all(states.map((state) => dns.find(`svcup${state}.${domain}`, 'SRV')));
  const preferred = new Set(found.flat().map(stateAt));
  expect(preferred).toContain('presumed');
  return services
    .flatMap(({ name, has }) => has.filter((state) => preferred.has(state)).map((state) => `${name}-${state}`))
    .sort();
}

const idsOf = (records: readonly InstanceRecord[]) => records.map(({ id }) => id).sort();

const listInPython = `
import json, sys
from chora_manifest_client import CachedRegistry, ManifestClient
client = ManifestClient(sys.argv[1])
with CachedRegistry(client) as cache:
    print(json.dumps([sorted(each["id"] for each in reader.list_services(status="serving")) for reader in (client, cache)]))
`;

test('status=serving selects the instances that DNS prefers, in lists, lookups, counts and views', async () => {
  const preferred = await preferredByDns();
  const filter = { status: 'serving' } as const;
  expect(idsOf(await client.list(filter))).toEqual(preferred);
  const lookups = await Promise.all(services.map(({ name }) => client.getInstances(name, filter)));
  expect(idsOf(lookups.flat())).toEqual(preferred);
  expect((await running.member.registry.list({ ...filter, limit: 1 })).value.total).toBe(preferred.length);
  const view = await client.follow(filter).ready();
  expect(idsOf(view.all())).toEqual(preferred);
  view.close();
  const printed = await runPython(['-c', listInPython, running.url], { PYTHONPATH: 'clients/python/src' });
  expect(JSON.parse(printed)).toEqual([preferred, preferred]);
});

test.each(states)("Consul's API shows the status of the table for an instance that is %s", async (state) => {
  const [{ Checks }] = await get(`/v1/health/service/svc${state}${state}`);
  const worst = ['critical', 'warning', 'passing'].find((status) =>
    Checks.some((check: { Status: string }) => check.Status === status),
  );
  expect(worst).toBe(traffic[state].consul);
});

test("Consul's API reports that the result of a presumed instance is old", async () => {
  const [check] = await get('/v1/health/checks/svcpresumedpresumed');
  expect(check.Output).toContain('from before the restart');
});

test('the overview names each interface that has no instance of a service to return', async () => {
  const { problems } = await client.overview();
  for (const { name, has } of services) {
    const problem = problems.find(({ service }) => service === name);
    const interfaces = trafficInterfaces.filter((through) => expected(has, through).length === 0);
    if (has.join() === 'unhealthy') expect(problem?.kind).toBe('down');
    else
      expect(problem?.unserved, name).toEqual(
        interfaces.length > 0 ? { interfaces, states: has.toSorted() } : undefined,
      );
  }
});

test('a dependency that is only presumed is not ready', async () => {
  const readiness = [];
  for (const name of ['svcpresumedpresumed', 'svcuppresumed']) {
    await running.register('dependent', 'only', '127.0.0.1:80', { metadata: { dependencies: [name] } });
    readiness.push((await get('/v1/services/dependent/dependencies')).ready);
  }
  expect(readiness).toEqual([false, true]);
});

test('a command is not reported for DNS, and does not stand in for an instance with a port', async () => {
  const unserved = async () => (await client.overview()).problems.find(({ service }) => service === 'tool')?.unserved;
  await running.register('tool', 'command', '', { interfaces: { CLI: 'tool' } });
  await client.setMaintenance({ name: 'tool', id: 'command', draining: true });
  expect(await unserved()).toBeUndefined();
  await client.setMaintenance({ name: 'tool', id: 'command', draining: false });
  await running.register('tool', 'server', '127.0.0.1:80');
  await client.setMaintenance({ name: 'tool', id: 'server', draining: true });
  expect(await unserved()).toEqual({ interfaces: ['consul'], states: ['draining', 'up'] });
});

test('a service without an address for xDS is not reported for xDS', async () => {
  const interfaces = { gRPC: 'named.internal:9000' };
  await running.register('named', 'only', '', { interfaces });
  await running.member.registry.compat.drain({ name: 'named', id: 'only' }, 'why', {});
  const { problems } = await client.overview();
  expect(problems.find(({ service }) => service === 'named')?.unserved?.interfaces).toEqual(['dns', 'consul']);
});

describe('in a record and in its copy', () => {
  const stateOf = (record: InstanceRecord) => conditionOfRecord(record).drain ?? conditionOfRecord(record).health;
  /** A copy has no checks. */
  const copied = (state: TrafficState) => (state === 'unchecked' ? 'unhealthy' : state);
  const originals = new Map<string, InstanceRecord>();
  let leaseId: number | undefined;

  async function copy(puts: readonly (readonly [record: InstanceRecord, name: string, id: string])[]): Promise<void> {
    const put = puts.map(([record, name, id]) => (copyOf(record, { name, id }) as RegionCopy).instance);
    const { refused } = await running.member.sources.change({ name: 'us', lease_id: leaseId, put, in_sync: true });
    expect(refused).toEqual([]);
  }

  beforeAll(async () => {
    const opening = { name: 'us', kind: 'manifest', holder_id: '0123456789abcdef', remote: true };
    leaseId = (await running.member.sources.open(opening)).lease_id;
    for (const { name } of services)
      for (const record of await client.getInstances(name)) originals.set(record.id, record);
    await copy([...originals.values()].map((record) => [record, record.name, `us-${record.id}`]));
  });

  const alone = (state: TrafficState) => originals.get(`svc${state}${state}-${state}`) as InstanceRecord;

  test.each(states)('the state %s can be read', async (state) => {
    expect(stateOf(alone(state))).toBe(state);
    expect((await client.getInstances(alone(state).name, { datacenter: 'us' })).map(stateOf)).toEqual([copied(state)]);
  });

  test("DNS and Consul's API treat each copy like its original", async () => {
    for (const { name, has } of services) {
      const found = await dns.find(`${name}.service.us.consul`, 'SRV');
      const inDns = found === 'NXDOMAIN' ? [] : [found].flat();
      expect(inDns.map(stateAt).sort(), name).toEqual(expected(has, 'dns').sort());
      const passing: { Service: { Port: number } }[] = await get(`/v1/health/service/${name}?passing&dc=us`);
      expect(passing.map(({ Service }) => stateAt(`${Service.Port}`)).sort(), name).toEqual(
        expected(has, 'consul').sort(),
      );
    }
  });

  test('status=serving selects the copies that DNS prefers', async () => {
    const preferred = (await preferredByDns('service.us.consul')).map((id) => `us-${id}`);
    expect(idsOf(await client.list({ status: 'serving', datacenter: 'us' }))).toEqual(preferred);
  });

  test('no wait accepts the copy of a presumed instance', async () => {
    const waits = ['svcpresumedpresumed', 'svcuppresumed'].map((name) => client.resolve([name], { datacenter: 'us' }));
    expect(await Promise.allSettled(waits)).toMatchObject([
      { reason: { message: expect.stringContaining('when the source us confirms it') } },
      { value: { svcuppresumed: { id: 'us-svcuppresumed-up' } } },
    ]);
  });

  test('MCP names a region whose only instance is presumed', async () => {
    await copy([[alone('unhealthy'), 'svcpresumedpresumed', 'us-svcpresumedpresumed-presumed']]);
    const { ask } = await connectAgent(`${running.url}/mcp`);
    const result = await ask('get_service', { service: 'svcpresumedpresumed', datacenter: 'us' });
    expect(result.other_regions).toEqual([{ datacenter: 'local', instances_up: 0, instances_unknown_with_traffic: 1 }]);
  });

  test('a copy follows its original from each state to each other state', async () => {
    for (const round of [0, 1]) {
      const pairs = states.flatMap((from) => states.map((to) => [from, to] as const));
      await copy(pairs.map((pair) => [alone(pair[round] as TrafficState), 'moving', `us-${pair.join('-')}`]));
      const records = await client.getInstances('moving', { datacenter: 'us' });
      expect(Object.fromEntries(records.map((record) => [record.id, stateOf(record)]))).toEqual(
        Object.fromEntries(pairs.map((pair) => [`us-${pair.join('-')}`, copied(pair[round] as TrafficState)])),
      );
    }
  });
});
