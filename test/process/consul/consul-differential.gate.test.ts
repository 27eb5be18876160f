/** Consul 1.7.3 and Manifest get the same random calls, and the tests compare the responses. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { sortedJson } from '../../../src/shared/replicated/validation/json-values.ts';
import { Cluster, freePorts, patientRequests } from '../../harness/cluster.ts';
import { call, type RestAnswer } from '../../harness/rest.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { type ConsulCall, randomCall, serviceIds, type Targets } from './consul-calls.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

/** `CONSUL_SEEDS=100` searches for longer. */
const seeds = Array.from({ length: Number(process.env.CONSUL_SEEDS ?? (isLongRun ? 4 : 1)) }, (_, seed) => seed);
const callsPerSeed = 300;

/** These fields describe nodes or the service mesh, or are numbers that each cluster counts by itself. */
const ignored = /^(Node|NodeMeta|Datacenter|(Service)?(Proxy|Connect)|(Create|Modify)Index|ContentHash)$/;

/** Removes the deliberate differences from Consul. An empty list, map or text counts as absent. */
function normalised(value: unknown): unknown {
  if (Array.isArray(value)) {
    const ofServices = value.filter((each) => each?.CheckID !== 'serfHealth');
    return ofServices.map(normalised).sort((a, b) => (sortedJson(a) < sortedJson(b) ? -1 : 1));
  }
  if (typeof value !== 'object' || value === null) return value;
  const fields: Record<string, unknown> = { ...value };
  if ('ServiceAddress' in fields) {
    fields.ServiceAddress ||= fields.Address;
    for (const ofNode of ['ID', 'Address', 'TaggedAddresses']) delete fields[ofNode];
  }
  if ('Weights' in fields) fields.Address ||= '127.0.0.1';
  // Consul keeps the tags that the service had when the check was registered.
  if ('CheckID' in fields) delete fields.ServiceTags;
  if ('CheckID' in fields && (fields.Type !== 'ttl' || fields.Status === 'passing')) delete fields.Output;
  // In `agent/health/service`, Consul leaves the type of a check empty, so its output cannot be compared either.
  // The definition has only zero values there.
  if ('AggregatedStatus' in fields) {
    fields.Checks =
      (fields.Checks as Record<string, unknown>[] | null)?.map(({ Type, Output, Definition, ...rest }) => rest) ?? null;
  }
  for (const added of ['consul', 'lan_ipv4', 'wan_ipv4']) delete fields[added];
  const entries = Object.entries(fields).flatMap(([key, each]) => {
    // The order of tags is the client's.
    const inner = /Tags$/.test(key) ? each : normalised(each);
    return ignored.test(key) || /^(null|""|\[]|{})$/.test(JSON.stringify(inner)) ? [] : [[key, inner]];
  });
  return Object.fromEntries(entries);
}

/** Consul 1.7.3 responds with 500 or 200 where later releases and their manual have 400 or 404. */
function statusOfManual({ path }: ConsulCall, { status, body }: RestAnswer, knownChecks: object): number {
  const checkId = decodeURIComponent(/check\/(?:pass|warn|fail|update|deregister)\/([^?]*)/.exec(path)?.[1] ?? '');
  if (checkId && [200, 500].includes(status) && !(checkId in knownChecks)) return 404;
  // An agent looks at a selector only if it has something to filter.
  if (status === 200 && path.includes('filter=Nothing')) return 400;
  if (status !== 500) return status;
  if (/ServiceID .* does not exist/.test(body)) return 404;
  return /does not have associated TTL|Failed to create boolean expression|Selector .* is not valid/.test(body)
    ? 400
    : status;
}

