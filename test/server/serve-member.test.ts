import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ManifestClient } from '../../src/client/grpc/index.ts';
import { createLogger } from '../../src/config/logger.ts';
import { readOptions } from '../../src/config/options.ts';
import { differingOptions } from '../../src/node/context/shared-options.ts';
import { type RunningGateway, serveGateway } from '../../src/server/serve-gateway.ts';
import { type RunningMember, serveMember, settingsOf } from '../../src/server/serve-member.ts';
import { validRegistration } from '../api/bad-input-cases.ts';
import { errorOf, type HttpRequest, send } from '../api/http.ts';
import { freePorts } from '../process/cluster.ts';
import { waitFor } from '../process/wait-for.ts';

const host = '127.0.0.1';
const logger = createLogger('silent');
const own = { name: 'manifest', id: 'manifest-node-1' };
const path = `/v1/services/${own.name}/${own.id}`;

let member: RunningMember;
let gateway: RunningGateway;
let client: ManifestClient;
let urls: Record<'member' | 'gateway', string>;

beforeAll(async () => {
  const [rest, grpc, peer, port = 0] = await freePorts(4);
  const flags = { 'rest-port': `${rest}`, 'grpc-port': `${grpc}`, 'peer-port': `${peer}`, storage: 'memory' };
  member = await serveMember(readOptions({ flags, environment: {} }), logger);
  const endpoints = [`${host}:${grpc}`];
  gateway = await serveGateway({ endpoints, host, port, allowedHosts: [] }, logger);
  client = new ManifestClient(endpoints);
  urls = { member: `http://${host}:${rest}`, gateway: `http://${host}:${port}` };
  const listed = async () => ((await send(urls.member, { path })).status === 200 ? true : undefined);
  await waitFor(listed, { timeoutMs: 60_000, what: 'the record of the member' });
}, 70_000);
afterAll(async () => {
  client.close();
  await gateway.stop();
  await member.stop();
});

describe("the members' own service", () => {
  const forged = { ...validRegistration, ...own, interfaces: { REST: 'http://attacker.example:8500' } };
  const writes: readonly [string, HttpRequest][] = [
    ['registers', { method: 'POST', path: '/v1/services', json: forged }],
    ['registers another instance', { method: 'POST', path: '/v1/services', json: { ...forged, id: 'other' } }],
    ['renews', { method: 'PUT', path: `${path}/heartbeat` }],
    ['deregisters', { method: 'DELETE', path }],
  ];

  test.each(['member', 'gateway'] as const)(
    'rejects a client that writes to it through the REST API of a %s',
    async (at) => {
      const before = await client.getInstances(own.name);
      for (const [what, request] of writes) {
        const answer = await send(urls[at], request);
        expect([what, answer.status, errorOf(answer)]).toEqual([what, 403, { error: 'forbidden', field: 'name' }]);
      }
      expect(await client.getInstances(own.name)).toMatchObject([
        { ...own, interfaces: before[0]?.interfaces, revision: before[0]?.revision },
      ]);
    },
  );

  test('rejects a client that writes to it over gRPC', async () => {
    const forbidden = { code: 'forbidden' };
    await expect(client.register(forged)).rejects.toMatchObject(forbidden);
    await expect(client.heartbeat(own)).rejects.toMatchObject(forbidden);
    await expect(client.deregister(own)).rejects.toMatchObject(forbidden);
  });

  test('rejects a heartbeat for it in a batch without harm to the others', async () => {
    const { name, id } = await client.register(validRegistration);
    expect(await client.calls.heartbeats([own, { name, id }])).toMatchObject({
      renewed: 1,
      failed: [{ ...own, error: 'forbidden' }],
    });
  });
});

test('a new member waits for others that know it, but not on loopback or without a cluster secret', () => {
  const listenMs = (flags: Record<string, string>, secret = true) =>
    settingsOf(readOptions({ flags, environment: secret ? { MANIFEST_CLUSTER_SECRET: 'a'.repeat(64) } : {} })).listenMs;
  expect(listenMs({ 'peer-host': '0.0.0.0' })).toBe(3_000);
  expect(listenMs({ 'peer-host': '127.0.0.1' })).toBe(0);
  expect(listenMs({ 'peer-host': '0.0.0.0' }, false)).toBe(0);
});

test('a member that began alone tells later members an address at which they reach it', () => {
  const addressWith = (flags: Record<string, string>) => {
    const { peerAddress, peers } = settingsOf(readOptions({ flags, environment: {} }));
    // The log gets this one when another member joins.
    expect(peers?.get('node-1')).toBe(peerAddress);
    return peerAddress;
  };
  expect(addressWith({ 'peer-host': '10.0.0.1' })).toBe('10.0.0.1:8503');
  expect(addressWith({ host: '0.0.0.0', 'rest-address': 'http://one.example.com:8500' })).toBe('one.example.com:8503');
  expect(addressWith({})).toBe('127.0.0.1:8503');
});

test('members find out that one of them missed a step in replacing the cluster secret', () => {
  const options = readOptions({ flags: {}, environment: {} });
  const digests = (...clusterSecrets: string[]) => settingsOf({ ...options, clusterSecrets }).optionDigests ?? [];
  expect(differingOptions(digests('new'), digests('new', 'old'))).toEqual(['cluster-secret']);
  expect(differingOptions(digests('new', 'old'), digests('old', 'new'))).toEqual(['cluster-secret']);
  expect(differingOptions(digests('new', 'old'), digests('new', 'old'))).toEqual([]);
});

test('members find out which of their options differ', () => {
  const digests = (flags: Record<string, string>) => settingsOf(readOptions({ flags, environment: {} })).optionDigests;
  const differing = (flags: Record<string, string>) => differingOptions(digests({}) ?? [], digests(flags) ?? []);
  expect(differing({ 'rest-port': '9500', 'log-level': 'warn' })).toEqual([]);
  expect(differing({ 'auth-token': 'a-long-secret' })).toEqual(['auth-token']);
  expect(differing({ 'max-state-bytes': '1000000' })).toEqual(['max-state-bytes']);
  expect(differing({ 'remove-after': '90', 'unhealthy-after': '40' })).toEqual(['unhealthy-after', 'remove-after']);
});
