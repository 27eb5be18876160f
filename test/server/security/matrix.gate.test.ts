import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { status as grpcStatus } from '@grpc/grpc-js';
import { pino } from 'pino';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import type { Right } from '../../../src/server/api/access/access.ts';
import { consulRoutes } from '../../../src/server/api/consul/routes.ts';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';
import { mcpRoute } from '../../../src/server/api/mcp/route.ts';
import { operations } from '../../../src/server/api/operations.ts';
import type { ApiEndpoint } from '../../../src/server/api/rest/contract/endpoint.ts';
import { serveGateway } from '../../../src/server/serve-gateway.ts';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { agentService } from '../../../src/shared/replicated/nodes/nodes.ts';
import { clusterSecret, freePorts } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { claimId, endpoints, messageFor, methods, pathOf } from '../api/all-operations.ts';
import { requestBeside } from '../api/grpc/grpc-calls.ts';
import { nodeWithToken, RawXdsStream } from '../api/xds/xds-client.ts';
import { adminToken, ca, instanceOf, open, type Secured, startSecured, temporaryDirectory } from './secured.ts';

const target = { name: 'billing', id: 'billing-1' };
const metadata = { environment: 'production' };
const instance = { ...instanceOf(target.name), metadata };
const claim = { name: target.name, claim_id: claimId };

type Outcome = 'allowed' | 'unauthorized' | 'forbidden';
const withoutToken = { none: 'unauthorized', expired: 'unauthorized', revoked: 'unauthorized' } as const;
const admins = { admin: 'allowed', 'of the cluster secret': 'allowed' } as const;
const writers = { own: 'allowed', 'of this environment': 'allowed' } as const;
const readers = {
  read: 'allowed',
  foreign: 'allowed',
  'of another environment': 'allowed',
  'for backups': 'allowed',
} as const;
const ofReads = { ...withoutToken, ...readers, ...writers, ...admins } as const;
type Holder = keyof typeof ofReads;

const forbidden = (holders: object) => Object.fromEntries(Object.keys(holders).map((holder) => [holder, 'forbidden']));
const ofAdmins = { ...ofReads, ...forbidden(readers), ...forbidden(writers) };

const expected: Record<Right, Record<Holder, Outcome>> = {
  none: { ...ofReads, none: 'allowed', expired: 'allowed', revoked: 'allowed' },
  read: ofReads,
  write: { ...ofReads, ...forbidden(readers) },
  'write-keys': ofAdmins,
  backup: { ...ofAdmins, 'for backups': 'allowed' },
  admin: ofAdmins,
};

let member: Secured;
let tokens: Record<Holder, string | null>;
let gateway: string;

beforeAll(async () => {
  member = await startSecured();
  const all = { admin: true };
  tokens = {
    none: null,
    expired: await member.create('expired', { ...all, valid_seconds: 1 }),
    revoked: await member.create('revoked', all),
    read: await member.create('reader'),
    foreign: await member.create('foreign', { write: ['billing-*', 'orders'], sources: ['billing-*'] }),
    own: await member.create('own', { write: ['orders', 'bill*', agentService], sources: ['bill*'] }),
    'of this environment': await member.create('production', {
      write: ['billing', agentService],
      environments: ['production'],
      sources: ['billing'],
    }),
    'of another environment': await member.create('staging', { write: ['*'], environments: ['staging'] }),
    'for backups': await member.create('backups', { backup: true }),
    admin: await member.create('operator', all),
    'of the cluster secret': adminToken,
  };
  await member.remove('revoked');
  const isExpired = async () => (await member.ask(tokens.expired, 'GET', '/v1/whoami')).status === 401 || undefined;
  await waitFor(isExpired, { what: 'the expiry' });

  const directory = temporaryDirectory();
  const [tlsCert, tlsKey] = [join(directory.path, 'cert'), join(directory.path, 'key')];
  const { cert, key } = issueClientPortCertificate(clusterSecret, ['127.0.0.1']);
  writeFileSync(tlsCert, cert);
  writeFileSync(tlsKey, key);
  const [port = 0] = await freePorts(1);
  const options = { endpoints: [member.grpc], host: '127.0.0.1', port, allowedHosts: [], ca, tlsCert, tlsKey };
  const running = await serveGateway(options, pino({ level: 'silent' }));
  gateway = `https://127.0.0.1:${port}`;
  return async () => {
    await running.stop();
    await member.stop();
    directory.remove();
  };
});

