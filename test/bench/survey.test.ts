import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Command } from 'commander';
import type { FastifyInstance } from 'fastify';
import { service as healthService } from 'grpc-health-check';
import { pino } from 'pino';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { Fleet, type Shape, shapes, smallestFleet } from '../../scripts/bench/survey/fleet.ts';
import { type Result, reportOf } from '../../scripts/bench/survey/report.ts';
import { check, http, including, only, requestOf } from '../../scripts/bench/survey/row.ts';
import { tables } from '../../scripts/bench/survey/rows/all.ts';
import { readEndpoints, writeEndpoints } from '../../src/agent/services/endpoints.ts';
import { createProgram } from '../../src/cli/program.ts';
import { ManifestClient } from '../../src/client/manifest-client.ts';
import { consulRoutes } from '../../src/server/api/consul/routes.ts';
import { dnsRoutes } from '../../src/server/api/dns/over-http.ts';
import type { ServedRoute } from '../../src/server/api/http/route.ts';
import { tools } from '../../src/server/api/mcp/tools.ts';
import { createRestServer } from '../../src/server/api/rest/server.ts';
import { resourceTypes } from '../../src/server/api/xds/messages.ts';
import { schema } from '../../src/shared/grpc-messages/schema.ts';
import type { Name } from '../../src/shared/listeners/dns-names.ts';
import type { ViewMethod } from '../../src/ui/live/view.ts';
import { runPython } from '../harness/python.ts';
import { FakeRegistry } from '../server/api/fake-registry.ts';

/** The tables below are only listed, and none of their handlers runs. */
const unused = {} as never;

const keysOf = (routes: readonly ServedRoute[]): string[] =>
  routes.map(({ endpoint }) => `${endpoint.method} ${endpoint.path}`);

/** Asks Fastify, so that a new group of routes shows too. */
async function restRoutes(): Promise<string[]> {
  const routes: string[] = [];
  const listen = (message: unknown) =>
    (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ method, url }) => {
      routes.push(`${method} ${url.replace(/^\/v1\//, '/').replace(/:(\w+)/g, '{$1}')}`);
    });
  subscribe('fastify.initialization', listen);
  const [fake, logger] = [new FakeRegistry(), pino({ level: 'silent' })];
  const app = createRestServer({ registry: fake, cluster: fake, authToken: null, passTokenOn: false, logger });
  unsubscribe('fastify.initialization', listen);
  await app.ready();
  await app.close();
  const refusals = keysOf(consulRoutes(undefined));
  const own = routes.filter((route) => !/^(HEAD|OPTIONS) /.test(route) && !refusals.includes(route));
  return [...own, ...keysOf(dnsRoutes({ compat: unused } as never))];
}

function servedConsulRoutes(): string[] {
  const routes = keysOf(consulRoutes(unused).filter(({ prepare, handle }) => prepare !== handle));
  return routes.filter((route) => !routes.includes(`${route}/*`));
}

function grpcMethods(): string[] {
  const services = (schema.lookup('manifest.v1') as protobuf.Namespace).nestedArray.filter(
    (each) => each instanceof protobuf.Service,
  );
  return [
    ...services.flatMap(({ name, methods }) => Object.keys(methods).map((method) => `${name}.${method}`)),
    ...Object.keys(healthService).map((method) => `Health.${method}`),
  ];
}

/** A command without subcommands has an action of its own. */
function commandsOf({ commands }: Command): string[] {
  return commands.flatMap((command) =>
    command.commands.length > 0 ? commandsOf(command).map((name) => `${command.name()} ${name}`) : command.name(),
  );
}

/** These two tables exist only as types, so the type check keeps their copies complete. */
const dnsNames: Record<Name['kind'], 0> = { service: 0, node: 0, address: 0, zone: 0, empty: 0, unknown: 0 };
const views: Record<ViewMethod, 0> = {
  ...{ status: 0, figures: 0, catalog: 0, overview: 0, list: 0, history: 0, search: 0, getInstances: 0 },
  ...{ capabilities: 0, why: 0, locks: 0, sources: 0, watchersAtMembers: 0, dependencies: 0 },
};

const listMethods = 'import chora_manifest_client as m; print(*(n for n in dir(m.ManifestClient) if n[0] != "_"))';

const requests: Record<keyof typeof tables, () => string[] | Promise<string[]>> = {
  rest: restRoutes,
  consul: servedConsulRoutes,
  dns: () => Object.keys(dnsNames),
  grpc: grpcMethods,
  xds: () => Object.keys(resourceTypes),
  mcp: () => tools.map(({ definition }) => definition.name),
  ui: () => Object.keys(views),
  typescript: () => Object.getOwnPropertyNames(ManifestClient.prototype).filter((name) => name !== 'constructor'),
  python: async () =>
    (await runPython(['-c', listMethods], { PYTHONPATH: 'clients/python/src' }))
      .replaceAll('_async', '')
      .trim()
      .split(' '),
  agent: () =>
    [...readEndpoints(unused, unused), ...writeEndpoints(unused)].map(
      ({ method, path, rest }) => `${method} /agent/${path}${rest ? '/*' : ''}`,
    ),
  command: async () => commandsOf(await createProgram({ env: {} } as never)),
};

const fleets = Object.keys(shapes).map((shape) => new Fleet(shape as Shape, smallestFleet));
const [fleet] = fleets as [Fleet];

test.each(Object.keys(tables) as (keyof typeof tables)[])(
  'each request of "%s" has a row or a reason in scripts/bench/survey/rows',
  async (api) => {
    const all = await requests[api]();
    expect(all).not.toEqual([]);
    for (const each of fleets) {
      const covered = Object.keys(tables[api](each)).map(requestOf);
      expect(all.filter((request) => !covered.includes(request))).toEqual([]);
    }
  },
);

test('a response is wrong if it lacks a seeded instance, or has another one', () => {
  const [first, second] = fleet.all.slice(0, 2).map((instance) => [instance]) as [[never], [never]];
  const both = '["instance-000000","instance-000001"]';
  expect(() => check(http('GET /', only('id', first)), both)).toThrow('has instance-000001');
  expect(() => check(http('GET /', including('id', second)), '["instance-000000"]')).toThrow('lacks instance-000001');
  expect(() => check(http('GET /', including('id', first)), both)).not.toThrow();
});

test('the report puts the worst row first, and lets only a list grow with its length', () => {
  const row = (name: string, kind: Result['kind'], ms: number, length: number, consulMs: number): Result => ({
    ...{ name, kind, small: { ms: 1, length: 100 } },
    ...{ large: { ms, length }, consul: { ms: consulMs, length } },
  });
  const good = [row('list', 'read', 9, 1_000, 90), row('write', 'write', 1, 100, 0.4)];
  const { text, isMet } = reportOf(
    [...good, row('slow', 'read', 1, 100, 0.4), row('scan', 'read', 9, 100, 90)],
    [2_000, 20_000],
  );
  expect(
    text
      .split('\n')
      .slice(1, 5)
      .map((line) => line.match(/^\w+|GROWS|SLOW/g)),
  ).toEqual([['scan', 'GROWS'], ['slow', 'SLOW'], ['list'], ['write']]);
  expect(text).toContain('The shared rows cost 0.50 of');
  expect(isMet).toBe(false);
  expect(reportOf([...good, row('fast', 'read', 1, 100, 10)], [2_000, 20_000]).isMet).toBe(true);
});
