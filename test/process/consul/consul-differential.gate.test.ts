/**
 * Consul 1.7.3 and Manifest get the same files and the same generated requests, and the tests compare the responses.
 * `COMPARED_PROGRAM` can name the `bin/chora-manifest.js` of another release.
 */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../harness/cluster.ts';
import { call, type RestAnswer } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { type AgentAndMember, startAgentAndMember } from './agent-and-member.ts';
import { type ConsulCall, randomCall, serviceIds, type Targets } from './consul-calls.ts';
import {
  differences,
  givenNodeId,
  normalised,
  type Place,
  statusOfManual,
  wordsOfErrors,
} from './deliberate-differences.ts';
import { dnsQuestions, dnsSettings, resolve, sizes, type Transport } from './dns-calls.ts';
import { comparableStore, randomLockRequest, randomRequest } from './key-calls.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

/** `CONSUL_SEEDS=100` searches for longer. */
const seeds = Array.from({ length: Number(process.env.CONSUL_SEEDS ?? (isLongRun ? 4 : 1)) }, (_, seed) => seed);
const callsPerSeed = { member: 300, agent: 150 };

const get = (path: string): ConsulCall => ({ method: 'GET', path: `/v1/${path}` });
const put = (path: string, body?: unknown): ConsulCall => ({ method: 'PUT', path: `/v1/${path}`, body });

test('the reference lists exactly the deliberate differences', () => {
  const page = readFileSync(new URL('../../../docs/consul-reference.md', import.meta.url), 'utf8');
  const [, section = ''] = /\n## Differences\n(.*?)\n## /s.exec(page) ?? [];
  const topics = [...section.matchAll(/^\| (.+?) \|/gm)].slice(2).map(([, topic]) => topic);
  expect(topics.sort()).toEqual(differences.map(({ topic }) => topic).sort());
});

