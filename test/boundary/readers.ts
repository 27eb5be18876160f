/** The interfaces through which one caller looks up the service `web`. All of them run until the test ends. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { systemFacilities } from '../../src/client/calls/facilities.ts';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { ManifestClient } from '../../src/client/index.ts';
import type { Environment } from '../../src/shared/replicated/records.ts';
import { askDns, startForwarder } from '../agent/forward/bench.ts';
import { startPython } from '../harness/python.ts';
import { call } from '../harness/rest.ts';
import { decode, queryOf } from '../server/api/dns/dns-member.ts';
import { RawClient } from '../server/api/grpc/grpc-calls.ts';
import { connectAgent } from '../server/api/mcp/agent.ts';
import { RawXdsStream } from '../server/api/xds/xds-client.ts';
import { longLease } from './history.ts';
import type { Caller, Choice } from './model.ts';
import type { Site } from './site.ts';

export interface Reader {
  readonly title: string;
  readonly choice: Choice;
  /** Returns a response that contains the addresses of the instances. */
  read(): Promise<unknown> | unknown;
  /** The reader is a wait, which returns a single instance of those that qualify, and none that is only presumed. */
  readonly isWait?: true;
  /** The reader is notified of changes, so its result follows with a delay. */
  readonly isFollowing?: true;
  /** A following reader collects here whatever it has shown, however briefly. */
  readonly shown?: unknown[];
}

type Headers = Readonly<Record<string, string>>;

const nameFor = ({ named }: Caller): string => (named ? `${named}.web` : 'web');

async function get(url: string, path: string, headers: Headers) {
  const response = await call(url, 'GET', `/v1/${path}`, undefined, { headers, timeoutMs: 600_000 });
  if (response.status !== 200 && response.status !== 404) throw new Error(`${path}: ${JSON.stringify(response)}`);
  return { ...response, body: response.status === 200 ? response.body : [] };
}

function overHttp(place: string, url: string, paths: Record<string, Choice>, headers: Headers): Reader[] {
  return Object.entries(paths).map(([path, choice]) => ({
    title: `${place}, ${path}`,
    choice,
    read: async () => (await get(url, path, headers)).body,
  }));
}

const nativePath = ({ named }: Caller) => ({ [`services/web${named ? `?environment=${named}` : ''}`]: 'all' as const });
const listPath = ({ named }: Caller) => ({
  [`services/web?list=true${named ? `&environment=${named}` : ''}`]: 'all' as const,
});
const healthPath = ({ named }: Caller) => `health/service/web?${named ? `tag=${named}` : ''}`;

function consulPaths(caller: Caller): Record<string, Choice> {
  return { [healthPath(caller)]: 'all', [`${healthPath(caller)}&passing`]: 'serving' };
}

function overDns(place: string, port: number, caller: Caller): Reader {
  const query = queryOf(`${nameFor(caller)}.service.consul`);
  return { title: `${place}, DNS`, choice: 'serving or draining', read: () => askDns(port, query) };
}

/** Keeps the latest of the responses, and begins again after each error, as at a restart of the registry. */
function following(title: string, choice: Choice, responses: () => AsyncIterable<unknown>): Reader {
  const shown: unknown[] = [];
  let [latest, isEnded]: [unknown, boolean] = [[], false];
  onTestFinished(() => {
    isEnded = true;
  });
  const follow = async () => {
    for await (latest of responses()) shown.push(latest);
  };
  void (async () => {
    while (!isEnded) await follow().catch(() => sleep(50));
  })();
  return { title, choice, isFollowing: true, shown, read: () => latest };
}

async function* blockingQueries(url: string, path: string, headers: Headers): AsyncGenerator<unknown> {
  for (let index = '0'; ;) {
    const response = await get(url, `${path}&index=${index}`, headers);
    index = String(response.headers['x-consul-index']);
    yield response.body;
  }
}

