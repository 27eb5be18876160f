/** Another machine tries every route of a member, a gateway and a host agent without a token. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { clientAuthorities } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { consulRoutes } from '../../../src/server/api/consul/routes.ts';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';
import type { OpenApiDocument } from '../../../src/server/api/rest/contract/openapi.ts';
import { exampleOf } from '../../../src/server/api/rest/request-example.ts';
import { messageFor, methods } from '../../server/api/all-operations.ts';
import { type Host, Network } from '../host-agent/network.ts';
import { until } from '../host-agent/site.ts';
import type { Attempt, Outcome } from './other-machine.ts';
import { manifest, untilReady, type Way } from './ways-to-start.ts';

type Request = Omit<Attempt, 'origin'>;

const password = 'correct-horse-battery';
const ports = { member: 8500, grpc: 8502, gateway: 8700, xds: 8702, agent: 8800 };

/** The manual names these routes as needing no token. */
const isPublic = ({ path }: Request): boolean =>
  /^(\/v1)?\/(livez|readyz|openapi\.json|docs)$|^\/grpc\.(health|reflection)\./.test(path);

function restRequests(document: OpenApiDocument): Request[] {
  return Object.entries(document.paths).flatMap(([path, item]) =>
    Object.entries(item).flatMap(([method, operation]) => {
      if (!('responses' in operation)) return [];
      const example = exampleOf(document, '/v1', path, method, operation);
      return { method: example.method, path: example.path, body: JSON.stringify(example.json) };
    }),
  );
}

function consulRequests(): Request[] {
  const unused = null as never;
  const routes = consulRoutes({ nodeId: '', datacenter: 'dc1', consulIds: 'agent', service: unused, keys: unused });
  const bodies: Readonly<Record<string, object>> = {
    '/agent/service/register': { Name: 'billing', Address: '10.0.0.3', Port: 80 },
    '/agent/check/register': { Name: 'failing', TTL: '10s' },
    '/catalog/register': { Node: 'other', Address: '10.0.0.3', Service: { Service: 'billing', Port: 80 } },
    '/txn': [{ KV: { Verb: 'get', Key: 'billing' } }],
  };
  return routes.map(({ endpoint: { method, path } }) => ({
    method,
    path: `/v1${path.replace(/\*|\{\w+\}/, 'billing')}${path.includes('maintenance') ? '?enable=true' : ''}`,
    body: method === 'PUT' ? JSON.stringify(bodies[path] ?? {}) : undefined,
  }));
}

function grpcRequests(): Request[] {
  const own = methods.map(({ id, path, requestSerialize }) => ({
    path,
    message: requestSerialize(messageFor(id, { name: 'billing', id: 'billing' })),
  }));
  const type = 'type.googleapis.com/envoy.config.cluster.v3.Cluster';
  const xds = {
    path: '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources',
    // This is a DiscoveryRequest with only its field 4, `type_url`.
    message: Buffer.concat([Buffer.from([0x22, type.length]), Buffer.from(type)]),
  };
  return [...own, xds].map(({ path, message }) => ({
    method: 'gRPC',
    path,
    body: withPrefix(message).toString('base64'),
  }));
}

/** Starts a gateway and an agent on all addresses of the member's host, and returns a function for an admin's requests. */
async function startBeside(host: Host, { secretFile, address = host.address }: Way) {
  const secret = secretFile && readFileSync(join(host.directory, secretFile), 'utf8').trim();
  const url = `${secret ? 'https' : 'http'}://${address}:${ports.member}`;
  const ca = secret ? host.write('ca.pem', String(clientAuthorities([secret]))) : undefined;
  const token = secret ? adminTokenOf(secret) : undefined;
  const env = { ...(ca && { MANIFEST_CA_FILE: ca }) };
  const listeners = ['--host', '0.0.0.0', '--port', `${ports.gateway}`, '--xds-port', `${ports.xds}`];
  host.start(manifest('gateway', '--endpoints', `${address}:${ports.grpc}`, ...listeners), { env });
  const settings = host.write('agent.json', {
    client_addr: '0.0.0.0',
    advertise_addr: host.address,
    ports: { http: ports.agent, dns: -1 },
    acl_token: token,
    service: { name: 'billing', port: 5432, meta: { owner: password } },
  });
  host.start(manifest('agent', '--url', url, '--config-file', settings, '--data-dir', 'agent'), { env });
  const access = ca ? ['--cacert', ca, '-H', `Authorization: Bearer ${token}`] : [];
  const asAdmin = (path: string, ...more: string[]): Promise<string> =>
    host.run('curl', '-s', ...access, ...more, url + path);
  await until('the service of the agent', async () =>
    (await asAdmin('/v1/catalog/service/billing')).includes(password),
  );
  const isListening = async () => (await host.request('GET', `http://127.0.0.1:${ports.gateway}/livez`)).status === 200;
  await until('the gateway', isListening);
  return asAdmin;
}