describe.skipIf(!consulProgram).each<Place>(['member', 'agent'])('the %s responds as the real Consul does', (place) => {
  let consul: RealConsul;
  let manifest: AgentAndMember;
  let targets: Targets;
  const target = createServer(({ url }, response) => response.writeHead(url === '/passing' ? 200 : 503).end());

  beforeAll(async () => {
    const [port] = await freePorts(1);
    await once(target.listen(port, '127.0.0.1'), 'listening');
    const tcp = `127.0.0.1:${port}`;
    targets = { tcp, passing: `http://${tcp}/passing`, failing: `http://${tcp}/failing` };
    const settings = ['node_meta { rack = "r7" }'];
    consul = await startConsul(...settings);
    manifest = await startAgentAndMember({}, { nodeName: 'real', settings, program: process.env.COMPARED_PROGRAM });
    const hasMeta = async () => (await call(consul.url, 'GET', '/v1/catalog/node/real')).body.Node.Meta.rack;
    await waitFor(hasMeta, { what: 'Consul to register its node' });
  });

  afterAll(async () => {
    await Promise.all([consul?.stop(), manifest?.stop()]);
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

  async function sendToBoth(sent: ConsulCall) {
    const knownChecks = sent.method === 'PUT' ? (await call(consul.url, 'GET', '/v1/agent/checks')).body : {};
    const send = (url: string) => call(url, sent.method, sent.path, sent.body);
    const [real, own] = await Promise.all([send(consul.url), send(manifest[place])]);
    const [words = ''] = (real.status >= 400 && wordsOfErrors.exec(JSON.stringify(real.body))) || [];
    const isOfCatalog = /^\/v1\/(health|catalog\/(service|node))/.test(sent.path);
    const seen = (status: number, { body, headers }: RestAnswer) => ({
      status,
      body: [200, 429, 503].includes(status) ? normalised(body, place) : null,
      words: JSON.stringify(body).includes(words) && words,
      headers: status === 200 && {
        type: String(headers['content-type']).split(';')[0],
        hasIndex: isOfCatalog && Number(headers['x-consul-index']) > 0,
        knownLeader: isOfCatalog && headers['x-consul-knownleader'],
        lastContact: isOfCatalog && headers['x-consul-lastcontact'],
      },
    });
    const expected = seen(statusOfManual(sent, real, knownChecks), {
      ...real,
      body: await expectedBody(sent, real, own),
    });
    return { real, own, expected, actual: seen(own.status, own) };
  }

  /** An agent writes to the catalog after it has responded, so a read of the catalog is repeated until both have done so. */
  async function compare(sent: ConsulCall, earlier: readonly ConsulCall[] = []): Promise<RestAnswer> {
    let result = await sendToBoth(sent);
    const agrees = () => isDeepStrictEqual(result.actual, result.expected) || undefined;
    if (place === 'agent' && sent.method === 'GET' && /^\/v1\/(health|catalog)\//.test(sent.path) && !agrees()) {
      const again = async () => {
        result = await sendToBoth(sent);
        return agrees();
      };
      await waitFor(again, { what: 'equal catalogs' }).catch(() => {});
    }
    const { real, own, actual, expected } = result;
    const story = [...earlier.slice(-3), sent, real.body, own.body].map((each) => JSON.stringify(each)).join('\n');
    expect(actual, story).toEqual(expected);
    return own;
  }

  test('to the writes and reads of external services', async () => {
    const node = { Node: 'Ext', Address: '127.0.0.1', ID: givenNodeId, TaggedAddresses: { wan: '127.0.0.21' } };
    const service = (ID: string, Port: number) => ({ ID, Service: 'db', Address: 'db.test', Port, Tags: ['a'] });
    const Definition = { TCP: targets.tcp, Interval: '10m' };
    const check = (ServiceID: string) => ({ Name: `of ${ServiceID}`, ServiceID, Status: 'passing', Definition });
    const steps: readonly [string, object][] = [
      ['register', { ...node, NodeMeta: { team: 'data' } }],
      ['register', { ...node, Service: service('db1', 1), Check: check('db1') }],
      ['register', { ...node, Service: service('db2', 2), NodeMeta: { 'external-node': 'true' } }],
      ['register', { ...node, Service: service('db1', 3), TaggedAddresses: { lan: '127.0.0.20', vpn: 'ext.test' } }],
      ['register', { ...node, SkipNodeUpdate: true, Checks: [check('db2')] }],
      ['register', { ...node, Unknown: 1 }],
      ['register', { ...node, ID: 'no-uuid' }],
      ['deregister', { Node: 'Ext', CheckID: 'of db1' }],
      ['deregister', { Node: 'Ext', ServiceID: 'absent' }],
      ['deregister', { Node: 'absent' }],
      ['deregister', { Node: 'Ext', ServiceID: 'db2' }],
      ['deregister', { Node: 'Ext', ServiceID: 'db1' }],
      ['deregister', { Node: 'Ext' }],
    ];
    const reads = ['catalog/node/ext', 'catalog/node/Ext?filter=Port==2', 'health/node/Ext', 'health/service/db'];
    try {
      for (const [path, body] of steps) {
        const sent = put(`catalog/${path}`, body);
        await compare(sent);
        for (const read of [...reads, 'catalog/service/db', 'agent/services']) await compare(get(read), [sent]);
      }
    } finally {
      await sendToBoth(put('catalog/deregister', { Node: 'Ext' }));
    }
  });

  test.each([
    ...[
      'status/leader',
      'status/peers',
      'operator/raft/configuration',
      'operator/autopilot/health',
      'kv/a',
      'session/list',
      'catalog/nodes',
    ].map((path) => get(`${path}?dc=nowhere`)),
    get('query/my-failover/execute'),
    put('agent/service/register', { Name: 'late', Check: { TTL: 'soon' } }),
    put('session/create', { LockDelay: 'soon' }),
    put('kv/job?acquire=', 'x'),
    put('kv/job?release=', 'x'),
    put('txn', [{ KV: { Verb: 'lock', Key: 'job', Session: '' } }]),
  ])('to the wrong request $method $path', async (sent) => {
    expect((await compare(sent)).status).toBeGreaterThanOrEqual(400);
  });

  test('to a program that looks for itself among the members', async () => {
    for (const url of [consul.url, manifest[place]]) {
      const read = async (path: string) => (await call(url, 'GET', `/v1/agent/${path}`)).body;
      expect(await read('members'), url).toContainEqual((await read('self')).Member);
      expect(await read('members?wan=1'), url).toMatchObject([{ Name: expect.stringMatching(/\.dc1$/) }]);
    }
  });

  test.each([
    ['letters outside ASCII', 'PUT /v1/agent/check/pass/service:oven?note=41°C', false],
    ['a closed sending side', 'GET /v1/health/service/oven', true],
    ['a closed sending side', 'PUT /v1/agent/check/pass/service:oven', true],
    ['no more than the root', 'GET /', false],
  ])('to a plain client with %s: %s', async (_, line, closes) => {
    await compare(put('agent/service/register', { Name: 'oven', Check: { TTL: '1h' } }));
    const succeeds = async (url: string) => {
      const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1', allowHalfOpen: true });
      socket[closes ? 'end' : 'write'](`${line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`);
      return /^HTTP\/1\.1 [23]/.test((await socket.toArray()).join(''));
    };
    const results = await Promise.all([succeeds(consul.url), succeeds(manifest[place])]);
    await compare(put('agent/service/deregister/oven'));
    expect(results).toEqual([true, true]);
  });

  test.each(seeds)('to the calls of seed %i', async (seed) => {
    for (const id of serviceIds) await compare(put(`agent/service/deregister/${encodeURIComponent(id)}`));
    const random = new SimulatedRandom(`consul ${seed}`);
    const writes: ConsulCall[] = [];
    const outcomes = new Set<string>();
    for (let count = 0; count < callsPerSeed[place]; count++) {
      const sent = randomCall(random, targets, place === 'agent');
      const { status, body } = await compare(sent, writes);
      outcomes.add(`${sent.method} ${status}${Array.isArray(body) && body.length > 0 ? ' with entries' : ''}`);
      if (sent.method !== 'PUT') continue;
      writes.push(sent);
      for (const path of ['agent/services', 'health/state/any']) await compare(get(path), writes);
    }
    expect([...outcomes]).toEqual(expect.arrayContaining(['GET 200 with entries', 'PUT 200', 'PUT 400', 'PUT 404']));
  });

  // A member has no node of its own, and `consul-keys.gate.test.ts` sends it these requests for keys and sessions.
  if (place === 'member') return;

  test('to the checks and the maintenance of its node', async () => {
    const steps = [
      put('agent/check/register', { Name: 'disk', TTL: '1h', Notes: 'of the node' }),
      put('agent/check/warn/disk?note=full'),
      put('agent/maintenance?enable=true&reason=reboot'),
      put('agent/maintenance?enable=false'),
      put('agent/check/deregister/disk'),
    ];
    const reads = ['health/node/real', 'agent/checks', 'health/service/web?passing', 'catalog/nodes?node-meta=rack:r7'];
    for (const sent of steps) for (const each of [sent, ...reads.map(get)]) await compare(each, [sent]);
  });

  test.each(seeds)('to the keys and sessions of seed %i', async (seed) => {
    const random = new SimulatedRandom(`keys ${seed}`);
    const [real, own] = [comparableStore(consul.url), comparableStore(manifest.agent)];
    for (let count = 0; count < 80; count++) {
      const request = random.pick([randomRequest, randomLockRequest])(random);
      const [expected, actual] = await Promise.all([real(request), own(request)]);
      expect(actual, `request ${count}: ${JSON.stringify(request)}`).toEqual(expected);
    }
  });
});

describe.skipIf(!consulProgram)("the agent's DNS responds as that of the real Consul does", () => {
  let consul: RealConsul;
  let manifest: AgentAndMember;

  beforeAll(async () => {
    consul = await startConsul(...dnsSettings);
    manifest = await startAgentAndMember(
      {},
      { nodeName: 'real', settings: dnsSettings, program: process.env.COMPARED_PROGRAM },
    );
    const count = Object.values(sizes).reduce((sum, each) => sum + each);
    for (const url of [consul.url, manifest.agent]) {
      const read = async (path: string) => (await call(url, 'GET', `/v1/${path}`)).body;
      const hasAll = async () => {
        const [own, { Services }] = [await read('agent/services'), await read('catalog/node/real')];
        return (Object.keys(own).length > count && Object.keys(own).every((id) => id in Services)) || undefined;
      };
      await waitFor(hasAll, { everyMs: 250, what: 'all services in the catalog' });
    }
  });

  afterAll(() => Promise.all([consul?.stop(), manifest?.stop()]));

  test.each(dnsQuestions)('to %s %s', async (name, type) => {
    const whole = await resolve(consul.dnsPort, name, type, 'tcp');
    for (const transport of ['tcp', 'udp', 512, 1_232, 4_096, 8_192, 65_000] satisfies Transport[]) {
      const ask = ({ dnsPort }: { readonly dnsPort: number }) => resolve(dnsPort, name, type, transport);
      const [real, own, over] = [await ask(consul), await ask(manifest), `over ${transport}`];
      expect([own.code, own.isTruncated], over).toEqual([real.code, real.isTruncated]);
      // Each agent chooses the records at random. Manifest sends at least as many, as the topic "DNS over UDP" says.
      expect(own.records.length, over).toBeGreaterThanOrEqual(real.records.length);
      expect(own.records, over).toEqual(whole.records.filter((each) => own.records.includes(each)));
      if (transport !== 'tcp') expect(own.bytes, over).toBeLessThanOrEqual(transport === 'udp' ? 512 : transport);
    }
  });
});
