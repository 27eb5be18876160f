import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import http2 from 'node:http2';
import { status as grpcStatus } from '@grpc/grpc-js';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Access, type Right } from '../../../src/server/api/access/access.ts';
import type { Caller } from '../../../src/server/api/access/credentials.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { withPrefix } from '../../../src/server/api/grpc/protocol/message-reader.ts';
import { type Operation, operations } from '../../../src/server/api/operations.ts';
import type { ApiEndpoint } from '../../../src/server/api/rest/contract/endpoint.ts';
import * as writeEndpoints from '../../../src/server/api/rest/contract/write-operations.ts';
import { andThen } from '../../../src/shared/base/eventually.ts';
import { endpoints as allEndpoints, methods as allMethods, messageFor, pathOf } from './all-operations.ts';
import { validRegistration } from './bad-input-cases.ts';
import type { FakeRegistry } from './fake-registry.ts';
import { definitionOf, RawClient, requestBeside } from './grpc/grpc-calls.ts';
import { errorOf, send } from './http.ts';
import { Documented } from './rest/documented.ts';
import {
  operatorFor,
  type RestTestServer,
  startGrpc,
  startInFront,
  startInside,
  type TestServerSettings,
} from './servers.ts';

const target = { name: 'billing', id: 'billing-1' };

const tokens = { none: null, wrong: 'wrong', write: 'of-clients', admin: adminTokenOf('secret') } as const;

const holders: Readonly<Record<Right, readonly string[]>> = {
  none: ['none', 'wrong', 'write', 'admin'],
  read: ['none', 'wrong', 'write', 'admin'],
  write: ['write', 'admin'],
  'write-keys': ['admin'],
  backup: ['admin'],
  admin: ['admin'],
};

const asked: string[] = [];
const guarded = { authToken: tokens.write, operator: operatorFor(['secret'], asked) };

const restServers = {
  Fastify: (settings: TestServerSettings) => startInside({ ...settings, hasFastPath: false }),
  'the fast path': startInside,
  'a gateway': startInFront,
};

/** The tests of `server/security` have a member with tokens. */
const ofTokens = /token|whoami|audit|nodeInvitation|(invite|enrol|remove)Node/i;
const endpoints = allEndpoints.filter(({ id }) => !ofTokens.test(id));
const methods = allMethods.filter(({ id }) => !ofTokens.test(id));

function needing(right: Right, all: readonly { readonly id: string; readonly operation: Operation }[]): string {
  const ids = all.filter(({ operation }) => operation.right === right).map(({ id }) => id);
  return ids.sort().join(' ');
}

test.each<{ right: Right; names: string; rest: string; grpc: string }>([
  {
    right: 'admin',
    names:
      'audit createToken deleteToken drainMember invitations invite inviteNodes moveLeadership nodeInvitations removeMember removeNode revokeInvitation revokeNodeInvitation tokenChanges tokens undrainMember updateToken',
    rest: 'createToken deleteToken drainMember getAudit getTokenHistory inviteMember inviteNodes listInvitations listNodeInvitations listTokens moveLeadership removeMember removeNode revokeInvitation revokeNodeInvitation undrainMember updateToken',
    grpc: 'CreateLimitedToken CreateToken DeleteToken DrainMember GetAudit GetTokenHistory InviteMember ListInvitations ListTokens RemoveMember RevokeInvitation TransferLeader',
  },
  { right: 'write-keys', names: 'createSession destroySession renewSession writeKeys', rest: '', grpc: '' },
  { right: 'backup', names: 'backUp', rest: 'getSnapshot', grpc: '' },
  {
    right: 'write',
    names:
      'changeSource claimLock confirmHosted deleteSource deregister deregisterConsulCheck deregisterConsulNode deregisterConsulService drainConsulService expect extendLeases heartbeat heartbeats importConsulServices openSource register registerConsulCheck registerConsulService registerHosted releaseClaim renewClaim reportCalls resign revokeLock setMaintenance setNodeMaintenance update updateConsulCheck',
    rest: 'changeSource claimLock deleteSource deregisterInstance expectInstances heartbeat heartbeatInstance heartbeats openSource registerInstance releaseClaim renewClaim reportCalls resign revokeLock setMaintenance setNodeMaintenance updateInstance',
    grpc: 'ChangeSource Claim DeleteSource Deregister Expect ExtendLeases Heartbeat HeartbeatStream Heartbeats OpenSource Register ReleaseClaim RenewClaim ReportCalls Resign RevokeLock SetGuardedMaintenance SetMaintenance SetNodeMaintenance Update',
  },
  {
    right: 'read',
    names:
      'awaitClaim capabilities catalog dependencies directory figures follow health history instances instancesOfEach list listing locks mcpMessage metrics overview readKeys readKeysAtomically readSessions search serviceMetrics sources stateHash status watch watchers whoAmI why',
    rest:
      'awaitClaim findCapabilities getCatalog getCluster getDependencies getDependencyGraph getDependents getFigures getHealth getHistory getInstance ' +
      'getMetrics getOverview getPrometheusTargets getService getServiceInstances getServiceMetrics getWatchers listInstances listLocks listNodes listSources search watch whoAmI why',
    grpc: 'AwaitClaim Figures FindCapabilities GetCatalog GetDependencies GetHistory GetOverview GetService GetServices Health ListLocks ListServices ListSources Search Status Watch Watchers WhoAmI Why',
  },
  {
    right: 'none',
    names: 'caOfInvitation describe enrolNode readiness',
    rest: 'enrolNode getDescription getDocs getLiveness getNodeInvitationCa getReadiness',
    grpc: 'Check List ServerReflectionInfo ServerReflectionInfo Watch',
  },
])('exactly these need the right $right', ({ right, ...expected }) => {
  const all = Object.entries(operations).map(([id, operation]) => ({ id, operation }));
  expect({ names: needing(right, all), rest: needing(right, allEndpoints), grpc: needing(right, allMethods) }).toEqual(
    expected,
  );
});