async function tryEverything(way: Way) {
  const network = await Network.open();
  const [host, first, other] = [
    await network.addHost('host'),
    await network.addHost('first'),
    await network.addHost('other'),
  ];
  await way.start(host, first);
  await untilReady(host, way.address);
  const asAdmin = await startBeside(host, way);
  await asAdmin('/v1/kv/billing', '-X', 'PUT', '-d', password);
  const paths = [
    'kv/?recurse',
    'session/list',
    'catalog/services',
    'health/service/billing',
    ...(way.secretFile ? ['tokens'] : []),
  ];
  const state = () => Promise.all(paths.map((path) => asAdmin(`/v1/${path}`)));
  const before = await state();
  expect(before[0]).toContain(btoa(password));

  const overHttp = [...restRequests(JSON.parse(await asAdmin('/v1/openapi.json'))), ...consulRequests()];
  // An open member ignores a text that is none of its tokens.
  const withAnyText = { method: 'GET', path: '/v1/services/billing', headers: { authorization: 'Bearer any-text' } };
  const at = (scheme: string, port: number, requests: readonly Request[]): Attempt[] =>
    requests
      .filter((request) => !isPublic(request))
      .map((request) => ({ ...request, origin: `${scheme}://${host.address}:${port}` }));
  const attempts = [
    ...[ports.gateway, ports.agent, ports.member].flatMap((port) => at('http', port, [withAnyText, ...overHttp])),
    ...[ports.grpc, ports.xds].flatMap((port) => at('http', port, grpcRequests())),
    ...(way.secretFile ? [...at('https', ports.member, overHttp), ...at('https', ports.grpc, grpcRequests())] : []),
  ];
  const program = join(import.meta.dirname, 'other-machine.ts');
  await other.run(process.execPath, program, other.write('attempts', attempts), 'outcomes');
  const outcomes: Outcome[] = JSON.parse(readFileSync(join(other.directory, 'outcomes'), 'utf8'));
  const results = attempts.map((attempt, i) => ({ ...attempt, ...(outcomes[i] as Outcome) }));
  const succeeded = results.filter(({ method, status }) => (method === 'gRPC' ? status === 0 : status && status < 300));
  return {
    reachedPorts: new Set(
      results.flatMap(({ origin, status }) => (status === null ? [] : Number(new URL(origin).port))),
    ),
    allowed: succeeded.map(({ method, origin, path }) => `${method} ${origin}${path}`),
    leaks: results.filter(({ text }) => [password, btoa(password)].some((form) => text.includes(form))),
    before,
    after: await state(),
  };
}

export async function expectClosed(way: Way): Promise<void> {
  const { reachedPorts, allowed, leaks, before, after } = await tryEverything(way);
  const reachable = way.secretFile ? Object.values(ports) : [ports.gateway, ports.xds, ports.agent];
  expect(reachedPorts).toEqual(new Set(reachable));
  expect({ allowed, leaks, after }).toEqual({ allowed: [], leaks: [], after: before });
}

/** This also shows that the requests are valid, and that a change or a leak would be noticed. */
export async function expectOpen(way: Way): Promise<void> {
  const { allowed, leaks, before, after } = await tryEverything(way);
  expect(allowed).toEqual(
    expect.arrayContaining([
      `POST http://10.0.0.1:${ports.gateway}/v1/services`,
      `PUT http://10.0.0.1:${ports.agent}/v1/kv/billing`,
      `PUT http://10.0.0.1:${ports.agent}/v1/agent/service/register`,
    ]),
  );
  expect(leaks).not.toEqual([]);
  expect(after).not.toEqual(before);
}