async function* assignments(address: string, name: string, headers: Headers): AsyncGenerator<unknown> {
  const session = connect(`http://${address}`).on('error', () => {});
  try {
    const stream = new RawXdsStream(session, {}, headers).ask('assignment', [name]);
    for (;;) {
      const { resources, version, nonce } = await stream.next();
      stream.ask('assignment', [name], { version_info: version, response_nonce: nonce });
      yield resources[name]?.filter(({ priority }) => priority === 0) ?? [];
    }
  } finally {
    session.destroy();
  }
}

function overGrpc(address: string, { named }: Caller, headers: Headers): Reader {
  const client = new RawClient(address);
  onTestFinished(() => client.close());
  async function read() {
    const request = { name: 'web', filter: { environment: named } };
    const answer = await client.call('manifest.v1.Registry/GetService', request, headers, 600_000);
    if ('code' in answer) throw new Error(`GetService: ${answer.details}`);
    return answer.response;
  }
  return { title: 'the member, GetService', choice: 'all', read };
}

/** These requests also have the header that the caller's host agent would add. */
async function withoutClient(site: Site, caller: Caller, ofCaller: Headers): Promise<Reader[]> {
  const headers = { ...ofCaller, ...(caller.host && { 'x-manifest-environment': caller.host }) };
  const [name, choice] = [nameFor(caller), 'serving or draining' as const];
  const native = { ...nativePath(caller), ...listPath(caller) };
  const ofConsul = { ...consulPaths(caller), [`query/${name}/execute`]: 'serving' as const };
  const { ask } = await connectAgent(`${site.url}/mcp`, undefined, headers);
  const waiting = { service: 'web', environment: caller.named, timeout_seconds: 0 };
  const dnsUrl = `${site.url}/v1/dns-query?dns=${queryOf(`${name}.service.manifest`, 'SRV').toString('base64url')}`;
  const readDns = async () => decode(Buffer.from(await (await fetch(dnsUrl, { headers })).arrayBuffer()));
  return [
    ...overHttp('the member', site.url, { ...native, ...ofConsul }, headers),
    ...overHttp('the gateway', site.gatewayUrl, native, headers),
    overGrpc(site.grpcAddress, caller, headers),
    Object.keys(headers).length > 0
      ? { title: 'the member, DNS over HTTP', choice, read: readDns }
      : overDns('the member', site.dnsPort, caller),
    { title: 'MCP', choice, isWait: true, read: () => ask('wait_for', waiting) },
    following('a blocking query', 'all', () => blockingQueries(site.url, healthPath(caller), headers)),
    following('xDS', choice, () => assignments(site.grpcAddress, name, headers)),
  ];
}

function withClient(place: string, client: ManifestClient | GrpcClient, { named }: Caller): Reader[] {
  onTestFinished(() => client.close());
  const filter = { environment: named as Environment | undefined };
  const serving = { ...filter, status: 'serving' } as const;
  const viewOf = (title: string, choice: Choice, followed: Parameters<typeof client.follow>[0]): Reader => {
    const [view, shown] = [client.follow(followed), [] as unknown[]];
    void (async () => {
      for await (const { type, record } of view) if (type !== 'removed') shown.push(record);
    })();
    return { title: `${place}, ${title}`, choice, isFollowing: true, shown, read: () => view.get('web') };
  };
  return [
    { title: `${place}, a lookup`, choice: 'all', read: () => client.getInstances('web', filter) },
    { title: `${place}, a lookup with a status`, choice: 'serving', read: () => client.getInstances('web', serving) },
    viewOf('a view', 'all', { ...filter, services: ['web'] }),
    viewOf('a view with a status', 'serving', serving),
  ];
}

export type AskPython = (question: object) => Promise<unknown>;