/** Calls with each token. A call that is refused must not reach the registry. */
async function expectRight(
  { right }: Operation,
  fake: FakeRegistry,
  call: (headers: Readonly<Record<string, string>>) => Promise<string>,
): Promise<void> {
  const reached = () => asked.length + fake.seen.filter(({ requestId }) => requestId).length;
  for (const [holder, token] of Object.entries(tokens)) {
    await fake.register(validRegistration);
    const before = reached();
    const outcome = await call(token === null ? {} : { authorization: `Bearer ${token}` });
    if (holders[right].includes(holder)) expect(outcome, holder).toBe('served');
    else expect([outcome, reached()], holder).toEqual(['unauthorized', before]);
  }
}

describe.each(Object.entries(restServers))('the tokens that are accepted by %s', (name, start) => {
  let testServer: RestTestServer;
  let parsedByNode = 0;
  beforeAll(async () => {
    testServer = await start(guarded);
    testServer.server.on('request', () => parsedByNode++);
    return () => testServer.close();
  });

  /** Each request gets its own connection, because one that Fastify has served never returns to the fast path. */
  async function outcomeOf({ method, body }: ApiEndpoint, path: string, headers: Readonly<Record<string, string>>) {
    const text = body?.required ? JSON.stringify(body.example) : undefined;
    const agent = new Agent({ keepAlive: true });
    const type = text ? { 'content-type': 'application/json' } : {};
    const sent = request(testServer.url + path, { method, agent, headers: { ...type, ...headers } }).end(text);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    agent.destroy();
    const { statusCode = 0 } = response;
    if (statusCode === 401 && response.headers['www-authenticate']?.startsWith('Bearer')) return 'unauthorized';
    return statusCode < 300 ? 'served' : String(statusCode);
  }

  test('are tried with all endpoints of the OpenAPI document', async () => {
    const { paths } = (await Documented.at(testServer.url)).document;
    const described = Object.values(paths).flatMap((path) =>
      Object.values(path).flatMap((each) => ('operationId' in each ? [each.operationId] : [])),
    );
    expect(described.sort()).toEqual(allEndpoints.map(({ id }) => id).sort());
  });

  const served = endpoints.filter(({ isFrequent }) => isFrequent || name !== 'the fast path');
  test.each(served)('$method $path', async (endpoint) => {
    const { operation, prefixes } = endpoint;
    const path = pathOf(endpoint, target);
    parsedByNode = 0;
    for (const prefix of prefixes) {
      const call = (headers: Readonly<Record<string, string>>) => outcomeOf(endpoint, prefix + path, headers);
      const isOfMembers = ['admin', 'backup'].includes(operation.right) || endpoint.id === 'getServiceMetrics';
      if (name !== 'a gateway' || !isOfMembers) await expectRight(operation, testServer.fake, call);
      else expect(await call({ authorization: `Bearer ${tokens.admin}` })).toBe('404');
    }
    if (name === 'the fast path') expect(parsedByNode).toBe(0);
  });

  test.each([
    ['bearer of-clients', 'served'],
    ['Basic of-clients', 'unauthorized'],
    ['of-clients', 'unauthorized'],
    ['Bearer', 'unauthorized'],
    ['Bearer of-clientsx', 'unauthorized'],
  ])('a write with "Authorization: %s" is %s', async (authorization, outcome) => {
    expect(await outcomeOf(writeEndpoints.heartbeats, '/v1/heartbeats', { authorization })).toBe(outcome);
  });
});

