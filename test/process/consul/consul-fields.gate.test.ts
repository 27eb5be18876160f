/**
 * Typed clients refuse a response that lacks a field of Consul, or that has another type in it. These tests give Consul 1.7.3, a
 * member and a host agent the same data, and compare the fields and the types of every route that returns JSON.
 */

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { CompatOptions } from '../../../src/server/api/api-options.ts';
import { consulRoutes } from '../../../src/server/api/consul/routes.ts';
import { operations } from '../../../src/server/api/operations.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startAgentAndMember } from './agent-and-member.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

const node = { Node: 'ext', Address: '127.0.0.1' };
const bare = { ID: 'bare', Name: 'bare' };
const full = {
  ...{ ID: 'full', Name: 'full', Address: '127.0.0.1', Port: 80, Tags: ['a'], Meta: { a: 'b' } },
  Check: { CheckID: 'ttl', TTL: '5m', Status: 'passing' },
};

/** Each call is a method, a path below `/v1/`, and a body. `NODE`, `OWNER` and `SESSION` stand for values that each server chooses. */
const calls: readonly (readonly ['GET' | 'PUT' | 'DELETE', string, unknown?])[] = [
  ...[
    ...['agent/self', 'agent/members', 'agent/services', 'agent/checks', 'catalog/nodes', 'catalog/services'],
    ...['catalog/datacenters', 'health/state/any', 'status/leader', 'status/peers', 'event/list', 'query'],
    ...['operator/raft/configuration', 'operator/autopilot/health', 'query/full/execute'],
    ...['bare', 'full', 'drained', 'absent'].flatMap((name) =>
      [
        'health/service',
        'health/checks',
        'catalog/service',
        'agent/health/service/id',
        'agent/health/service/name',
      ].map((path) => `${path}/${name}`),
    ),
    ...['agent/service/bare', 'agent/service/full', 'health/service/db', 'health/checks/db', 'catalog/service/db'],
    ...['NODE', 'ext', 'absent'].flatMap((name) =>
      ['catalog/node', 'catalog/node-services', 'health/node'].map((path) => `${path}/${name}`),
    ),
    ...['kv/plain', 'kv/locked', 'kv/empty', 'kv/?recurse', 'kv/?keys', 'session/list', 'session/info/SESSION'],
    'session/node/OWNER',
  ].map((path) => ['GET', path] as const),
  ['PUT', 'session/create', { TTL: '1h' }],
  ['PUT', 'session/renew/SESSION'],
  ['PUT', 'kv/other', 'value'],
  ['DELETE', 'kv/other'],
  ['PUT', 'txn', [{ KV: { Verb: 'set', Key: 'a', Value: 'YQ==' } }]],
  ['PUT', 'txn', [{ KV: { Verb: 'get', Key: 'locked' } }]],
  ['PUT', 'txn', [{ KV: { Verb: 'check-not-exists', Key: 'plain' } }]],
  ['PUT', 'catalog/register', { Node: 'other', Address: '127.0.0.1' }],
  ['PUT', 'catalog/deregister', { Node: 'other' }],
  ['PUT', 'session/destroy/00000000-0000-0000-0000-000000000000'],
];

interface Server {
  readonly url: string;
  readonly names: Readonly<Record<string, string>>;
}

/** @param TCP the target of the external service's check */
async function fill(url: string, TCP: string): Promise<Server> {
  const put = async (path: string, body?: unknown) => {
    const response = await call(url, 'PUT', `/v1/${path}`, body);
    expect(response.status, `${path}: ${JSON.stringify(response.body)}`).toBe(200);
    return response.body;
  };
  const get = async (path: string) => (await call(url, 'GET', `/v1/${path}`)).body;
  for (const service of [bare, full, { Name: 'drained' }]) await put('agent/service/register', service);
  await put('agent/service/maintenance/drained?enable=true');
  const Check = { Name: 'db', ServiceID: 'db', Status: 'passing', Definition: { TCP, Interval: '10m' } };
  await put('catalog/register', { ...node, Service: { Service: 'db', Port: 1 }, Check });
  await waitFor(async () => (await get('health/checks/drained'))[0], { what: 'the maintenance' });
  const { ID } = await put('session/create', { TTL: '1h', ServiceChecks: [{ ID: 'ttl' }] });
  await put('session/create', { TTL: '1h' });
  await put('kv/plain', 'value');
  await put('kv/empty');
  await put(`kv/locked?acquire=${ID}`, 'value');
  const [[service], [session]] = [await get('catalog/service/full'), await get(`session/info/${ID}`)];
  return { url, names: { NODE: service.Node, SESSION: ID, OWNER: session.Node } };
}