export function startPythonCallers(): AskPython {
  const child = startPython([`${import.meta.dirname}/lookups.py`], { PYTHONPATH: 'clients/python/src' });
  onTestFinished(async () => void (child.kill('SIGKILL') && (await once(child, 'exit'))));
  let errors = '';
  child.stderr.on('data', (text) => {
    errors = (errors + text).slice(-4_000);
  });
  // After a failed test, other readers still ask. The end of the output reports that Python has gone.
  child.stdin.on('error', () => {});
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (question) => {
    child.stdin.write(`${JSON.stringify(question)}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`Python has ended: ${errors}`);
    return value;
  };
}

export function startAgent(url: string, { host }: Caller, dataDirectory?: string): ReturnType<typeof startForwarder> {
  const environment = { ofLookups: host as Environment | undefined };
  const clock = { facilities: systemFacilities, wallMs: Date.now };
  return startForwarder([{ url }], { environment, ...clock, ...(dataDirectory && { dataDirectory }) });
}

/** Returns the lookups that an agent remembers for an outage. */
export function rememberedAt(
  agent: { port: number; dnsPort: number },
  caller: Caller,
  ofCaller: Headers = {},
): Reader[] {
  const url = `http://127.0.0.1:${agent.port}`;
  const paths = { ...consulPaths(caller), ...(!caller.named && { 'services/web?consistency=stale': 'all' as const }) };
  const readers = overHttp('the agent', url, paths, ofCaller);
  return caller.token || caller.setting ? readers : [...readers, overDns('the agent', agent.dnsPort, caller)];
}

function registrationIn(label: string) {
  const metadata = { environment: label as Environment };
  return {
    name: 'caller',
    version: '1.0.0',
    interfaces: { CLI: 'caller' },
    metadata,
    ttl: longLease,
  };
}

export async function openReaders(site: Site, caller: Caller, askPython: AskPython): Promise<Reader[]> {
  const rights = { name: randomUUID(), write: ['*'], environments: [caller.token] };
  const authToken: string | undefined = caller.token && (await site.write('POST', 'tokens', rights)).token;
  const ofCaller = {
    ...(authToken && { authorization: `Bearer ${authToken}` }),
    ...(caller.setting && { 'x-manifest-own-environment': caller.setting }),
  };
  const agent = await startAgent(site.url, caller);
  const agentUrl = `http://127.0.0.1:${agent.port}`;
  const settings = { environment: caller.setting as Environment, authToken, discover: false, timeoutMs: 60_000 };
  // A label holds all clients of this process that use the same address, so a labelled caller uses only its own agent.
  const isBehindAgent = Boolean(caller.host ?? caller.label);
  const ofPython = {
    settings: { manifest_url: isBehindAgent ? agentUrl : site.url, environment: caller.setting, auth_token: authToken },
    filters: { environment: caller.named },
  };
  if (caller.label) {
    const authToken = (await site.write('POST', 'tokens', { name: randomUUID(), write: ['*'] })).token;
    const registering = new ManifestClient(agentUrl, { authToken, discover: false, timeoutMs: 60_000 });
    onTestFinished(() => registering.close());
    await registering.register(registrationIn(caller.label));
    await askPython({
      settings: { manifest_url: agentUrl, auth_token: authToken },
      registers: registrationIn(caller.label),
    });
  }
  const readers: Reader[] = [
    ...withClient('a client behind the agent', new ManifestClient(agentUrl, settings), caller),
    { title: 'Python, a lookup', choice: 'all', read: () => askPython({ ...ofPython, cached: false }) },
    {
      title: 'Python, a cache',
      choice: 'all',
      isFollowing: true,
      read: () => askPython({ ...ofPython, cached: true }),
    },
  ];
  if (!isBehindAgent)
    readers.push(
      ...withClient('a client over REST', new ManifestClient(site.url, settings), caller),
      ...withClient('a client over gRPC', new GrpcClient(site.grpcAddress, settings), caller),
      ...withClient('a client behind the gateway', new ManifestClient(site.gatewayUrl, settings), caller),
    );
  // Only a client library knows the registrations of its process.
  if (caller.label) return readers;
  return [...readers, ...rememberedAt(agent, caller, ofCaller), ...(await withoutClient(site, caller, ofCaller))];
}