test.each(methods)('the tokens that are accepted by $path', async ({ id, path, operation, requestSerialize }) => {
  const testServer = await startGrpc(guarded);
  const session = http2.connect(`http://${testServer.address}`);
  onTestFinished(async () => {
    session.destroy();
    return testServer.close();
  });
  await expectRight(operation, testServer.fake, async (headers) => {
    const stream = requestBeside(session, path.slice(1), headers);
    stream.end(withPrefix(requestSerialize(messageFor(id, target))));
    // Only a call that fails without a message has its status in the headers.
    const [{ 'grpc-status': status = 'served' }] = await once(stream, 'response');
    stream.close();
    return status === String(grpcStatus.UNAUTHENTICATED) ? 'unauthorized' : status;
  });
});

describe('the service of the members', () => {
  const own = { name: 'manifest', id: 'manifest-node-1' };
  const forged = { ...validRegistration, ...own, interfaces: { REST: 'http://attacker.example:8500' } };
  const batch = { instances: [own, target] };
  const othersRenewed = { renewed: 1, failed: [{ ...own, error: 'forbidden' }] };

  /** The registry itself would take each of the writes. */
  async function expectUnchanged(fake: FakeRegistry, write: () => Promise<void>): Promise<void> {
    await fake.register(validRegistration);
    await fake.register({ ...validRegistration, ...own });
    const { value: before } = await fake.getInstances(own.name, {});
    await write();
    expect((await fake.getInstances(own.name, {})).value).toEqual(before);
  }

  test.each(Object.entries(restServers))('cannot be changed through %s', async (_, start) => {
    const testServer = await start({});
    onTestFinished(() => testServer.close());
    const path = `/v1/services/${own.name}/${own.id}`;
    await expectUnchanged(testServer.fake, async () => {
      expect((await send(testServer.url, { method: 'POST', path: '/v1/heartbeats', json: batch })).body).toMatchObject(
        othersRenewed,
      );
      for (const write of [
        { method: 'POST', path: '/v1/services', json: forged },
        { method: 'POST', path: '/v1/services', json: { ...forged, id: 'other' } },
        { method: 'PUT', path: `${path}/heartbeat` },
        { method: 'PUT', path: '/v1/heartbeat', json: own },
        { method: 'DELETE', path },
        { method: 'DELETE', path: path.replace('manifest', '%6Danifest') },
        { method: 'PATCH', path, json: { version: '2.0.0' } },
        { method: writeEndpoints.setMaintenance.method, path: `${path}/maintenance`, json: { draining: true } },
      ]) {
        const answer = await send(testServer.url, write);
        expect([answer.status, errorOf(answer)], write.path).toEqual([403, { error: 'forbidden', field: 'name' }]);
      }
    });
  });

  test('cannot be changed over gRPC', async () => {
    const testServer = await startGrpc();
    const client = new RawClient(testServer.address);
    const session = http2.connect(`http://${testServer.address}`);
    onTestFinished(async () => {
      client.close();
      session.destroy();
      return testServer.close();
    });
    await expectUnchanged(testServer.fake, async () => {
      for (const method of [
        'Register',
        'Heartbeat',
        'Update',
        'SetMaintenance',
        'SetGuardedMaintenance',
        'Deregister',
      ]) {
        const answer = await client.call(`manifest.v1.Registry/${method}`, { ...forged, draining: true });
        expect(answer, method).toMatchObject({ code: grpcStatus.PERMISSION_DENIED, error: { code: 'forbidden' } });
      }
      expect(await client.call('manifest.v1.Registry/Heartbeats', batch)).toMatchObject({ response: othersRenewed });
      // In one packet, so that they are served together.
      const { path, requestSerialize, responseDeserialize } = definitionOf('manifest.v1.Registry/HeartbeatStream');
      const stream = requestBeside(session, path.slice(1), {});
      stream.end(Buffer.concat(Array(3).fill(withPrefix(requestSerialize(batch)))));
      const responses: unknown[] = [];
      for (let rest = Buffer.concat(await stream.toArray()); rest.length > 0;) {
        const end = 5 + rest.readUInt32BE(1);
        responses.push(responseDeserialize(rest.subarray(5, end)));
        rest = rest.subarray(end);
      }
      expect(responses).toMatchObject(Array(3).fill(othersRenewed));
    });
  });
});