/** These objects are maps in Go. Their keys are data, so a typed client expects none of them. */
const maps = /(^|\.)(\w*Meta|Tags|Stats|DebugConfig|\w*TaggedAddresses|Header)$/;

/** The keys of these objects are the ids or the names of services and checks. */
const keyedById = /^(agent\/(services|checks)|catalog\/services|catalog\/node\/.*\.Services)$/;

/** Consul omits these fields when they are empty, so no client can require them. */
const optional = /^agent\/.*\.TaggedAddresses$|^health\/.*\.Definition\.\w+$/;

const typeOf = (value: unknown) => (value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value);

/** Lists what Consul's value has and Manifest's lacks. Consul's `null` shows no type, so it only requires the field. */
function findGaps(real: unknown, own: unknown, place: string): string[] {
  if (own === undefined) return optional.test(place) ? [] : [`${place} is missing`];
  if (real === null) return [];
  if (typeOf(real) !== typeOf(own)) return [`${place} is ${typeOf(own)}, and not ${typeOf(real)}`];
  if (typeof real !== 'object' || maps.test(place)) return [];
  if (Array.isArray(real) || keyedById.test(place)) {
    const [expected, found] = [Object.values(real), Object.values(own as object)];
    if (expected.length > 0 && found.length === 0) return [`${place} is empty`];
    // An element must have all that at least one of Consul's elements has, because Consul omits some empty fields.
    const gapsOf = (element: unknown) =>
      expected.map((each) => findGaps(each, element, `${place}[]`)).sort((a, b) => a.length - b.length)[0] ?? [];
    return [...new Set(found.flatMap(gapsOf))];
  }
  // A client that finds a `Proxy` requires the fields of a real proxy in it.
  if ('Proxy' in (own as object) && !('Proxy' in real)) return [`${place}.Proxy is not expected`];
  return Object.entries(real).flatMap(([field, value]) =>
    findGaps(value, (own as Record<string, unknown>)[field], `${place}.${field}`),
  );
}

test('the comparison has every route of a member that returns JSON', () => {
  const served = consulRoutes({ datacenter: 'dc1', nodeId: 'node-1' } as CompatOptions)
    .map(({ endpoint }) => endpoint)
    .filter(({ operation }) => operation !== operations.describe)
    // Consul has no route for an import.
    .filter(({ operation }) => operation !== operations.importConsulServices)
    // The writes of an agent have empty responses. A route with a wildcard has a twin that only refuses an empty name.
    .filter(({ method, path }) => !(method === 'PUT' && path.startsWith('/agent/')))
    .filter(({ path }, _, all) => !all.some((other) => other.path === `${path}/*`));
  const isCalled = ({ method, path }: (typeof served)[number]) => {
    const pattern = new RegExp(`^${path.replace(/\*|\{\w+}/, '.+')}$`);
    return calls.some(([sent, target]) => sent === method && pattern.test(`/${target}`));
  };
  expect(served.length).toBeGreaterThan(30);
  expect(served.filter((route) => !isCalled(route)).map(({ method, path }) => `${method} ${path}`)).toEqual([]);
});

describe.skipIf(!consulProgram)("responses have the fields of the real Consul, with Consul's types", () => {
  let consul: RealConsul;
  let real: Server;

  beforeAll(async () => {
    consul = await startConsul();
    real = await fill(consul.url, new URL(consul.url).host);
    await call(consul.url, 'POST', '/v1/query', { Name: 'full', Service: { Service: 'full' } });
    const isHealthy = async () => (await call(consul.url, 'GET', '/v1/operator/autopilot/health')).body.Servers?.[0];
    await waitFor(isHealthy, { what: "Consul's autopilot" });
  });

  afterAll(() => consul?.stop());

  test.each(['member', 'agent'] as const)('at the %s', async (kind) => {
    const manifest = await startAgentAndMember();
    onTestFinished(manifest.stop);
    const own = await fill(manifest[kind], new URL(consul.url).host);
    const gaps: string[] = [];
    for (const [method, path, body] of calls) {
      const send = ({ url, names }: Server) =>
        call(url, method, `/v1/${path.replace(/[A-Z]+$/, (name) => names[name] ?? name)}`, body);
      const [expected, found] = await Promise.all([send(real), send(own)]);
      // Manifest stores no prepared queries, so it never lists one.
      const expectedBody = path === 'query' ? [] : expected.body;
      gaps.push(...findGaps(expectedBody, found.body, path));
    }
    expect(gaps).toEqual([]);
  });
});