describe.skipIf(!consulProgram)('Manifest responds as the real Consul does', () => {
  let consul: RealConsul;
  let cluster: Cluster;
  let targets: Targets;
  const target = createServer(({ url }, response) => response.writeHead(url === '/passing' ? 200 : 503).end());

  beforeAll(async () => {
    const [port] = await freePorts(1);
    await once(target.listen(port, '127.0.0.1'), 'listening');
    const tcp = `127.0.0.1:${port}`;
    targets = { tcp, passing: `http://${tcp}/passing`, failing: `http://${tcp}/failing` };
    consul = await startConsul();
    cluster = await Cluster.start({ nodes: 1, env: patientRequests });
  });

  afterAll(async () => {
    await Promise.all([consul?.stop(), cluster?.stop()]);
    target.close();
  });

  /**
   * If one instance of a name is critical and another is in maintenance, Consul's text is either status by chance.
   * @returns Manifest's text if Consul could have sent it, and otherwise the text that Consul has sent
   */
  async function expectedBody({ path }: ConsulCall, real: RestAnswer, own: RestAnswer): Promise<unknown> {
    const [, route] = /^(\/v1\/agent\/health\/service\/name\/.*)\?format=text$/.exec(path) ?? [];
    if (!route || real.status !== 503 || !['critical', 'maintenance'].includes(own.body)) return real.body;
    const instances: { AggregatedStatus: string }[] = (await call(consul.url, 'GET', route)).body;
    return instances.some(({ AggregatedStatus }) => AggregatedStatus === own.body) ? own.body : real.body;
  }

  async function compare(sent: ConsulCall, earlier: readonly ConsulCall[]): Promise<RestAnswer> {
    const knownChecks = sent.method === 'PUT' ? (await call(consul.url, 'GET', '/v1/agent/checks')).body : {};
    const send = (url: string) => call(url, sent.method, sent.path, sent.body);
    const [real, own] = await Promise.all([send(consul.url), send(cluster.url(0))]);
    const seen = (status: number, { body, headers }: RestAnswer) => ({
      status,
      body: [200, 429, 503].includes(status) ? normalised(body) : null,
      hasIndex:
        status === 200 &&
        /^\/v1\/(health|catalog\/(service|node))/.test(sent.path) &&
        Number(headers['x-consul-index']) > 0,
    });
    const story = [...earlier.slice(-3), sent, real.body, own.body].map((each) => JSON.stringify(each)).join('\n');
    const expected = { ...real, body: await expectedBody(sent, real, own) };
    expect(seen(own.status, own), story).toEqual(seen(statusOfManual(sent, real, knownChecks), expected));
    return own;
  }

  test('to the writes and reads of external services', async () => {
    const node = { Node: 'Ext', Address: '127.0.0.1' };
    const service = (ID: string, Port: number) => ({ ID, Service: 'db', Address: 'db.test', Port, Tags: ['a'] });
    const Definition = { TCP: targets.tcp, Interval: '10m' };
    const check = (ServiceID: string) => ({ Name: `of ${ServiceID}`, ServiceID, Status: 'passing', Definition });
    const steps: readonly [string, object][] = [
      ['register', { ...node, NodeMeta: { team: 'data' } }],
      ['register', { ...node, Service: service('db1', 1), Check: check('db1') }],
      ['register', { ...node, Service: service('db2', 2), NodeMeta: { 'external-node': 'true' } }],
      ['register', { ...node, Service: service('db1', 3) }],
      ['register', { ...node, Checks: [check('db2')] }],
      ['register', { ...node, Unknown: 1 }],
      ['deregister', { Node: 'Ext', CheckID: 'of db1' }],
      ['deregister', { Node: 'Ext', ServiceID: 'absent' }],
      ['deregister', { Node: 'absent' }],
      ['deregister', { Node: 'Ext', ServiceID: 'db2' }],
      ['deregister', { Node: 'Ext', ServiceID: 'db1' }],
      ['deregister', { Node: 'Ext' }],
    ];
    const reads = ['catalog/node/ext', 'catalog/node/Ext?filter=Port==2', 'health/node/Ext', 'health/service/db'];
    for (const [path, body] of steps) {
      const sent: ConsulCall = { method: 'PUT', path: `/v1/catalog/${path}`, body };
      await compare(sent, []);
      for (const read of [...reads, 'agent/services']) await compare({ method: 'GET', path: `/v1/${read}` }, [sent]);
    }
  });

  test.each(seeds)('to the calls of seed %i', async (seed) => {
    for (const id of serviceIds) {
      await compare({ method: 'PUT', path: `/v1/agent/service/deregister/${encodeURIComponent(id)}` }, []);
    }
    const random = new SimulatedRandom(`consul ${seed}`);
    const writes: ConsulCall[] = [];
    const outcomes = new Set<string>();
    for (let count = 0; count < callsPerSeed; count++) {
      const sent = randomCall(random, targets);
      const { status, body } = await compare(sent, writes);
      outcomes.add(`${sent.method} ${status}${Array.isArray(body) && body.length > 0 ? ' with entries' : ''}`);
      if (sent.method !== 'PUT') continue;
      writes.push(sent);
      for (const path of ['/v1/agent/services', '/v1/health/state/any']) await compare({ method: 'GET', path }, writes);
    }
    expect([...outcomes]).toEqual(expect.arrayContaining(['GET 200 with entries', 'PUT 200', 'PUT 400', 'PUT 404']));
  });
});