// The test of `removeNode` removes the node if it has become silent.
beforeEach(async () => {
  // The drain of an unknown node gets 404 before any right is checked.
  const node = { name: target.id, address: '10.0.0.7', meta: metadata, version: '1.0.0' };
  const hosted = await member.ask(adminToken, 'PUT', hostedPath, {
    node,
    service: null,
    checks: [],
    maintenance: null,
  });
  expect(hosted.status).toBe(200);
});

/** Calls with each token. The tokens that must be refused go first, while the instance exists, and must not change it. */
async function outcomesOf(
  right: Right,
  call: (token: string | null) => Promise<Outcome>,
): Promise<Record<string, Outcome>> {
  const { registry, locks } = member.member;
  const callWith = (isAllowed: boolean) =>
    Promise.all(
      Object.entries(tokens)
        .filter(([holder]) => (expected[right][holder as Holder] === 'allowed') === isAllowed)
        .map(async ([holder, token]) => [holder, await call(token)]),
    );
  await registry.register(instance);
  await locks.release(claim);
  await locks.claim({ ...claim, ...metadata, ttl: 600 });
  const { value: locksBefore } = await locks.list({});
  const { value: before } = await registry.getInstances(target.name, {});
  const refused = await callWith(false);
  expect((await registry.getInstances(target.name, {})).value).toEqual(before);
  expect((await locks.list({})).value).toEqual(locksBefore);
  return Object.fromEntries([...refused, ...(await callWith(true))]);
}

const ofConsul = consulRoutes({
  nodeId: '',
  datacenter: 'dc1',
  consulIds: 'agent',
  service: null as never,
  keys: null as never,
})
  .map(({ endpoint }) => endpoint)
  .filter(({ operation }) => operation.right !== 'none');

test.each(ofConsul)("Consul's $method $path needs a token", async ({ method, path }) => {
  const { status, body } = await member.ask(null, method, `/v1${path.replace(/\*|\{name\}/, 'billing')}`);
  // Only host agents call these routes, so their errors have Manifest's own form.
  if (`/v1${path}`.startsWith(hostedPath)) expect([status, body.error]).toEqual([401, 'unauthorized']);
  else expect([status, body]).toEqual([403, expect.stringMatching(/^Permission denied/)]);
});

test("REST, gRPC, MCP and Consul's API together have every operation", () => {
  const served = new Set([...endpoints, ...methods, ...ofConsul, mcpRoute.endpoint].map(({ operation }) => operation));
  // `stateHash` is a parameter of the status. The first request of an xDS stream runs `follow`, which is tested below.
  expect(Object.entries(operations).flatMap(([name, each]) => (served.has(each) ? [] : name))).toEqual([
    'stateHash',
    'follow',
  ]);
});

const onlyMembers = ({ operation }: ApiEndpoint) =>
  operation.right === 'admin' || operation.right === 'backup' || operation === operations.serviceMetrics;

test('a gateway gives nobody the metrics of services', async () => {
  for (const token of [null, adminToken]) {
    const response = await open(`${gateway}/v1/metrics/services`, token, 'GET');
    expect([response.statusCode, await text(response)]).toEqual([404, expect.not.stringContaining('manifest_')]);
  }
});

test('a gateway reports the same identity as a member for every token', async () => {
  const identityAt = async (url: string, token: string | null) => {
    const response = await open(`${url}/v1/whoami`, token, 'GET');
    const { request_id: _id, ...body } = JSON.parse(await text(response));
    return [response.statusCode, body];
  };
  for (const [name, token] of Object.entries(tokens)) {
    expect(await identityAt(gateway, token), name).toEqual(await identityAt(member.url, token));
  }
});