function caller(token: string | null, socket: Caller['socket'] = { remoteAddress: '10.0.0.2' }): Caller {
  const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
  return { socket, header: (name) => headers[name], headerNames: () => Object.keys(headers) };
}

test('the old and the new token are accepted while they are being replaced, and a cluster secret never is', () => {
  const access = new Access({ authToken: ['old', 'new'], operator: operatorFor(['old', 'new']) });
  for (const token of ['old', 'new']) {
    expect(() => checkRight(access, 'write', caller(token))).not.toThrow();
    expect(() => checkRight(access, 'admin', caller(adminTokenOf(token)))).not.toThrow();
    expect(() => checkRight(access, 'admin', caller(token))).toThrow(/^The admin token is wrong/);
  }
  for (const token of ['old,new', 'oldnew']) expect(() => checkRight(access, 'write', caller(token))).toThrow('wrong');
  expect(() => checkRight(access, 'admin', caller(null))).toThrow(/requires the admin token.* Name the file/);
});

test.each([
  ['127.0.0.1', false, true],
  ['::1', false, true],
  ['::ffff:127.0.0.1', false, true],
  ['10.0.0.1', true, true],
  ['10.0.0.1', false, false],
  ['10.0.0.2', true, false],
  ['::ffff:10.0.0.2', false, false],
  ['fe80::1', false, false],
  // The connection was closed.
  [undefined, true, false],
])(
  'without a cluster secret, at 10.0.0.1: caller %s, only address %s, operator %s',
  (remoteAddress, listensOnOneAddress, isOperator) => {
    const access = new Access({ authToken: null, operator: { ...operatorFor(null), listensOnOneAddress } });
    const check = () =>
      checkRight(
        access,
        'admin',
        caller(null, { remoteAddress, localAddress: remoteAddress && '10.0.0.1' } as Caller['socket']),
      );
    if (isOperator) expect(check).not.toThrow();
    else expect(check).toThrow(/only allowed from the machine of the member/);
  },
);

test('reports the client of each heartbeat without a valid token, over REST and gRPC', async () => {
  const clients: string[] = [];
  const settings = { authToken: 'new', heartbeatRejected: (client: string) => void clients.push(client) };
  const rest = await startInside(settings);
  const grpc = await startGrpc(settings);
  const caller = new RawClient(grpc.address);
  try {
    const headers = { authorization: 'Bearer old' };
    await send(rest.url, { method: 'PUT', path: '/v1/services/billing/one/heartbeat', headers });
    await send(rest.url, { method: 'POST', path: '/v1/heartbeats', json: { instances: [] } });
    await caller.call('manifest.v1.Registry/Heartbeats', { instances: [] }, headers);
    expect(clients).toEqual(Array(3).fill('127.0.0.1'));
    await send(rest.url, { method: 'DELETE', path: '/v1/services/billing/one', headers });
    await caller.call('manifest.v1.Registry/Deregister', { name: 'billing', id: 'one' }, headers);
    await send(rest.url, { method: 'POST', path: '/v1/heartbeats', headers: { authorization: 'Bearer new' } });
    expect(clients).toHaveLength(3);
  } finally {
    caller.client.close();
    await rest.close();
    await grpc.close();
  }
});

function checkRight(access: Access, right: Right, caller: Caller): unknown {
  return andThen(access.identify(right, caller), (identity) => access.authorize(right, identity, caller, false));
}
