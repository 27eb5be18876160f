import { once } from 'node:events';
import { createServer, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pino } from 'pino';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { Access } from '../../../src/server/api/access/access.ts';
import { MemberChoice } from '../../../src/server/gateway/xds/member-choice.ts';
import { ConsulApi } from '../../../src/sync/consul/consul-api.ts';
import { regionTransport } from '../../../src/sync/regions/region-transport.ts';
import { startForwarder } from '../../agent/forward/bench.ts';
import { runPython } from '../../harness/python.ts';
import { adminToken as authToken, instanceOf, startSecured } from './secured.ts';

/** Connections to this address stay on the machine, but clients do not take it for loopback. */
const remote = '0.0.0.0';

afterEach(() => void vi.restoreAllMocks());

interface Addresses {
  readonly url: string;
  readonly grpc: string;
}

async function startMember(flags: Record<string, string> = {}) {
  const { restPort, grpc, stop } = await startSecured(flags);
  onTestFinished(stop);
  const identify = vi.spyOn(Access.prototype, 'identify');
  const countTokens = (): number =>
    identify.mock.calls.filter(([, caller]) => caller.header('authorization') ?? caller.header('x-consul-token'))
      .length;
  return { url: `http://${remote}:${restPort}`, grpc: grpc.replace('127.0.0.1', remote), countTokens };
}

function closing<Client extends { close(): void }>(client: Client): Client {
  onTestFinished(() => client.close());
  return client;
}

const settings = { authToken, retries: 0, discover: false };
const restClient = ({ url }: Pick<Addresses, 'url'>) => closing(new ManifestClient(url, settings));
const grpcClient = ({ grpc }: Addresses) => closing(new GrpcClient(grpc, settings));

function inPython({ url }: Pick<Addresses, 'url'>, statement: string): Promise<string> {
  const code = `from chora_manifest_client import ManifestClient\nclient = ManifestClient()\n${statement}`;
  return runPython(['-c', code], {
    PYTHONPATH: 'clients/python/src',
    MANIFEST_URL: url,
    MANIFEST_AUTH_TOKEN: authToken,
  });
}

function throwUnlessOk({ status, text }: { status?: number | undefined; text: string }): void {
  if (status !== 200) throw new Error(text);
}

async function throughAgent({ url }: Addresses, path: string, headers: OutgoingHttpHeaders = {}): Promise<void> {
  const agent = await startForwarder([{ url }], { defaultToken: () => authToken });
  throwUnlessOk(await agent.send(path, { headers }));
}

async function openXdsStream({ grpc }: Addresses): Promise<void> {
  const members = closing(new MemberChoice({ endpoints: [grpc], logger: pino({ level: 'silent' }) }));
  const { stream } = await members.open({
    ':method': 'POST',
    ':path': '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources',
    'content-type': 'application/grpc',
    te: 'trailers',
    authorization: `Bearer ${authToken}`,
  });
  await once(stream.end(), 'response');
  stream.destroy();
}

async function writeKeyExactly({ url }: Addresses): Promise<void> {
  const request = { method: 'PUT', path: '/v1/kv/limit', json: '1' } as const;
  throwUnlessOk(await new ConsulApi([url], { authToken }, '').send(request));
}

const senders: [string, (member: Addresses) => Promise<unknown>][] = [
  ['a write over REST', (member) => restClient(member).register(instanceOf('web'))],
  ['a watch over REST', (member) => restClient(member).calls.watch({ initial: true }).next()],
  ['a write over gRPC', (member) => grpcClient(member).register(instanceOf('web'))],
  ['a watch over gRPC', (member) => grpcClient(member).calls.watch({ initial: true }).next()],
  ['a read in Python', (member) => inPython(member, 'client.list_services()')],
  ['a watch in Python', (member) => inPython(member, 'next(iter(client.watch(initial=True)))')],
  [
    'the watch of another region',
    ({ url }) => firstOf(regionTransport.connect(url).watch({ initial: true }, { authToken })),
  ],
  ['an import of keys', writeKeyExactly],
  ['the xDS stream of a gateway', openXdsStream],
  ['an agent that lends its token', (member) => throughAgent(member, '/v1/services')],
  ['a caller of an agent', (member) => throughAgent(member, '/v1/catalog/services', { 'x-consul-token': authToken })],
];

async function firstOf(events: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of events) return;
}

test.each(senders)('a member that requires TLS gets no token from %s', async (_, send) => {
  const member = await startMember();
  await expect(send(member)).rejects.toThrow('requires TLS');
  expect(member.countTokens()).toBe(0);
});

describe.each([
  ['has no TLS', { secure: 'false', tls: 'off', anonymous: 'none' }],
  ['allows plaintext', { secure: 'false', tls: 'auto', anonymous: 'none', 'allow-plaintext': 'true' }],
])('a member that %s', (_, flags) => {
  test('serves every sender with its token', async () => {
    const member = await startMember(flags);
    for (const [title, send] of senders) {
      const before = member.countTokens();
      await send(member);
      expect(member.countTokens(), title).toBeGreaterThan(before);
    }
  });
});

/** Starts a proxy that gives this response to each request without a token, and refuses the token itself. */
async function startProxy(status: number, body: string, headers: OutgoingHttpHeaders = {}) {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(request.headers.authorization ? 'token' : 'question');
    if (request.headers.authorization) response.end('{"status":"healthy"}');
    else response.writeHead(status, headers).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { url: `http://${remote}:${(server.address() as AddressInfo).port}`, seen };
}

test.each<[string, ...Parameters<typeof startProxy>]>([
  ['redirects to https', 308, '', { location: 'https://127.0.0.1:1/v1/cluster' }],
  ['listens with TLS', 400, 'The plain HTTP request was sent to HTTPS port'],
  ['reaches no member', 502, 'Bad Gateway'],
])('a proxy that %s gets no token', async (_, ...response) => {
  const proxy = await startProxy(...response);
  await expect(restClient(proxy).list()).rejects.toThrow(String(response[0]));
  await expect(inPython(proxy, 'client.list_services()')).rejects.toThrow(String(response[0]));
  expect(new Set(proxy.seen)).toEqual(new Set(['question']));
});

test.each<[string, ...Parameters<typeof startProxy>]>([
  ['sends strangers to a login page', 302, '', { location: 'https://127.0.0.1:1/start' }],
  ['does not know the path', 404, 'Not Found'],
  ['refuses strangers', 403, 'Forbidden'],
])('a proxy that %s is asked once, and then gets the token', async (_, ...response) => {
  const proxy = await startProxy(...response);
  const client = restClient(proxy);
  await client.calls.health();
  await client.calls.health();
  expect(proxy.seen.splice(0)).toEqual(['question', 'token', 'token']);
  await inPython(proxy, 'client.health()\nclient.health()');
  expect(proxy.seen.filter((each) => each === 'question')).toHaveLength(1);
});