describe.each([
  // The fast path serves no connection that is about to be closed.
  { name: 'Fastify', served: endpoints, urlOf: () => member.url, headers: { connection: 'close' } },
  { name: 'the fast path', served: endpoints.filter(({ isFrequent }) => isFrequent), urlOf: () => member.url },
  { name: 'a gateway', served: endpoints.filter((each) => !onlyMembers(each)), urlOf: () => gateway },
])('$name', ({ served, urlOf, headers }) => {
  test.each(served)('$method $path', async (endpoint) => {
    const { id, method, body, prefixes, operation } = endpoint;
    const ofInstance = {
      registerInstance: instance,
      heartbeat: target,
      heartbeats: { instances: [target] },
      claimLock: metadata,
      revokeLock: metadata,
      reportCalls: { caller: { ...target, ...metadata }, instances: [] },
    };
    const sent = ofInstance[id as keyof typeof ofInstance] ?? (body?.required ? body.example : undefined);
    const outcomes = await outcomesOf(operation.right, async (token) => {
      const response = await open(urlOf() + prefixes[0] + pathOf(endpoint, target), token, method, sent, headers);
      const inBatch = id === 'heartbeats' && (await text(response)).includes('"forbidden"');
      response.destroy();
      expect(response.statusCode).toBeLessThan(500);
      return response.statusCode === 401
        ? 'unauthorized'
        : response.statusCode === 403 || inBatch
          ? 'forbidden'
          : 'allowed';
    });
    expect(outcomes).toEqual(expected[operation.right]);
  });
});

test.each(methods)('gRPC $path', async ({ id, path, operation, requestSerialize }) => {
  // All tokens share the connection, as behind a proxy.
  const session = http2.connect(`https://${member.grpc}`, { ca });
  const outcomes = await outcomesOf(operation.right, async (token) => {
    const stream = requestBeside(session, path.slice(1), token === null ? {} : { authorization: `Bearer ${token}` });
    stream.end(
      withPrefix(
        requestSerialize({
          ...messageFor(id, target),
          ...metadata,
          caller: { ...target, ...metadata },
          ...(id === 'Register' && instance),
        }),
      ),
    );
    const status = Number((await once(stream, 'response'))[0]['grpc-status']);
    const inBatch = operation === operations.heartbeats && (await text(stream)).includes('forbidden');
    stream.close();
    if (status === grpcStatus.UNAUTHENTICATED) return 'unauthorized';
    return status === grpcStatus.PERMISSION_DENIED || inBatch ? 'forbidden' : 'allowed';
  }).finally(() => session.destroy());
  // The member skips the leases of other environments without an error, as test/server/api/access/environments.gate.test.ts shows.
  const skipped = operation === operations.extendLeases && { 'of another environment': 'allowed' };
  expect(outcomes).toEqual({ ...expected[operation.right], ...skipped });
});

test.each(['header', 'node'])('xDS with the token in the %s', async (place) => {
  const session = http2.connect(`https://${member.grpc}`, { ca });
  const outcomes = await outcomesOf(operations.follow.right, async (token) => {
    const node = token !== null && place === 'node' ? nodeWithToken(token) : {};
    const headers = token !== null && place === 'header' ? { authorization: `Bearer ${token}` } : {};
    const xds = new RawXdsStream(session, node, headers).ask('assignment', [target.name]);
    xds.stream.end();
    const { code, responses } = await xds.end();
    return responses > 0 ? 'allowed' : code === grpcStatus.UNAUTHENTICATED ? 'unauthorized' : 'forbidden';
  }).finally(() => session.destroy());
  expect(outcomes).toEqual(ofReads);
});

test('a gateway ends the watch of a deleted token', async () => {
  const watch = await open(`${gateway}/v1/watch`, await member.create('behind-a-gateway'));
  await member.remove('behind-a-gateway');
  expect(await text(watch)).toContain('"error":"unauthorized","message":"The token was deleted');
});

test('the metrics of a gateway count the instances', async () => {
  expect(await text(await open(`${gateway}/v1/metrics`, adminToken))).toContain(
    'manifest_services_total{status="up"} ',
  );
});
